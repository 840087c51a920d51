package function

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

func jsonAgg(jsonb bool) Aggregate {
	return func(s Session, c *Call, share *budget.Share) Accumulator {
		return &jsonAcc{s: s, w: writerOf(s), typ: c.Args[0], jsonb: jsonb, share: share}
	}
}

func jsonObjectAgg(jsonb bool) Aggregate {
	return func(s Session, c *Call, share *budget.Share) Accumulator {
		return &jsonObjectAcc{s: s, w: writerOf(s), call: c, jsonb: jsonb, share: share}
	}
}

// jsonAcc implements json_agg.
type jsonAcc struct {
	kept
	s     Session
	w     *jsonWriter
	typ   pgtypes.OID
	jsonb bool
}

func (j *jsonAcc) Add(args []Value) error {
	mark := j.w.m.Mark()
	if j.w.dst == nil {
		j.w.write("[")
	} else {
		j.w.write(", ")
		if v := args[0]; v.Array() != nil || v.Record() != nil {
			j.w.write("\n ")
		}
	}

	j.w.value(j.typ, args[0], false)
	j.w.m.Release(mark)
	return j.grown(cap(j.w.dst))
}

func (j *jsonAcc) Result() (Value, error) {
	if j.w.dst == nil {
		return Value{}, nil
	}
	return madeBy(j.s, j.w.dst, "]", j.jsonb)
}

// jsonObjectAcc implements json_object_agg.
type jsonObjectAcc struct {
	kept
	s     Session
	w     *jsonWriter
	call  *Call
	jsonb bool
}

func (j *jsonObjectAcc) Add(args []Value) error {
	mark := j.w.m.Mark()
	if args[0].IsNull() {
		return sqlstate.New(sqlstate.InvalidParameterValue, "field name must not be null")
	}

	if j.w.dst == nil {
		j.w.write("{ ")
	} else {
		j.w.write(", ")
	}

	if err := j.w.key(j.call.Args[0], args[0]); err != nil {
		return err
	}

	j.w.write(" : ")
	j.w.value(j.call.Args[1], args[1], false)
	j.w.m.Release(mark)
	return j.grown(cap(j.w.dst))
}

func (j *jsonObjectAcc) Result() (Value, error) {
	if j.w.dst == nil {
		return Value{}, nil
	}
	return madeBy(j.s, j.w.dst, " }", j.jsonb)
}

// madeBy completes a copy of a document, and charges the result. In a window, more rows may be added afterward.
func madeBy(s Session, written []byte, end string, jsonb bool) (Value, error) {
	m := s.Meter()
	mark := m.Mark()
	w := jsonWriter{m: m, dst: meter.Concat(m, written, []byte(end))}
	v, err := w.result(jsonb)
	m.Release(mark)

	if err == nil {
		err = s.Made(v)
	}
	if err != nil {
		return Value{}, err
	}

	return v, nil
}
