package query

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// maxCompiledCasts limits the number of conversions that a session caches.
const maxCompiledCasts = 64

// castKey identifies a conversion between two types that are not rows.
type castKey struct {
	from, to    pgtypes.OID
	had, domain pgtypes.OID // The domains of from and to, or 0.
	typmod      int32
}

// compiledCast is an analyzed conversion. It reads its input from parameter 0.
type compiledCast struct {
	e        expr
	cells    int
	database *engine.Database // Catalog that has the domain's constraints; nil if there is no domain.
}

// Cast implements spi.Session.
func (t *Types) Cast(v pgtypes.Value, from, to spi.Type) (pgtypes.Value, error) {
	switch {
	case from.OID == to.OID && to.OID != pgtypes.Record && (to.Typmod < 0 || to.Typmod == from.Typmod) &&
		(to.Domain == 0 || to.Domain == from.Domain), v.IsNull() && to.Domain == 0:
		return v, nil
	case isRow(to.OID):
		return t.castRow(v, from, to)
	}

	c, err := t.compile(castKey{valueType(from), to.OID, from.Domain, to.Domain, to.Typmod})
	if err != nil {
		return value{}, err
	}

	return t.evaluate(c.e, c.cells, v)
}

// compile returns the conversion for key.
func (t *Types) compile(key castKey) (*compiledCast, error) {
	if key.from == pgtypes.Unknown {
		key.from = pgtypes.Text
	}
	if c := t.casts[key]; c != nil && (c.database == nil || c.database == t.s.Database()) {
		return c, nil
	}

	c := &compiledCast{}
	typmod := key.typmod
	if key.domain != 0 {
		c.database = t.s.Database()
		if typmod < 0 { // The field of a record can have a domain without the domain's modifier.
			typmod = namespace.ResolveOID(t.s, key.domain).Typmod
		}
	}

	a := &analyzer{s: t.s}
	input := &paramExpr{t: key.from, mod: -1, dom: key.had}
	e, err := a.coerceTo(input, key.to, typmod, coerceAssignment, 0)
	if e == nil && err == nil {
		e, err = a.applyTypmod(a.throughText(input, typed(key.to, 0), true), key.to, typmod, coerceAssignment, 0, true)
	}
	if err == nil {
		e, err = a.changeDomain(input, e, key.domain, false)
	}
	if err != nil {
		return nil, err
	}

	c.e = e
	c.cells = a.cells
	if t.casts == nil || len(t.casts) >= maxCompiledCasts {
		t.casts = map[castKey]*compiledCast{}
	}

	t.casts[key] = c
	return c, nil
}

// evaluate computes an expression that refers to nothing but its one parameter.
func (t *Types) evaluate(e expr, cells int, arg value) (v value, err error) {
	if t.depth >= maxDefinitionDepth {
		return value{}, errDefinitionDepth
	}

	var room struct { // One allocation serves the whole evaluation.
		execution execution
		frame     frame
		memory    budget.Account
		values    [4]value
	}

	room.memory.Reset(t.s.Budget())
	defer room.memory.Close()

	room.values[0] = arg
	room.execution = execution{
		Session:   t.s,
		args:      room.values[:1:1],
		stack:     room.values[1:1],
		cells:     make([]value, cells),
		memory:    &room.memory,
		timeSlice: t.s.TimeSlice(),
		castDepth: t.depth + 1,
	}
	room.frame.execution = &room.execution

	err = catchOpaque(func() (err error) {
		v, err = e.eval(&room.frame)
		return err
	})

	return v, err
}

// castRow converts a value to a row. Missing fields become NULL, and extra fields are ignored.
func (t *Types) castRow(v value, from, to spi.Type) (_ value, err error) {
	if to.OID != pgtypes.Record {
		to = describeType(t.s, namespace.Declared{Type: to.OID, Typmod: -1})
	}

	r := v.Record()
	if r == nil {
		return t.evaluate(&rowInputExpr{
			arg: &ioCastExpr{info: typed(valueType(to), 0), arg: &paramExpr{info: typed(from.OID, 0)}},
			to:  to,
		}, 0, v)
	}

	sameLimits := func(a, b spi.Field) bool { return a.Type.Typmod == b.Type.Typmod && a.Type.Domain == b.Type.Domain }
	if to.Fields == nil || (hasFields(r, to.Fields) && slices.EqualFunc(from.Fields, to.Fields, sameLimits)) {
		return v, nil
	}

	n := len(to.Fields)
	out := &pgtypes.RecordValue{Types: make([]pgtypes.OID, n), Fields: make([]value, n), Names: make([]string, n)}
	for i, f := range to.Fields {
		field := value{}
		typ := spi.Type{OID: f.Type.OID, Typmod: -1}
		if i < len(r.Fields) {
			field, typ.OID, typ.Domain = r.Fields[i], r.Types[i], r.Domain(i)
		}
		if i < len(from.Fields) && from.Fields[i].Type.OID == typ.OID {
			typ = from.Fields[i].Type
		}

		out.Names[i], out.Types[i] = f.Name, valueType(f.Type)
		out.SetDomain(i, f.Type.Domain)
		if out.Fields[i], err = t.Cast(field, typ, f.Type); err != nil {
			return value{}, err
		}
	}

	return pgtypes.NewRecord(out), nil
}

// Text implements spi.Session.
func (t *Types) Text(v pgtypes.Value, typ spi.Type) (string, error) {
	if typ.OID == pgtypes.Text || typ.OID == pgtypes.Varchar || typ.OID == pgtypes.Unknown {
		return v.Text(), nil
	}
	text, err := t.evaluate(&ioCastExpr{info: typed(pgtypes.Text, 0), arg: &paramExpr{info: typed(typ.OID, 0)}}, 0, v)
	return text.Text(), err
}

// Store implements spi.Session. part must already have the type of an element or, for a slice, of the array.
func (t *Types) Store(
	array pgtypes.Value, typ spi.Type, subscripts []spi.Subscript, part pgtypes.Value,
) (pgtypes.Value, error) {
	if pgtypes.ElemOf(typ.OID) == 0 {
		return value{}, sqlstate.Errorf(sqlstate.DatatypeMismatch,
			"cannot subscript type %s because it does not support subscripting", t.TypeName(typ))
	}
	if n := len(subscripts); n > pgtypes.MaxDims {
		return value{}, sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"number of array dimensions (%d) exceeds the maximum allowed (%d)", n, pgtypes.MaxDims)
	}

	bound := func(n *int64) expr {
		if n == nil {
			return nil
		}
		return &constExpr{info: typed(pgtypes.Int4, 0), v: pgtypes.NewInt(*n)}
	}

	to := &subscriptExpr{
		arg:   &paramExpr{},
		slice: slices.ContainsFunc(subscripts, func(s spi.Subscript) bool { return s.Slice }),
	}
	for _, s := range subscripts {
		switch {
		case !to.slice:
			s.Lower = s.Upper
		case !s.Slice:
			s.Lower = new(int64(1))
		}
		to.index, to.upper = append(to.index, bound(s.Lower)), append(to.upper, bound(s.Upper))
	}

	return t.evaluate(&storeExpr{info: typed(typ.OID, 0), to: to, part: &constExpr{v: part}}, 0, array)
}
