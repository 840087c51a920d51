package ddl

import (
	"cmp"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// createIndex executes CREATE INDEX. It reads the existing rows only if the index is unique or calls a user-defined
// function. A foreign key can reference a unique index.
func (s *executor) createIndex(c *parser.CreateIndexStmt) (string, error) {
	const tag = "CREATE INDEX"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	if c.Concurrently {
		if err := s.CheckNotInBlock("CREATE INDEX CONCURRENTLY"); err != nil {
			return "", err
		}
	}

	t, err := s.indexedTable(c.Table)
	if err != nil {
		return "", err
	}
	if err := s.CheckTableNotInUse(t, tag); err != nil {
		return "", err
	}

	m := &tableMaker{s: s, table: t, taken: map[string]bool{}}
	index := &engine.Index{
		Schema:           t.Schema,
		Name:             c.Name,
		Table:            t.OID,
		Unique:           c.Unique,
		NullsNotDistinct: c.NullsNotDistinct,
		Method:           cmp.Or(c.Method, "btree"),
	}
	if c.Where != nil {
		if err := rejectSystemColumns(c.Where); err != nil {
			return "", err
		}
		if err := query.CheckIndexPredicate(c.Where, s.Evaluator(), t, s.RestoringDump()); err != nil {
			return "", err
		}
		if index.Predicate, err = s.canonical(c.Where, c.WhereText, t); err != nil {
			return "", err
		}
	}

	var names []string
	for i := range c.Elements {
		column, name, err := s.indexColumn(t, &c.Elements[i], index.Method)
		if err != nil {
			return "", err
		}
		index.Columns = append(index.Columns, column)
		names = append(names, name)
	}

	if index.Include, err = includedColumns(t, c.Include); err != nil {
		return "", err
	}

	if index.Name == "" {
		index.Name = m.choose(t.Name, joinIndexColumns(append(names, c.Include...)), "idx")
	} else if _, taken := s.Database().Relation(t.Schema, index.Name); taken {
		if !c.IfNotExists {
			return "", engine.ErrRelationExists(index.Name)
		}
		s.Notice(skipping(index.Name))
		return tag, nil
	}

	if err := s.LockName(t.Schema, index.Name); err != nil {
		return "", err
	}
	if err := s.methodFits(t, index); err != nil {
		return "", err
	}
	if index.OID, err = s.NewOID(t.Persistence); err != nil {
		return "", err
	}
	if err := s.Changes().Put(index); err != nil {
		return tag, err
	}
	if !index.Unique && !query.CallsFunction(index) {
		return tag, query.CheckIndexRows(s.Evaluator(), t, index)
	}
	if !index.Unique && s.RestoringDump() { // The function may need a search path, or objects that come later.
		return tag, nil
	}

	return tag, query.BuildIndexes(s.Evaluator(), t, index)
}

// includedColumns returns the columns that INCLUDE names.
func includedColumns(t *engine.Table, names []string) (numbers []int16, err error) {
	for _, name := range names {
		_, n := t.Column(name)
		if n == 0 && isSystemColumn(name) {
			return nil, errSystemColumnInIndex("", "")
		}
		if n == 0 {
			return nil, sqlstate.Errorf(sqlstate.UndefinedColumn, "column \"%s\" does not exist", name)
		}
		numbers = append(numbers, n)
	}

	return numbers, nil
}

// indexColumn builds a column of an index. name is the column's part of the generated name of an unnamed index.
func (s *executor) indexColumn(
	t *engine.Table, e *parser.IndexElem, method string,
) (c engine.IndexColumn, name string, err error) {
	e = s.simplified(t, *e)
	c = engine.IndexColumn{Desc: e.Desc, NullsFirst: e.NullsFirst}

	name = e.Column
	if name != "" {
		var column *engine.Column
		column, c.Number = t.Column(name)
		if column == nil {
			if isSystemColumn(name) {
				return c, "", errSystemColumnInIndex(name, method)
			}
			return c, "", sqlstate.Errorf(sqlstate.UndefinedColumn, "column \"%s\" does not exist", name)
		}
	} else if err := rejectSystemColumns(e.Expr); err != nil {
		return c, "", err
	} else if err := query.CheckIndexExpression(e.Expr, s.Evaluator(), t, s.RestoringDump()); err != nil {
		return c, "", err
	} else {
		name = query.IndexColumnName(s.Evaluator(), e.Expr)
		if c.Expression, err = s.keyText(t, e); err != nil {
			return c, "", err
		}
	}

	key := query.IndexKey(s.Evaluator(), t, &c)
	if e.Collation != nil {
		coll, err := namespace.ResolveCollation(e.Collation, key.Type, s.Evaluator())
		if err != nil {
			return c, "", err
		}
		if coll != key.Collation {
			c.Collation = parser.QuoteIdent(e.Collation[len(e.Collation)-1])
		}
	}

	if e.OpClass != nil {
		c.OpClass, err = s.opClass(e, method, key.Type)
	}

	return c, name, err
}

// keyText returns the text to store for an index key that is an expression.
func (s *executor) keyText(t *engine.Table, e *parser.IndexElem) (string, error) {
	text, ok := query.CanonicalText(e.Expr, s.Evaluator(), t, 0, -1)
	switch {
	case !ok:
		return query.StoredAsWritten(s.Evaluator(), e.Text, t)
	case looksLikeFunction(e.Expr):
		return text, nil
	}

	return "(" + text + ")", nil
}

// simplified returns an index element in PostgreSQL's normal form (ComputeIndexAttrs). An outermost COLLATE is the
// collation of the key, and a column in parentheses is not an expression.
func (s *executor) simplified(t *engine.Table, e parser.IndexElem) *parser.IndexElem {
	if c, ok := e.Expr.(*parser.CollateClause); ok {
		if _, ok := query.CanonicalText(c.Arg, s.Evaluator(), t, 0, -1); ok { // Otherwise it is stored as written.
			e.Expr = c.Arg
			if e.Collation == nil {
				e.Collation = c.Collation
			}
		}
	}

	if ref, ok := e.Expr.(*parser.ColumnRef); ok && len(ref.Fields) == 1 && !ref.Star {
		if column, _ := t.Column(ref.Fields[0]); column != nil {
			e.Column = column.Name
			e.Expr = nil
		}
	}

	return &e
}

// looksLikeFunction reports whether an expression is written like a function call. Such an expression needs no
// parentheses in an index.
func looksLikeFunction(x parser.Expr) bool {
	switch x.(type) {
	case *parser.FuncCall, *parser.CoalesceExpr, *parser.MinMaxExpr, *parser.SQLValueFunction:
		return true
	}
	return false
}

// joinIndexColumns returns the part of a generated index name that lists the columns. A repeated name gets a number
// (PostgreSQL's ChooseIndexColumnNames).
func joinIndexColumns(names []string) string {
	var unique []string
	for _, name := range names {
		pass := 0
		for slices.Contains(unique, numbered(name, pass)) {
			pass++
		}
		unique = append(unique, numbered(name, pass))
	}

	return strings.Join(unique, "_")
}

// renameIndex renames an index, and its constraint if it has one.
func (s *executor) renameIndex(i *engine.Index, name string) error {
	t, _ := s.Database().TableByOID(i.Table)
	next := *i
	next.Name = name

	if c := t.Constraint(i.Name); c != nil && c.Index == i.OID && c.Kind != engine.ConstraintForeign {
		if t.Constraint(name) != nil {
			return sqlstate.Errorf(sqlstate.DuplicateObject,
				"constraint \"%s\" for relation \"%s\" already exists", name, t.Name)
		}
		table := t.Clone()
		table.Constraint(i.Name).Name = name
		if err := s.Changes().Put(table); err != nil {
			return err
		}
	}

	return s.Changes().Put(&next)
}

// setTablePersistence executes SET LOGGED and SET UNLOGGED for a table. The table's sequences get the same persistence.
// As in PostgreSQL, that excludes the sequences of columns that the statement has added. The argument before is the
// table as the statement found it.
func (s *executor) setTablePersistence(found engine.Relation, before *engine.Table, p engine.Persistence) error {
	t, ok := tableWithRows(found)
	if !ok {
		_, name := found.Where()
		return sqlstate.Errorf(sqlstate.WrongObjectType, "ALTER action SET %s cannot be performed on relation \"%s\"",
			map[engine.Persistence]string{engine.Permanent: "LOGGED", engine.Unlogged: "UNLOGGED"}[p], name).
			WithDetail("This operation is not supported for %s.", pluralOf(found))
	}

	if t.Persistence == engine.Temporary {
		return sqlstate.Errorf(sqlstate.InvalidTableDefinition,
			"cannot change logged status of table \"%s\" because it is temporary", t.Name)
	}
	if t.Persistence == p {
		return nil
	}
	if err := s.checkLoggedReferences(t, p); err != nil {
		return err
	}

	next := t.Clone()
	next.Persistence = p
	if err := s.Changes().Put(next); err != nil {
		return err
	}

	return s.eachPart(t.OID, func(part engine.Relation) error {
		seq, ok := part.(*engine.Sequence)
		if !ok || ownedByNewColumn(seq, before) {
			return nil
		}

		seq, pos, err := s.lockExclusive(seq)
		if err != nil {
			return err
		}

		return s.setSequencePersistence(seq, pos, p)
	})
}

// checkLoggedReferences returns an error if a permanent table would reference an unlogged one once t has the
// persistence p (ATPrepChangePersistence).
func (s *executor) checkLoggedReferences(t *engine.Table, p engine.Persistence) (err error) {
	reject := func(format string, other *engine.Table, c *engine.Constraint) error {
		e := sqlstate.Errorf(sqlstate.InvalidTableDefinition, format, t.Name, other.Name)
		e.Schema, _ = namespace.SchemaName(s.Evaluator(), t.Schema)
		e.Table = t.Name
		e.Constraint = c.Name
		return e
	}

	if p == engine.Permanent {
		for i := range t.Constraints {
			c := &t.Constraints[i]
			target, ok := s.Database().TableByOID(c.References)
			if ok && target.OID != t.OID && target.Persistence == engine.Unlogged {
				return reject("could not change table \"%s\" to logged because it references unlogged table \"%s\"",
					target, c)
			}
		}

		return nil
	}

	s.Database().Referencing(t.OID, func(other *engine.Table) bool {
		i := slices.IndexFunc(other.Constraints, func(c engine.Constraint) bool { return c.References == t.OID })
		if i >= 0 && other.OID != t.OID && other.Persistence == engine.Permanent {
			err = reject("could not change table \"%s\" to unlogged because it references logged table \"%s\"",
				other, &other.Constraints[i])
		}
		return err == nil
	})

	return err
}

// ownedByNewColumn reports whether a sequence belongs to a column that an earlier version of its table lacks.
func ownedByNewColumn(seq *engine.Sequence, before *engine.Table) bool {
	return int(seq.OwnedBy.Column) > len(before.Columns)
}

// indexedTable finds the table that CREATE INDEX is for.
func (s *executor) indexedTable(name parser.RangeVar) (*engine.Table, error) {
	found, err := s.FindRelation(name, false)
	if err != nil {
		return nil, err
	}
	if found == nil {
		return nil, sqlstate.Errorf(sqlstate.UndefinedTable, "relation \"%s\" does not exist", name.Qualified())
	}

	t, ok := tableWithRows(found)
	if !ok {
		_, shown := found.Where()
		return nil, sqlstate.Errorf(sqlstate.WrongObjectType, "cannot create index on relation \"%s\"", shown).
			WithDetail("This operation is not supported for %s.", pluralOf(found))
	}

	if err := s.mustOwnRelation(t); err != nil {
		return nil, err
	}
	if err := s.CheckCreateInSchema(t.Schema); err != nil {
		return nil, err
	}

	again, err := s.lockFound(t, engine.ShareRowExclusive)
	if again {
		return s.indexedTable(name)
	}

	return t, err
}

// truncate executes TRUNCATE. RESTART IDENTITY also restarts the tables' sequences. A rollback undoes both.
func (s *executor) truncate(c *parser.TruncateStmt) (string, error) {
	const tag = "TRUNCATE TABLE"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	var tables []*engine.Table
	var err error
	for _, name := range c.Tables {
		found, err := s.FindRelation(name, false)
		if err != nil {
			return "", err
		}
		if found == nil {
			return "", sqlstate.Errorf(sqlstate.UndefinedTable, "relation \"%s\" does not exist", name.Qualified())
		}

		t, ok := tableWithRows(found)
		if !ok {
			_, shown := found.Where()
			return "", sqlstate.Errorf(sqlstate.WrongObjectType, "\"%s\" is not a table", shown)
		}
		if err := s.CheckRelationPrivilege(t.OID, acl.Truncate); err != nil {
			return "", err
		}
		if err := s.CheckTableNotInUse(t, "TRUNCATE"); err != nil {
			return "", err
		}

		if again, err := s.lockFound(t, engine.AccessExclusive); err != nil {
			return "", err
		} else if again {
			return s.truncate(c)
		}

		tables = append(tables, t)
	}

	if tables, err = s.truncated(tables, c.Behavior); err != nil {
		return "", err
	}

	for _, t := range tables {
		if err := s.CheckTableNotInUse(t, "TRUNCATE"); err != nil {
			return "", err
		}
	}

	return tag, query.Truncate(s.Evaluator(), tables, func() error { return s.removeRows(tables, c.RestartIdentity) })
}

// removeRows empties locked tables. If restart is set, it also restarts the sequences that they own.
func (s *executor) removeRows(tables []*engine.Table, restart bool) error {
	for _, t := range tables {
		s.Changes().Truncate(t.OID)
		if s.Database().LacksRows(t.OID) {
			if err := s.Changes().DropMarker(engine.RowsMissing(t.OID, engine.DefaultReason)); err != nil {
				return err
			}
		}
	}

	if !restart {
		return nil
	}

	for _, t := range tables {
		err := s.eachPart(t.OID, func(part engine.Relation) error {
			seq, ok := part.(*engine.Sequence)
			if !ok {
				return nil
			}
			if err := s.mustOwnRelation(seq); err != nil {
				return err
			}
			return s.restart(seq)
		})
		if err != nil {
			return err
		}
	}

	return nil
}

// truncated locks and returns the tables to truncate. With CASCADE, these include the tables that reference them
// (heap_truncate_find_FKs and heap_truncate_check_FKs).
func (s *executor) truncated(tables []*engine.Table, behavior parser.DropBehavior) ([]*engine.Table, error) {
	for i := 0; i < len(tables); i++ {
		if err := s.LockTable(tables[i].OID, engine.AccessExclusive); err != nil {
			return nil, err
		}

		if _, exists := s.Database().TableByOID(tables[i].OID); !exists { // dropped during the wait
			tables = slices.Delete(tables, i, i+1)
			i--
			continue
		}

		var refused error
		s.Database().Referencing(tables[i].OID, func(t *engine.Table) bool {
			switch {
			case slices.ContainsFunc(tables, func(x *engine.Table) bool { return x.OID == t.OID }):
			case behavior == parser.Cascade:
				s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "truncate cascades to table \"%s\"", t.Name))
				tables = append(tables, t)
				refused = s.CheckRelationPrivilege(t.OID, acl.Truncate)
			case slices.ContainsFunc(t.Constraints, func(c engine.Constraint) bool {
				return c.References == tables[i].OID && !c.NotEnforced
			}):
				refused = sqlstate.New(sqlstate.FeatureNotSupported,
					"cannot truncate a table referenced in a foreign key constraint").
					WithDetail("Table \"%s\" references \"%s\".", t.Name, tables[i].Name).
					WithHint("Truncate table \"%s\" at the same time, or use TRUNCATE ... CASCADE.", t.Name)
			}

			return refused == nil
		})

		if refused != nil {
			return nil, refused
		}
	}

	return tables, nil
}

// restart does what ALTER SEQUENCE … RESTART does.
func (s *executor) restart(seq *engine.Sequence) error {
	return s.alterOptions(seq, []engine.Option{{Kind: engine.OptionRestart}})
}

// alterOptions changes options of a sequence, as ALTER SEQUENCE does.
func (s *executor) alterOptions(seq *engine.Sequence, options []engine.Option) error {
	if err := s.lockKeysFor(seq, options); err != nil {
		return err
	}

	seq, pos, err := s.LockSequence(parser.RangeVar{Name: seq.Name}, seq, engine.AccessExclusive)
	if err != nil {
		return err
	}

	d, err := s.resolveAlter(seq, pos, options)
	if err != nil {
		return err
	}

	return s.redefine(seq, *seq, d, pos)
}
