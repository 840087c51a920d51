package query

import (
	"math"
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// Assignments to a part of a column: a[1] = …, a[2:3] = ….

// partType returns the type of the value that an assignment to a part of a column requires. Unless domain is 0, the
// value must also belong to that domain.
func (a *analyzer) partType(
	rel *heapRelation, column int, t *parser.AssignTarget,
) (typ, domain pgtypes.OID, err error) {
	c := rel.columns[column]
	typ = c.Type
	domain = pgtypes.OID(rel.t.Columns[c.Attnum-1].Domain)
	slice := false
	for i, step := range t.Indirection {
		switch {
		case step.Star:
			return 0, 0, sqlstate.New(sqlstate.FeatureNotSupported, "row expansion via \"*\" is not supported here").
				At(int(t.Pos))
		case step.Field != "":
			if i > 0 && !slice {
				typ = pgtypes.ElemOf(typ)
			}
			return 0, 0, sqlstate.Errorf(sqlstate.DatatypeMismatch,
				"cannot assign to field \"%s\" of column \"%s\" because its type %s is not a composite type",
				step.Field, t.Name, pgtypes.Format(typ)).At(int(t.Pos))
		}

		slice = slice || step.Slice
	}

	elem := pgtypes.ElemOf(typ)
	if elem == 0 && (typ == pgtypes.Name || typ == pgtypes.JSONB) {
		return 0, 0, unsupported("subscripted assignment to a value of type "+pgtypes.Format(typ), t.Pos)
	}

	domain = a.arrayDomain(domain) // A domain over an array applies to the whole value (see wholeDomain).
	if slice {
		return typ, domain, nil
	}

	return elem, pgtypes.ElemOf(domain), nil
}

// assignPart converts an expression to the type of the assigned column, or of the assigned part of that column.
func (s *scope) assignPart(rel *heapRelation, column int, t *parser.AssignTarget, e expr) (expr, error) {
	if t == nil || len(t.Indirection) == 0 {
		return s.assign(rel, column, e)
	}

	typ, domain, err := s.a.partType(rel, column, t)
	if err != nil || typ == 0 { // If the type has no parts, storePart reports the error.
		return e, err
	}

	r, err := s.a.coerceTo(e, typ, rel.columns[column].Typmod, coerceAssignment, 0)
	if err != nil {
		return nil, err
	}

	if r == nil {
		return nil, sqlstate.Errorf(sqlstate.DatatypeMismatch,
			"subscripted assignment to \"%s\" requires type %s but expression is of type %s",
			t.Name, pgtypes.Format(typ), pgtypes.Format(e.typ())).
			WithHint("You will need to rewrite or cast the expression.").At(int(t.Pos))
	}

	return s.a.changeDomain(e, r, domain, false)
}

// storePart returns an expression for the column value whole with one part replaced.
func (s *scope) storePart(rel *heapRelation, column int, t *parser.AssignTarget, whole, part expr) (expr, error) {
	to, err := s.subscripts(whole, t.Indirection)
	if err != nil {
		return nil, err
	}
	c := rel.columns[column]
	return &storeExpr{
		t:    c.Type,
		mod:  c.Typmod,
		at:   t.Pos,
		dom:  s.a.arrayDomain(domainAt(rel, c.Attnum)),
		to:   to,
		part: part,
	}, nil
}

// wholeDomain checks a column's value after assignments to its parts, if its type is a domain over an array.
func (s *scope) wholeDomain(rel *heapRelation, column int, e expr) (expr, error) {
	domain := pgtypes.OID(rel.t.Columns[rel.columns[column].Attnum-1].Domain)
	if _, ok := e.(*storeExpr); !ok || pgtypes.ElemOf(domain) != 0 {
		return e, nil
	}
	return s.a.toDomain(e, domain, false)
}

func errPartDefault(t *parser.AssignTarget) error {
	what := "an array element"
	if t.Indirection[0].Field != "" {
		what = "a subfield"
	}
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "cannot set %s to DEFAULT", what).At(int(t.Pos))
}

// storeExpr is an array with one element or slice replaced.
type storeExpr struct {
	info
	to   *subscriptExpr
	part expr
}

func (e *storeExpr) eval(f *frame) (value, error) {
	v, err := e.to.arg.eval(f)
	if err != nil {
		return value{}, err
	}

	in := &pgtypes.Array{Elem: pgtypes.ElemOf(e.t)}
	if !v.IsNull() {
		in = v.Array()
	}

	lower, null, err := bounds(f, e.to.index)
	upper := lower
	if err == nil && !null && e.to.slice {
		upper, null, err = bounds(f, e.to.upper)
	}
	if err != nil {
		return value{}, err
	}
	if null {
		return value{}, sqlstate.New(sqlstate.NullValueNotAllowed, "array subscript in assignment must not be null")
	}

	part, err := e.part.eval(f)
	if err != nil {
		return value{}, err
	}

	from := []value{part}
	switch {
	case !e.to.slice && len(in.Dims) > 0 && len(in.Dims) != len(lower):
		return value{}, errSubscripts
	case e.to.slice && part.IsNull():
		return pgtypes.NewArray(in), nil
	case e.to.slice:
		from = part.Array().Elems
	}

	return f.charge(storeSlice(f, in, lower, upper, from))
}

var (
	errSubscripts error = sqlstate.New(sqlstate.ArraySubscriptError, "wrong number of array subscripts")
	errArraySize  error = sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "array size exceeds the maximum allowed (%d)",
		pgtypes.MaxArraySize)
	errSourceSize error = sqlstate.New(sqlstate.ArraySubscriptError, "source array too small")
)

// storeSlice returns a copy of an array in which the elements between the bounds are replaced with those of from
// (array_set_slice). Only a one-dimensional array can grow in this way, and any gap is filled with NULLs.
func storeSlice(f *frame, in *pgtypes.Array, lower, upper []*int64, from []value) (value, error) {
	if len(in.Dims) == 0 {
		return newSlice(in.Elem, lower, upper, from)
	}
	if len(in.Dims) < len(lower) {
		return value{}, errSubscripts
	}

	out := &pgtypes.Array{Elem: in.Elem, Dims: slices.Clone(in.Dims)}
	spans := make([]span, len(in.Dims))
	total := 1
	for i, d := range in.Dims {
		first, last := int64(d.Lower), int64(d.Lower)+int64(d.Len)-1
		lo, hi := first, last
		if i < len(lower) && lower[i] != nil {
			lo = *lower[i]
		}
		if i < len(lower) && upper[i] != nil {
			hi = *upper[i]
		}

		switch {
		case lo > hi:
			return value{}, sqlstate.New(sqlstate.ArraySubscriptError, "upper bound cannot be less than lower bound")
		case len(in.Dims) == 1:
			first, last = min(first, lo), max(last, hi)
			if last-first+1 > pgtypes.MaxArraySize {
				return value{}, errArraySize
			}
			out.Dims[0] = pgtypes.Dim{Lower: int32(first), Len: int32(last - first + 1)}
		case lo < first || hi > last:
			return value{}, sqlstate.New(sqlstate.ArraySubscriptError, "array subscript out of range")
		}

		spans[i] = span{lo - first, hi - lo + 1}
		total *= int(hi - lo + 1)
	}

	if total > len(from) {
		return value{}, errSourceSize
	}

	if len(in.Dims) > 1 {
		out.Elems = slices.Clone(in.Elems)
	} else {
		size := int(out.Dims[0].Len)
		if err := f.memory.Room(int64(size * budget.ValueSize)); err != nil {
			return value{}, err
		}
		out.Elems = make([]value, size)
		copy(out.Elems[in.Dims[0].Lower-out.Dims[0].Lower:], in.Elems)
	}

	next := 0
	eachIn(out.Dims, spans, func(at int64) {
		out.Elems[at] = from[next]
		next++
	})

	return pgtypes.NewArray(out), nil
}

// newSlice returns the result of assigning a slice to an empty array.
func newSlice(elem pgtypes.OID, lower, upper []*int64, from []value) (value, error) {
	out := &pgtypes.Array{Elem: elem}
	total := int64(1)
	for i := range lower {
		if lower[i] == nil || upper[i] == nil {
			return value{}, sqlstate.New(sqlstate.ArraySubscriptError,
				"array slice subscript must provide both boundaries").
				WithDetail("When assigning to a slice of an empty array value, slice boundaries must be fully specified.")
		}

		n := *upper[i] - *lower[i] + 1
		total *= n
		if n < 0 || n > pgtypes.MaxArraySize || total > pgtypes.MaxArraySize {
			return value{}, errArraySize
		}
		if *upper[i] == math.MaxInt32 {
			return value{}, sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
				"array lower bound is too large: %d", *lower[i])
		}

		out.Dims = append(out.Dims, pgtypes.Dim{Lower: int32(*lower[i]), Len: int32(n)})
	}

	if total > int64(len(from)) {
		return value{}, errSourceSize
	}
	if total == 0 {
		out.Dims = nil
	}

	out.Elems = slices.Clone(from[:total])
	return pgtypes.NewArray(out), nil
}
