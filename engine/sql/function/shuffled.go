package function

import (
	"seqd/engine"
	"seqd/engine/sequence/shuffle"
	"seqd/engine/sql/pgtypes"
	"seqd/protocol/sqlstate"
)

func init() { register(map[string]Func{"seqd.position_of": positionOf}) }

// positionOf implements seqd.position_of. It is available to the roles that can see the sequence's secret.
func positionOf(s Session, _ *Call, a []Value) (Value, error) {
	oid, value := engine.OID(a[0].OID()), a[1].Int()
	seq, ok := s.Database().SequenceByOID(oid)
	if !ok {
		_, err := s.SequenceState(oid) // This call reports why the OID is not a sequence.
		return Value{}, err
	}
	role, known := s.Catalog().Role(s.CurrentUser())
	switch {
	case !known || !seq.SecretVisibleTo(engine.Access{Catalog: s.Catalog(), Database: s.Database()}, role.OID):
		return Value{}, sqlstate.Errorf(sqlstate.InsufficientPrivilege, "must be owner of sequence %s", seq.Name)
	case seq.Values() != engine.ShuffledValues:
		return Value{}, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "sequence \"%s\" is not shuffled", seq.Name).
			WithHint("seqd.position_of requires a sequence with the option values=shuffled.")
	case !seq.Params.InBounds(value):
		return Value{}, sqlstate.Errorf(sqlstate.NumericValueOutOfRange, "value %d is out of bounds for sequence \"%s\" (%d..%d)",
			value, seq.Name, seq.Params.Min, seq.Params.Max).
			WithHint("Pass a value between the sequence's current MINVALUE and MAXVALUE. Other values have no position in its shuffled order.")
	}
	return pgtypes.NewInt(shuffledPosition(seq, value)), nil
}

// shuffledPosition returns the position of a value that is within the bounds of a shuffled sequence.
func shuffledPosition(seq *engine.Sequence, value int64) int64 {
	return shuffle.For(shuffle.Key{Secret: seq.Options.Secret, Min: seq.Params.Min, Max: seq.Params.Max}).Position(value)
}
