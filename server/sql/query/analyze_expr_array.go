package query

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// array analyzes ARRAY[…]. want is the target type of a directly enclosing cast, or 0.
func (s *scope) array(n *parser.ArrayExpr, want pgtypes.OID, mod int32) (expr, error) {
	out := &arrayExpr{info: typed(0, n.Pos)}
	var args []expr
	for _, x := range n.Elements {
		var e expr
		var err error
		if inner, ok := x.(*parser.ArrayExpr); ok {
			e, err = s.array(inner, want, mod)
			out.nested = true
		} else if e, err = s.expr(x); err == nil && pgtypes.ElemOf(e.typ()) != 0 {
			out.nested = true
		}

		if err != nil {
			return nil, err
		}

		args = append(args, e)
	}

	elemType := pgtypes.OID(0)
	switch {
	case want != 0:
		out.t, out.elem = want, pgtypes.ElemOf(want)
		elemType = out.elem
		if out.nested {
			elemType = want
		}

		for i := range args {
			r, err := s.a.coerceTo(args[i], elemType, mod, coerceExplicit, 0)
			if err != nil {
				return nil, err
			}
			if r == nil {
				return nil, sqlstate.Errorf(sqlstate.CannotCoerce, "cannot cast type %s to %s",
					pgtypes.Format(args[i].typ()), pgtypes.Format(elemType)).At(int(args[i].pos()))
			}

			args[i] = r
			out.mod = mod
		}

	case len(args) == 0:
		return nil, sqlstate.New(sqlstate.IndeterminateDatatype, "cannot determine type of empty array").
			WithHint("Explicitly cast to the desired type, for example ARRAY[]::integer[].").At(int(n.Pos))

	default:
		t, _, err := s.a.allToCommon(args, "ARRAY")
		if err != nil {
			return nil, err
		}

		if out.nested {
			out.t, out.elem = t, pgtypes.ElemOf(t)
		} else {
			out.t = pgtypes.ArrayOf(t)
			out.elem = t
		}

		if out.t == 0 || out.elem == 0 {
			return nil, sqlstate.Errorf(sqlstate.UndefinedObject, "could not find array type for data type %s",
				pgtypes.Format(t)).At(int(n.Pos))
		}
	}

	out.args = args
	return out, nil
}

// indirection analyzes x[1], x[1:2] and (x).field.
func (s *scope) indirection(n *parser.Indirection) (expr, error) {
	e, err := s.expr(n.Arg)
	if err != nil {
		return nil, err
	}

	for i := 0; i < len(n.Path); {
		step := n.Path[i]
		if step.Star {
			return nil, sqlstate.New(sqlstate.SyntaxError, `row expansion via "*" is not supported here`).At(int(n.Pos))
		}

		if step.Field != "" {
			if e, err = s.field(e, step.Field, n); err != nil {
				return nil, err
			}
			i++
			continue
		}

		j := i
		for j < len(n.Path) && n.Path[j].Field == "" && !n.Path[j].Star {
			j++
		}

		if e.typ() == pgtypes.JSONB {
			e, err = s.jsonbSubscripts(e, n.Path[i:j])
		} else {
			e, err = s.subscripts(e, n.Path[i:j])
		}

		if err != nil {
			return nil, err
		}

		i = j
	}

	return e, nil
}

// jsonbSubscripts analyzes value['key'][0] as the equivalent value #> '{key,0}' (jsonb_subscript_transform).
func (s *scope) jsonbSubscripts(e expr, steps []parser.IndirectionStep) (expr, error) {
	path := &arrayExpr{info: typed(pgtypes.TextArray, e.pos()), elem: pgtypes.Text}
	for _, st := range steps {
		if st.Slice {
			at := e.pos()
			if st.Upper != nil {
				at = st.Upper.Location()
			}
			return nil, sqlstate.New(sqlstate.DatatypeMismatch, "jsonb subscript does not support slices").At(int(at))
		}

		key, err := s.expr(st.Index)
		if err != nil {
			return nil, err
		}

		how := coerceImplicit
		if key.typ() == pgtypes.Int4 || key.typ() == pgtypes.Int2 {
			how = coerceExplicit
		}

		text, err := s.a.coerceTo(key, pgtypes.Text, -1, how, 0)
		if err != nil {
			return nil, err
		}
		if text == nil {
			return nil, sqlstate.Errorf(sqlstate.DatatypeMismatch, "subscript type %s is not supported",
				pgtypes.Format(key.typ())).
				WithHint("jsonb subscript must be coercible to either integer or text.").At(int(key.pos()))
		}

		path.args = append(path.args, text)
	}

	return s.operator([]string{"#>"}, e, path, e.pos())
}

func (s *scope) subscripts(e expr, steps []parser.IndirectionStep) (*subscriptExpr, error) {
	t, ok := pgtypes.TypeByOID(e.typ())
	if ok && pgtypes.IsOpaque(t.OID) && (t.Elem != 0 || t.OID == pgtypes.Hstore) {
		return nil, pgtypes.OpaqueError("subscripting", t.OID).At(int(e.pos()))
	}
	if !ok || t.Elem == 0 || ((t.Len != -1 || t.Category != 'A') && e.typ() != pgtypes.Name) {
		return nil, sqlstate.Errorf(sqlstate.DatatypeMismatch,
			"cannot subscript type %s because it does not support subscripting",
			pgtypes.Format(e.typ())).At(int(e.pos()))
	}

	out := &subscriptExpr{t: t.Elem, mod: e.typmod(), at: e.pos(), arg: e}
	for _, st := range steps {
		out.slice = out.slice || st.Slice
	}

	if out.slice {
		out.t = e.typ()
	}

	bound := func(x parser.Expr) (expr, error) {
		if x == nil {
			return nil, nil
		}

		b, err := s.expr(x)
		if err != nil {
			return nil, err
		}

		r, err := s.a.coerceTo(b, pgtypes.Int4, -1, coerceAssignment, 0)
		if err == nil && r == nil {
			err = sqlstate.New(sqlstate.DatatypeMismatch, "array subscript must have type integer").At(int(b.pos()))
		}

		return r, err
	}

	for _, st := range steps {
		lower, upper := st.Index, st.Upper
		if out.slice && !st.Slice { // If any subscript is a slice, [n] means [1:n].
			lower = &parser.Const{Kind: parser.ConstInt, Text: "1"}
			upper = st.Index
		}

		lo, err := bound(lower)
		if err != nil {
			return nil, err
		}

		hi, err := bound(upper)
		if err != nil {
			return nil, err
		}

		out.index = append(out.index, lo)
		out.upper = append(out.upper, hi)
	}

	if n := len(steps); n > pgtypes.MaxDims {
		return nil, sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"number of array dimensions (%d) exceeds the maximum allowed (%d)", n, pgtypes.MaxDims)
	}

	return out, nil
}
