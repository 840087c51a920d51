package query

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/function"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// definitionLists returns the column definition lists of each function (transformRangeFunction).
func definitionLists(n *parser.RangeFunction, functions []parser.Expr) ([][]parser.ColumnDef, error) {
	if len(n.ColumnDefs) == 0 {
		return n.ItemColumnDefs, nil
	}

	at := int(n.ColumnDefs[0].Pos)
	refuse := func(message, hint string) error {
		e := sqlstate.New(sqlstate.SyntaxError, message).At(at)
		if hint != "" {
			e = e.WithHint("%s", hint)
		}
		return e
	}

	switch {
	case len(n.ItemColumnDefs) == 1 && len(n.ItemColumnDefs[0]) > 0:
		return nil, refuse("multiple column definition lists are not allowed for the same function", "")
	case len(functions) != 1 && n.RowsFrom:
		return nil, refuse("ROWS FROM() with multiple functions cannot have a column definition list",
			"Put a separate column definition list for each function inside ROWS FROM().")
	case len(functions) != 1:
		return nil, refuse("UNNEST() with multiple arguments cannot have a column definition list",
			"Use separate UNNEST() calls inside ROWS FROM(), and attach a column definition list to each one.")
	case n.Ordinality:
		return nil, refuse("WITH ORDINALITY cannot be used with a column definition list",
			"Put the column definition list inside ROWS FROM().")
	}

	return [][]parser.ColumnDef{n.ColumnDefs}, nil
}

// define applies a column definition list to a function that returns record (addRangeTableEntryForFunction).
func (s *scope) define(e expr, defs []parser.ColumnDef) error {
	at := int(defs[0].Pos)
	c, ok := e.(*callExpr)
	switch {
	case ok && len(c.Out) > 0 && c.Fn.Result == pgtypes.Record:
		return sqlstate.New(sqlstate.SyntaxError,
			"a column definition list is redundant for a function with OUT parameters").At(at)
	case ok && isRow(e.typ()) && e.typ() != pgtypes.Record:
		return sqlstate.New(sqlstate.SyntaxError,
			"a column definition list is redundant for a function returning a named composite type").At(at)
	case !ok || e.typ() != pgtypes.Record:
		return sqlstate.New(sqlstate.SyntaxError,
			`a column definition list is only allowed for functions returning "record"`).At(at)
	}

	seen := map[string]bool{}
	for i := range defs {
		d := &defs[i]
		if d.Type.SetOf {
			return sqlstate.Errorf(sqlstate.InvalidTableDefinition, `column "%s" cannot be declared SETOF`, d.Name).
				At(int(d.Pos))
		}

		declared, err := namespace.ResolveAny(s.a.s, &d.Type)
		if err != nil {
			return err
		}

		typ := declared.Type
		mod := declared.Typmod
		if err := s.a.checkCollation(d.Collation, typ, d.CollatePos); err != nil {
			return err
		}
		if c.user != nil {
			c.user.defineResult(s.a.s, d.Name, declared)
		}
		if seen[d.Name] {
			return sqlstate.Errorf(sqlstate.DuplicateColumn, `column name "%s" specified more than once`, d.Name)
		}

		seen[d.Name] = true
		if pgtypes.IsPseudo(typ) && typ != pgtypes.Record {
			return sqlstate.Errorf(sqlstate.InvalidTableDefinition, `column "%s" has pseudo-type %s`,
				d.Name, pgtypes.Format(typ))
		}

		column, err := s.a.recordColumn(typ, mod)
		if err != nil {
			return err
		}

		column.Domain = declared.Domain
		if column.Domain != 0 {
			column.Check = checkAs(describeType(s.a.s, declared))
		}

		c.Record = append(c.Record, column)
		c.Out = append(c.Out, builtin.OutArg{Name: d.Name, Type: typ})
	}

	return nil
}

// recordColumn builds one column of a column definition list. If the column's type modifier needs a cast, the column's
// Fit function applies that cast to a value.
func (a *analyzer) recordColumn(typ pgtypes.OID, typmod int32) (function.RecordColumn, error) {
	cell := &cellExpr{info: typed(typ, 0), slot: a.newCell()}
	fit, err := a.applyTypmod(cell, typ, typmod, coerceAssignment, 0, false)
	column := function.RecordColumn{Type: typ, Typmod: -1}
	if err != nil || fit == expr(cell) {
		return column, err
	}

	column.Typmod = fit.typmod()
	column.Fit = func(s function.Session, v value) (value, error) {
		f := &frame{execution: s.(*execution)}
		f.setCell(cell.slot, v)
		return fit.eval(f)
	}

	return column, nil
}
