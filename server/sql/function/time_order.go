package function

import (
	"math"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence/timeorder"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
)

func init() { register(map[string]Func{"seqd.time_of": timeOfValue, "seqd.value_at": valueAt}) }

// unixEpochMillis is 1970-01-01 in milliseconds since 2000-01-01, from which timestamps are counted.
const unixEpochMillis = pgtypes.UnixEpochDays * pgtypes.MicrosPerDay / 1000

// timeOfValue implements seqd.time_of. It returns the time that a value of a time-ordered sequence encodes.
//
// The time is not all that a value reveals. The lowest bits are not reset at each millisecond, so with the default
// layout, two values also show the number of allocations between them, modulo 1,024.
func timeOfValue(s Session, _ *Call, a []Value) (Value, error) {
	layout, err := layoutOf(s, engine.OID(a[0].OID()))
	if err != nil {
		return Value{}, err
	}

	millis := layout.Time(a[1].Int()) + unixEpochMillis
	if millis > math.MaxInt64/1000 || millis < math.MinInt64/1000 || !pgtypes.TimestampInRange(millis*1000) {
		return Value{}, sqlstate.New(sqlstate.DatetimeFieldOverflow, "timestamp out of range")
	}

	return pgtypes.NewInt(millis * 1000), nil
}

// valueAt implements seqd.value_at. It returns the smallest value that encodes the millisecond of the given time.
// For a time that no bigint encodes, it returns the nearest bigint, so that any time can be a bound of a range.
func valueAt(s Session, _ *Call, a []Value) (Value, error) {
	layout, err := layoutOf(s, engine.OID(a[0].OID()))
	if err != nil {
		return Value{}, err
	}

	micros := a[1].Int()
	switch micros {
	case pgtypes.TimestampInfinity:
		return pgtypes.NewInt(math.MaxInt64), nil
	case pgtypes.TimestampNegInfinity:
		return pgtypes.NewInt(math.MinInt64), nil
	}

	millis := micros / 1000
	if micros%1000 < 0 {
		millis--
	}

	floor, _ := layout.Floor(millis - unixEpochMillis)
	return pgtypes.NewInt(floor), nil
}

// layoutOf returns the layout of a time-ordered sequence. It requires the same privileges as currval.
func layoutOf(s Session, oid engine.OID) (timeorder.Layout, error) {
	db := s.Database()
	seq, ok := db.SequenceByOID(oid)
	if !ok {
		if _, err := s.Sequences().State(oid); err != nil { // reports whether the relation is missing or of another kind
			return timeorder.Layout{}, err
		}
		return timeorder.Layout{}, namespace.NoRelationOID(oid)
	}

	if err := s.Allow(oid, acl.Usage|acl.Select); err != nil {
		return timeorder.Layout{}, err
	}

	layout, timed := seq.TimeOrder()
	if timed {
		return layout, nil
	}

	err := sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "sequence \"%s\" is not time-ordered", seq.Name)
	if seq.Values() == engine.ShuffledValues {
		return layout, err.WithHint("The values of a shuffled sequence do not encode a time.")
	}

	return layout, err.WithHint("If the sequence was time-ordered before, set values=time together with its former \"epoch\" and \"shift\". "+
		"Otherwise, to make future values encode their time, run: %s", setStatement(db, seq, "values = time"))
}
