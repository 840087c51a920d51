package query

import (
	"iter"
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// rowField is a field of a row value whose shape is known.
type rowField struct {
	name   string
	typ    pgtypes.OID
	typmod int32
	domain pgtypes.OID
	// origin is the field's entry in the names of the whole row that it comes from, or nil.
	origin *string
}

// rowFields returns the fields of a row-valued expression. It returns nil if the expression is not a row or its fields
// are unknown (lookup_rowtype_tupdesc, expandRecordVariable).
func (s *scope) rowFields(e expr) []rowField {
	switch n := e.(type) {
	case *rowExpr:
		if n.cast {
			break
		}

		out := make([]rowField, len(n.args))
		for i, a := range n.args {
			out[i] = rowField{"f" + itoa(i+1), a.typ(), a.typmod(), s.a.domainOf(a), nil}
			if n.names != nil {
				out[i].name = n.names[i]
				out[i].origin = &n.names[i]
			}
		}

		return out

	case *columnExpr:
		if n.shape != nil && n.t == pgtypes.Record {
			return n.shape
		}

	case *paramExpr:
		if n.shape != nil {
			return n.shape
		}

	case *groupExpr:
		return s.rowFields(n.orig)

	case *srfExpr:
		return s.rowFields(n.call)

	case *callExpr:
		if len(n.Out) > 1 {
			return n.outShape()
		}

	case *sublinkExpr:
		if len(n.q.shapes) > 0 && e.typ() == pgtypes.Record {
			return n.q.shapes[0]
		}
	}

	return s.a.compositeFields(e.typ())
}

// outShape returns the output columns of a call as the fields of a row.
func (c *callExpr) outShape() (fields []rowField) {
	for i, o := range c.Out {
		fields = append(fields, rowField{o.Name, o.Type, -1, c.outputDomain(i), nil})
	}
	return fields
}

// compositeFields returns the columns of the relation whose row type is typ.
func (a *analyzer) compositeFields(typ pgtypes.OID) []rowField {
	described := describeType(a.s, namespace.Declared{Type: typ})
	if v := a.viewing(); v != nil && pgtypes.IsTableRow(typ) {
		return v.originalFields(described.Table)
	}
	return shapeOf(described.Fields)
}

// outArgs converts the fields of a row to the output columns of a function.
func outArgs(fields []spi.Field) (out []builtin.OutArg) {
	for _, f := range fields {
		out = append(out, builtin.OutArg{Name: f.Name, Type: valueType(f.Type)})
	}
	return out
}

// isRow reports whether a type's values are rows.
func isRow(typ pgtypes.OID) bool {
	if typ == pgtypes.Record {
		return true
	}
	t, ok := pgtypes.TypeByOID(typ)
	return ok && t.Kind == 'c'
}

// field analyzes (row).name. If the row is a whole-row reference, the result is the relation's column itself.
func (s *scope) field(e expr, name string, n *parser.Indirection) (expr, error) {
	fields := s.rowFields(e)
	for i, f := range fields {
		if f.name == name {
			if row, ok := e.(*rowExpr); ok && row.names != nil {
				return row.args[i], nil
			}
			return &fieldExpr{t: f.typ, mod: f.typmod, at: e.pos(), dom: f.domain, arg: e, index: i}, nil
		}
	}

	if call, err := s.rowFunction(name, func() (expr, error) { return e, nil }, n.Pos); call != nil || err != nil {
		return call, err
	}

	at := int(n.Arg.Location())
	switch {
	case e.typ() == pgtypes.Record:
		return nil, sqlstate.Errorf(sqlstate.UndefinedColumn,
			`could not identify column "%s" in record data type`, name).At(at)
	case fields != nil:
		return nil, sqlstate.Errorf(sqlstate.UndefinedColumn, `column "%s" not found in data type %s`,
			name, pgtypes.Format(e.typ())).At(at)
	}

	return nil, sqlstate.Errorf(sqlstate.WrongObjectType,
		`column notation .%s applied to type %s, which is not a composite type`,
		name, pgtypes.Format(e.typ())).At(at)
}

// rowStar expands (row).* into one target per field.
func (s *scope) rowStar(ind *parser.Indirection, out *targetList) error {
	inner := parser.Expr(&parser.Indirection{Arg: ind.Arg, Path: ind.Path[:len(ind.Path)-1], Pos: ind.Pos})
	if len(ind.Path) == 1 {
		inner = ind.Arg
	}

	before := s.a.chargedBytes
	e, err := s.expr(inner)
	if err != nil {
		return err
	}

	return s.spreadFields(e, s.a.chargedBytes-before, ind.Pos, out)
}

// spreadFields adds a target for each field of a row. size is the memory in bytes that the expression takes.
func (s *scope) spreadFields(e expr, size int, at parser.Pos, out *targetList) error {
	if row, ok := e.(*rowExpr); ok {
		for i, f := range s.rowFields(e) {
			out.items = append(out.items, target{name: f.name, e: row.args[i]})
		}
		return nil
	}

	fields := s.rowFields(e)
	if fields == nil && e.typ() == pgtypes.Record {
		return sqlstate.New(sqlstate.WrongObjectType, "record type has not been registered")
	}
	if fields == nil {
		return sqlstate.Errorf(sqlstate.WrongObjectType, "type %s is not composite",
			pgtypes.Format(e.typ())).At(int(at))
	}

	// The fields share e, but every later pass over the tree visits it once for each of them.
	if err := s.a.growBy(len(fields), size); err != nil {
		return err
	}

	for i, f := range fields {
		out.items = append(out.items, target{
			name: f.name,
			e:    &fieldExpr{t: f.typ, mod: f.typmod, at: e.pos(), dom: f.domain, arg: e, index: i},
		})
	}

	return nil
}

// expandedField stands for one field of x.* in a list of syntax trees. It is already analyzed.
type expandedField struct {
	parser.Expr
	e   expr
	err error
}

// expandedRows yields the rows of INSERT … VALUES, with x.* replaced by the fields of x.
func (s *scope) expandedRows(rows [][]parser.Expr) iter.Seq[[]parser.Expr] {
	return func(yield func([]parser.Expr) bool) {
		for _, row := range rows {
			if slices.ContainsFunc(row, isStar) {
				row = s.expandStars(row)
			}
			if !yield(row) {
				return
			}
		}
	}
}

func isStar(x parser.Expr) bool {
	switch n := x.(type) {
	case *parser.ColumnRef:
		return n.Star && len(n.Fields) > 0
	case *parser.Indirection:
		return n.Path[len(n.Path)-1].Star
	}

	return false
}

func (s *scope) expandStars(row []parser.Expr) (out []parser.Expr) {
	for _, x := range row {
		if !isStar(x) {
			out = append(out, x)
			continue
		}

		fields, err := s.expressionList([]parser.Expr{x})
		if err == nil && len(fields) == 0 {
			err = unsupported("expanding a row without columns in VALUES", x.Location())
		}
		if err != nil {
			out = append(out, &expandedField{Expr: x, err: err})
		}

		for _, e := range fields {
			out = append(out, &expandedField{Expr: x, e: e})
		}
	}

	return out
}

// shapesOf returns the fields of each target of type record, indexed like targets. It returns nil if there is no such
// target.
func (s *scope) shapesOf(targets []expr) [][]rowField {
	var out [][]rowField
	for i, e := range targets {
		if e.typ() != pgtypes.Record {
			continue
		}
		if out == nil {
			out = make([][]rowField, len(targets))
		}
		out[i] = s.rowFields(e)
	}

	return out
}

// columnsOf returns the columns that a subquery's result has in FROM.
func columnsOf(q *query, slot int) []relColumn {
	out := make([]relColumn, len(q.cols))
	for i, c := range q.cols {
		out[i] = relColumn{
			name:      c.Name,
			typ:       c.Type,
			typmod:    c.Typmod,
			domain:    c.Domain,
			slot:      slot + i,
			tableOID:  uint32(c.TableOID),
			attnum:    c.Attnum,
			from:      q.provenance(i),
			collation: c.collation,
		}
		if q.shapes != nil {
			out[i].shape = q.shapes[i]
		}
	}

	for _, i := range q.nullExtended {
		out[i].nullExtended = true
	}

	return out
}
