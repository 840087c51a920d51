package function

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

func init() {
	// The argument comes from the catalog, and pg_dump must be able to read every stored expression.
	registerAnySize(map[string]Func{"pg_get_expr": expressionText, "pg_get_expr_ext": expressionText})
	register(map[string]Func{"pg_get_serial_sequence": serialSequence})
}

// expressionText implements pg_get_expr. seqd stores expressions as text.
func expressionText(s Session, _ *Call, a []Value) (Value, error) {
	t, known := s.Database().TableByOID(engine.OID(a[1].OID()))
	s.Meter().Tick(meter.Step + a[0].Size())
	s.Meter().Grow(a[0].Size())
	list := syscat.TreeList(a[0].Text())
	for i, tree := range list {
		list[i] = syscat.TreeText(tree, engine.RelationText)
		// A nextval call has only one form.
		if known && !(syscat.HasMark(tree) && strings.HasPrefix(tree, "nextval(")) {
			list[i] = s.ShownText(list[i], t, len(a) > 2 && a[2].Bool())
		}
	}

	return pgtypes.NewText(namespace.NameObjects(s, strings.Join(list, ", "))), nil
}

// tableIndexDefinition implements pg_get_indexdef for an index of a user-defined table.
func tableIndexDefinition(s Session, ix *engine.Index, column int64, pretty bool) (Value, error) {
	t, ok := s.Database().TableByOID(ix.Table)
	if !ok {
		return Value{}, nil
	}

	var cols []string
	for _, c := range ix.Columns {
		cols = append(cols, indexColumn(s, t, &c, column == 0, pretty))
	}

	if column != 0 {
		for _, n := range ix.Include {
			cols = append(cols, columnList(t, []int16{n}))
		}
		if column < 0 || column > int64(len(cols)) {
			return pgtypes.NewText(""), nil
		}
		return pgtypes.NewText(namespace.NameObjects(s, cols[column-1])), nil
	}

	table := namespace.RelationName(s, t.OID)
	if !pretty {
		schema, _ := namespace.SchemaName(s, t.Schema)
		table = parser.QuoteIdent(schema) + "." + parser.QuoteIdent(t.Name)
	}

	def := "CREATE "
	if ix.Unique {
		def += "UNIQUE "
	}

	def += "INDEX " + parser.QuoteIdent(ix.Name) + " ON " + table +
		" USING " + ix.Method + " (" + strings.Join(cols, ", ") + ")"
	if len(ix.Include) > 0 {
		def += " INCLUDE (" + columnList(t, ix.Include) + ")"
	}
	if ix.NullsNotDistinct {
		def += " NULLS NOT DISTINCT"
	}
	if ix.Predicate != "" {
		def += " WHERE " + s.ShownText(ix.Predicate, t, pretty)
	}

	return pgtypes.NewText(namespace.NameObjects(s, def)), nil
}

func indexColumn(s Session, t *engine.Table, c *engine.IndexColumn, full, pretty bool) string {
	var text string
	if col := t.ColumnAt(c.Number); col != nil {
		text = parser.QuoteIdent(col.Name)
	} else {
		text = s.ShownKey(c.Expression, t, pretty)
	}

	if !full {
		return text
	}
	if c.Collation != "" {
		text += " COLLATE " + c.Collation
	}
	if c.OpClass != "" {
		text += " " + c.OpClass
	}
	if c.Desc {
		text += " DESC"
	}
	if c.NullsFirst != c.Desc { // not the default of the direction
		text += map[bool]string{true: " NULLS FIRST", false: " NULLS LAST"}[c.NullsFirst]
	}

	return text
}

func columnList(t *engine.Table, numbers []int16) string {
	var out []string
	for _, n := range numbers {
		if c := t.ColumnAt(n); c != nil {
			out = append(out, parser.QuoteIdent(c.Name))
		}
	}

	return strings.Join(out, ", ")
}

// findConstraint finds a constraint of a user-defined table.
func findConstraint(s Session, oid engine.OID) (t *engine.Table, c *engine.Constraint) {
	s.Database().TablesNaming(oid)(func(table *engine.Table) bool {
		c = table.ConstraintByOID(oid)
		if c != nil {
			t = table
		}
		return c == nil
	})

	return t, c
}

// domainConstraint finds a constraint of a domain.
func domainConstraint(s Session, oid engine.OID) (d *engine.Domain, found *engine.Constraint) {
	s.Database().DomainsNaming(oid)(func(t *engine.Type) bool {
		if t.Domain != nil {
			for i := range t.Domain.Checks {
				if c := &t.Domain.Checks[i]; c.OID == oid {
					d = t.Domain
					found = c
				}
			}
		}
		return found == nil
	})

	return d, found
}

var keyActions = map[byte]string{'r': "RESTRICT", 'c': "CASCADE", 'n': "SET NULL", 'd': "SET DEFAULT"}

// tableConstraint implements pg_get_constraintdef for a constraint of a user-defined table.
func tableConstraint(s Session, t *engine.Table, c *engine.Constraint, pretty bool) string {
	def := ""
	switch c.Kind {
	case engine.ConstraintPrimary:
		def = "PRIMARY KEY (" + columnList(t, c.Columns) + ")"

	case engine.ConstraintUnique:
		def = "UNIQUE "
		if ix, ok := s.Database().IndexByOID(c.Index); ok && ix.NullsNotDistinct {
			def += "NULLS NOT DISTINCT "
		}
		def += "(" + columnList(t, c.Columns) + ")"

	case engine.ConstraintForeign:
		def = "FOREIGN KEY (" + columnList(t, c.Columns) + ") REFERENCES " + namespace.RelationName(s, c.References)
		if ref, ok := s.Database().TableByOID(c.References); ok {
			def += "(" + columnList(ref, c.ReferencedColumns) + ")"
		}
		if c.Match == 'f' {
			def += " MATCH FULL"
		}
		if a := keyActions[c.OnUpdate]; a != "" {
			def += " ON UPDATE " + a
		}
		if a := keyActions[c.OnDelete]; a != "" {
			def += " ON DELETE " + a
		}
		if c.DeleteColumns != nil {
			def += " (" + columnList(t, c.DeleteColumns) + ")"
		}

	case engine.ConstraintCheck:
		check := c.Check
		if t != nil { // The caller has formatted the constraint of a domain.
			check = s.ShownText(check, t, pretty)
		}
		def = "CHECK (" + check + ")"
		if c.NoInherit {
			def += " NO INHERIT"
		}
	}

	if ix, ok := s.Database().IndexByOID(c.Index); ok && c.Kind != engine.ConstraintForeign && len(ix.Include) > 0 {
		def += " INCLUDE (" + columnList(t, ix.Include) + ")"
	}
	if c.Deferrable {
		def += " DEFERRABLE"
	}
	if c.Deferred {
		def += " INITIALLY DEFERRED"
	}
	if c.NotEnforced {
		return def + " NOT ENFORCED"
	}
	if c.NotValid {
		def += " NOT VALID"
	}

	return def
}

// serialSequence implements pg_get_serial_sequence(table, column). It returns the sequence that the column owns.
func serialSequence(s Session, _ *Call, a []Value) (Value, error) {
	oid, err := namespace.Relation(s, a[0].Text())
	if err != nil {
		return Value{}, err
	}

	_, name, _ := namespace.RelationByOID(s, oid)
	column := a[1].Text()
	missing := sqlstate.Errorf(sqlstate.UndefinedColumn, `column "%s" of relation "%s" does not exist`, column, name)

	t, ok := s.Database().TableByOID(oid)
	if !ok {
		if slices.Contains(columnNames(s, oid), column) {
			return Value{}, nil
		}
		return Value{}, missing
	}

	_, number := t.Column(column)
	if number == 0 {
		if slices.ContainsFunc(syscat.SystemColumns, func(c syscat.SystemColumn) bool { return c.Name == column }) {
			return Value{}, nil
		}
		return Value{}, missing
	}

	out := Value{}
	s.Database().OwnedSequences(oid, func(seq *engine.Sequence) bool {
		if seq.OwnedBy.Column != number {
			return true
		}
		schema, _ := namespace.SchemaName(s, seq.Schema)
		out = pgtypes.NewText(parser.QuoteIdent(schema) + "." + parser.QuoteIdent(seq.Name))
		return false
	})

	return out, nil
}
