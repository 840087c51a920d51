package ddl

import (
	"cmp"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/dumprules"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// createView executes CREATE [OR REPLACE] VIEW.
func (s *executor) createView(c *parser.ViewStmt) (string, error) {
	const tag = "CREATE VIEW"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	t, err := s.defineView(c)
	if err != nil {
		return s.leaveOutView(c, err)
	}

	persistence := c.Persistence
	if persistence == parser.Permanent &&
		slices.ContainsFunc(t.View.Uses, func(u engine.Use) bool { return engine.IsTemporary(u.OID) }) {
		persistence = parser.Temporary
		s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "view \"%s\" will be a temporary view", t.Name))
	}

	name := c.Name
	if schema, ok := s.Database().SchemaByOID(s.EnteredSchema()); ok {
		name.Schema = schema.Name
	}
	if t.Schema, t.Persistence, err = s.CreationSchema(name, persistence); err != nil {
		return "", err
	}
	if t.View.Options, err = setViewOptions(nil, c.Options); err != nil {
		return "", err
	}
	if err := query.CheckViewOption(s.Evaluator(), t); err != nil {
		return "", err
	}

	if old, taken := s.Database().Relation(t.Schema, t.Name); taken && c.Replace {
		if err := s.replaceView(old, t); err != nil {
			return s.leaveOutView(c, err)
		}
		return tag, nil
	}

	return tag, s.addView(t)
}

// defineView returns a view with its query and columns. It does not add the view to the catalog.
func (s *executor) defineView(c *parser.ViewStmt) (t *engine.Table, err error) {
	if c.Query == nil {
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"seqd does not support the syntax used in view \"%s\"", c.Name.Name)
	}

	t = &engine.Table{Name: c.Name.Name, Owner: s.CurrentRole().OID}
	t.Columns, err = namespace.WithRetry(s, func() ([]engine.Column, error) {
		t.View = &engine.View{Query: c.Text, Escapes: c.Escapes}
		columns, err := query.DefineView(s.Evaluator(), c.Query, t.View)
		code := sqlstate.CodeOf(err)
		if s.RestoringDump() && (code == sqlstate.CannotCoerce || code == sqlstate.DatatypeMismatch) {
			// The dump of an earlier release can have a view that mixes the rows of different tables.
			t.View = &engine.View{Query: t.View.Query, Escapes: c.Escapes}
			return query.DefineUntypedView(s.Evaluator(), c.Query, t.View)
		}
		return columns, err
	})

	switch {
	case err != nil:
		return nil, err
	case len(c.Columns) > len(t.Columns):
		return nil, sqlstate.New(sqlstate.SyntaxError, "CREATE VIEW specifies more column names than columns")
	case c.Persistence == parser.Unlogged:
		return nil, sqlstate.New(sqlstate.SyntaxError, "views cannot be unlogged because they do not have storage")
	case len(t.Columns) > maxColumns:
		return nil, sqlstate.Errorf(sqlstate.TooManyColumns, "tables can have at most %d columns", maxColumns)
	}

	for i := range t.Columns {
		column := &t.Columns[i]
		if i < len(c.Columns) {
			column.Name = c.Columns[i]
		}
		if typ := pgtypes.OID(column.Type); pgtypes.IsPseudo(typ) {
			return nil, sqlstate.Errorf(sqlstate.InvalidTableDefinition, "column \"%s\" has pseudo-type %s",
				column.Name, pgtypes.Format(typ))
		}
	}

	return t, nil
}

// leaveOutView skips a view if a restore tolerates the error in its query, and otherwise returns err.
func (s *executor) leaveOutView(c *parser.ViewStmt, err error) (string, error) {
	if s.Omit(OmitView, dumprules.InDefinition(err)) != nil {
		return "", err
	}

	// To break a circular dependency, a dump first creates a placeholder view of NULLs. The placeholder must not
	// remain.
	found, _ := s.LookUpRelation(c.Name)
	old, ok := found.(*engine.Table)
	if !ok || !c.Replace || old.View == nil || !strings.HasPrefix(old.View.Query, "SELECT\n    NULL::") ||
		s.mustOwnRelation(old) != nil {
		return Skipped, nil
	}

	return Skipped, s.dropAll([]engine.Ref{engine.TableRef(old.OID, 0)}, parser.Cascade)
}

// repeatedColumn returns a name that two columns have, or "".
func repeatedColumn(t *engine.Table) string {
	for i := range t.Columns {
		if _, first := t.Column(t.Columns[i].Name); int(first) != i+1 {
			return t.Columns[i].Name
		}
	}
	return ""
}

func (s *executor) addView(t *engine.Table) (err error) {
	if name := repeatedColumn(t); name != "" {
		return sqlstate.Errorf(sqlstate.DuplicateColumn, "column \"%s\" specified more than once", name)
	}
	if _, taken := s.Database().Relation(t.Schema, t.Name); taken {
		return engine.ErrRelationExists(t.Name)
	}
	if err := cmp.Or(s.rejectTypeName(t.Schema, t.Name), rejectSystemSchema(t.Schema, t.Name)); err != nil {
		return err
	}
	if err := s.LockName(t.Schema, t.Name); err != nil {
		return err
	}
	if t.ACL, err = s.newACL(t.Owner, t.Schema, acl.Relation); err != nil {
		return err
	}

	if t.OID, err = s.NewOID(t.Persistence); err != nil {
		return err
	}
	if t.View.Rule, err = s.NewOID(t.Persistence); err != nil {
		return err
	}

	return s.Changes().Put(t)
}

// replaceView gives a view the query and the options of t. Other objects depend on the view's columns, so columns can
// only be added.
func (s *executor) replaceView(found engine.Relation, t *engine.Table) error {
	if err := s.mustOwnRelation(found); err != nil {
		return err
	}
	if found.Kind() != engine.KindView {
		return notOf(found, parser.ObjectView)
	}

	next := found.(*engine.Table).Clone()
	if len(t.Columns) < len(next.Columns) {
		return sqlstate.New(sqlstate.InvalidTableDefinition, "cannot drop columns from view")
	}

	for i := range next.Columns {
		switch was, is := &next.Columns[i], &t.Columns[i]; {
		case was.Name != is.Name:
			return sqlstate.Errorf(sqlstate.InvalidTableDefinition,
				"cannot change name of view column \"%s\" to \"%s\"", was.Name, is.Name).
				WithHint("Use ALTER VIEW ... RENAME COLUMN ... to change name of view column instead.")
		case (is.Domain == 0 || was.Domain == 0) && was.Type == is.Type &&
			(was.Typmod == is.Typmod || (was.Typmod < 0 && is.Domain != 0)):
			// Earlier releases determined the domain of a view's column differently, and so lost its modifier.
		case shownType(was) != shownType(is):
			return sqlstate.Errorf(sqlstate.InvalidTableDefinition,
				"cannot change data type of view column \"%s\" from %s to %s",
				was.Name, shownType(was), shownType(is))
		}
	}

	if name := repeatedColumn(t); name != "" {
		return sqlstate.Errorf(sqlstate.DuplicateColumn,
			"column \"%s\" of relation \"%s\" already exists", name, t.Name)
	}

	t.View.Rule = next.View.Rule
	next.View = t.View
	next.Columns = append(next.Columns, t.Columns[len(next.Columns):]...)
	return s.Changes().Put(next)
}

func shownType(c *engine.Column) string {
	if c.Domain != 0 {
		return pgtypes.Format(pgtypes.OID(c.Domain))
	}
	return pgtypes.FormatTypmod(pgtypes.OID(c.Type), c.Typmod)
}

func withoutOptions(have []engine.Parameter, named []parser.RelOption) []engine.Parameter {
	return slices.DeleteFunc(slices.Clone(have), func(p engine.Parameter) bool {
		return slices.ContainsFunc(named, func(o parser.RelOption) bool {
			return o.Namespace == "" && o.Name == p.Name
		})
	})
}

// setViewOptions returns the options of a view after applying those in set.
func setViewOptions(have []engine.Parameter, set []parser.RelOption) ([]engine.Parameter, error) {
	const invalid = sqlstate.InvalidParameterValue
	have = withoutOptions(have, set)
	for _, o := range set {
		if !o.Given {
			o.Value = "true"
		}

		switch _, boolean := pgtypes.ParseBoolText(o.Value); {
		case o.Namespace == "toast":
			continue
		case o.Namespace != "":
			return nil, sqlstate.Errorf(invalid, "unrecognized parameter namespace \"%s\"", o.Namespace)
		case slices.ContainsFunc(have, func(p engine.Parameter) bool { return p.Name == o.Name }):
			return nil, sqlstate.Errorf(invalid, "parameter \"%s\" specified more than once", o.Name)
		case o.Name == "check_option":
			if !strings.EqualFold(o.Value, "local") && !strings.EqualFold(o.Value, "cascaded") {
				return nil, sqlstate.Errorf(invalid, "invalid value for enum option \"%s\": %s", o.Name, o.Value).
					WithDetail(`Valid values are "local" and "cascaded".`)
			}
		case o.Name != "security_barrier" && o.Name != "security_invoker":
			return nil, sqlstate.Errorf(invalid, "unrecognized parameter \"%s\"", o.Name)
		case !boolean:
			return nil, sqlstate.Errorf(invalid, "invalid value for boolean option \"%s\": %s", o.Name, o.Value)
		}

		have = append(have, engine.Parameter{Name: o.Name, Value: o.Value})
	}

	return have, nil
}

// alterView runs a command of ALTER VIEW, or of ALTER TABLE on a view.
func (s *executor) alterView(t *engine.Table, c *parser.AlterTableCmd) (err error) {
	next := t.Clone()
	changed := *t.View
	next.View = &changed

	switch {
	case c.Kind == parser.AlterSetDefault || c.Kind == parser.AlterDropDefault:
		return (&tableMaker{s: s, table: next}).alterColumn(c)
	case c.RelOptions == nil:
		return errNotForKind(c, t)
	case c.Action == "SET":
		if changed.Options, err = setViewOptions(changed.Options, c.RelOptions); err != nil {
			return err
		}
	case slices.ContainsFunc(c.RelOptions, func(o parser.RelOption) bool { return o.Given }):
		return sqlstate.New(sqlstate.SyntaxError, "RESET must not include values for parameters")
	default:
		changed.Options = withoutOptions(changed.Options, c.RelOptions)
	}

	if err := query.CheckViewOption(s.Evaluator(), next); err != nil {
		return err
	}

	return s.Changes().Put(next)
}

// rejectViewed rejects changing the type of a column that a view reads.
func (s *executor) rejectViewed(t *engine.Table, column int16) (err error) {
	s.Database().ViewsOn(t.OID, func(above *engine.Table) bool {
		if above.View.Needs(engine.TableRef(t.OID, column)) {
			err = sqlstate.New(sqlstate.FeatureNotSupported, "cannot alter type of a column used by a view or rule").
				WithDetail("rule _RETURN on view %s depends on column \"%s\"",
					s.DisplayName(above), t.Columns[column-1].Name)
		}
		return err == nil
	})

	return err
}

// tableWithRows returns a relation as a table, unless it is a view or of another kind.
func tableWithRows(r engine.Relation) (*engine.Table, bool) {
	t, ok := r.(*engine.Table)
	return t, ok && t.View == nil
}
