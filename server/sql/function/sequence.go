package function

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// Sequences makes the sequence calls of one statement.
type Sequences interface {
	NextVal(seq engine.OID) (int64, error)
	// IdentityValue is like NextVal, but does not check privileges.
	IdentityValue(seq engine.OID) (int64, error)
	NextValRange(seq engine.OID, n int64) (first, last int64, err error)
	CurrVal(seq engine.OID) (int64, error)
	LastVal() (int64, error)
	// State returns the position of a sequence. It does not check privileges.
	State(seq engine.OID) (sequence.State, error)
	// ScanState is like State, for a function that a statement may call for many sequences. The result can be from
	// earlier in the statement, but not from before the session has last moved a sequence or waited.
	ScanState(seq engine.OID) (sequence.State, error)
	// Saw reports a position that the statement has received in another way than from State.
	Saw(seq engine.OID, at sequence.State)
	// BeginSetval is called before the other arguments of a setval are evaluated, and EndSetval after its last attempt.
	BeginSetval(Setval)
	EndSetval()
	// SetVal implements setval. If the call is repeatable, the error can be engine.ErrRepeatSetval.
	SetVal(seq engine.OID, value int64, isCalled bool) (int64, error)
	// Advance implements seqd.advance.
	Advance(seq engine.OID, value int64) (int64, error)
	// Skip makes a sequence of any kind skip values on behalf of the named function, and returns its last_value. It
	// does not check privileges. If atCommit is set, the skip can wait for the commit, and a rollback then undoes it.
	Skip(function string, seq engine.OID, count engine.SkipCount, atCommit bool) (int64, error)
}

// Setval describes a call of setval.
type Setval struct {
	Sequence engine.OID
	// Repeatable means that one call of nextval is the only side effect of the other arguments.
	Repeatable bool
	// Constant means that the value is written in the statement.
	Constant bool
}

func init() {
	register(map[string]Func{
		"nextval_oid": func(s Session, _ *Call, a []Value) (Value, error) {
			return integerOr(s.Sequences().NextVal(engine.OID(a[0].OID())))
		},
		"currval_oid": func(s Session, _ *Call, a []Value) (Value, error) {
			return integerOr(s.Sequences().CurrVal(engine.OID(a[0].OID())))
		},
		"seqd.advance": func(s Session, _ *Call, a []Value) (Value, error) {
			return integerOr(s.Sequences().Advance(engine.OID(a[0].OID()), a[1].Int()))
		},
		"seqd.nextval_range": nextvalRange,
		"lastval":            func(s Session, _ *Call, _ []Value) (Value, error) { return integerOr(s.Sequences().LastVal()) },
		"setval_oid": func(s Session, _ *Call, a []Value) (Value, error) {
			return integerOr(s.Sequences().SetVal(engine.OID(a[0].OID()), a[1].Int(), true))
		},
		"setval3_oid": func(s Session, _ *Call, a []Value) (Value, error) {
			return integerOr(s.Sequences().SetVal(engine.OID(a[0].OID()), a[1].Int(), a[2].Bool()))
		},
		"pg_sequence_last_value": sequenceLastValue,
		"pg_sequence_parameters": sequenceParameters,
		"pg_get_sequence_data":   sequenceData,
	})
}

// IdentityValue implements nextval for identity columns. Unlike nextval, it requires no privilege on the sequence:
// permission to insert rows is sufficient.
var IdentityValue = &Implementation{Func: func(s Session, _ *Call, a []Value) (Value, error) {
	return integerOr(s.Sequences().IdentityValue(engine.OID(a[0].OID())))
}}

func nextvalRange(s Session, _ *Call, a []Value) (Value, error) {
	first, last, err := s.Sequences().NextValRange(engine.OID(a[0].OID()), a[1].Int())
	if err != nil {
		return Value{}, err
	}

	return pgtypes.NewRecord(&pgtypes.RecordValue{
		Fields: []Value{pgtypes.NewInt(first), pgtypes.NewInt(last)},
		Types:  []pgtypes.OID{pgtypes.Int8, pgtypes.Int8},
	}), nil
}

func integerOr(n int64, err error) (Value, error) {
	if err != nil {
		return Value{}, err
	}
	return pgtypes.NewInt(n), nil
}

func sequenceLastValue(s Session, _ *Call, a []Value) (Value, error) {
	if err := s.Allow(engine.OID(a[0].OID()), acl.Usage|acl.Select); err != nil {
		return Value{}, err
	}

	st, err := s.Sequences().ScanState(engine.OID(a[0].OID()))
	if err != nil || !st.IsCalled {
		return Value{}, err
	}

	return pgtypes.NewInt(st.LastValue), nil
}

// sequenceData implements pg_get_sequence_data. The fields are NULL if the relation is not a sequence, or if the
// current role lacks the SELECT privilege on it.
func sequenceData(s Session, c *Call, a []Value) (Value, error) {
	row := make([]Value, 2)
	oid := engine.OID(a[0].OID())
	if _, ok := s.Database().SequenceByOID(oid); ok && s.Allow(oid, acl.Select) == nil {
		st, err := s.Sequences().ScanState(oid)
		if err != nil {
			return Value{}, err
		}
		row[0], row[1] = pgtypes.NewInt(st.LastValue), pgtypes.NewBool(st.IsCalled)
	}

	return RecordOf(c.Fn.Out, row), nil
}

func sequenceParameters(s Session, c *Call, a []Value) (Value, error) {
	seq, ok := s.Database().SequenceByOID(engine.OID(a[0].OID()))
	if !ok {
		return Value{}, sqlstate.Errorf(sqlstate.InternalError, "cache lookup failed for sequence %d", a[0].OID())
	}
	if err := s.Allow(seq.OID, acl.Usage|acl.Select|acl.Update); err != nil {
		return Value{}, err
	}

	p := seq.Params
	typ := map[sequence.Type]pgtypes.OID{
		sequence.SmallInt: pgtypes.Int2,
		sequence.Integer:  pgtypes.Int4,
		sequence.BigInt:   pgtypes.Int8,
	}[p.Type]
	r := &pgtypes.RecordValue{Fields: []Value{
		pgtypes.NewInt(p.Start), pgtypes.NewInt(p.Min), pgtypes.NewInt(p.Max), pgtypes.NewInt(p.Increment),
		pgtypes.NewBool(p.Cycle), pgtypes.NewInt(p.Cache), pgtypes.NewInt(int64(typ)),
	}}
	for _, o := range c.Fn.Out {
		r.Types = append(r.Types, o.Type)
	}

	return pgtypes.NewRecord(r), nil
}
