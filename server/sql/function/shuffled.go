package function

import (
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/engine/sequence/shuffle"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

func init() {
	register(map[string]Func{"seqd.position_of": positionOf})
	registerAnySize(map[string]Func{"seqd.advance_shuffled": advanceShuffled})
}

// positionOf implements seqd.position_of. It is available to the roles that can see the sequence's secret.
func positionOf(s Session, _ *Call, a []Value) (Value, error) {
	oid := engine.OID(a[0].OID())
	value := a[1].Int()
	seq, ok := s.Database().SequenceByOID(oid)
	if !ok {
		_, err := s.Sequences().State(oid) // This call reports why the OID is not a sequence.
		return Value{}, err
	}

	role, known := s.Catalog().Role(s.CurrentUser())
	switch {
	case !known || !seq.SecretVisibleTo(engine.Access{Catalog: s.Catalog(), Database: s.Database()}, role.OID):
		return Value{}, sqlstate.Errorf(sqlstate.InsufficientPrivilege, "must be owner of sequence %s", seq.Name)
	case seq.Values() != engine.ShuffledValues:
		return Value{}, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"sequence \"%s\" is not shuffled", seq.Name).
			WithHint("seqd.position_of requires a sequence with the option values=shuffled.")
	case !seq.Params.InBounds(value):
		return Value{}, sqlstate.Errorf(sqlstate.NumericValueOutOfRange,
			"value %d is out of bounds for sequence \"%s\" (%d..%d)",
			value, seq.Name, seq.Params.Min, seq.Params.Max).
			WithHint("Pass a value between the sequence's current MINVALUE and MAXVALUE. Other values have no position in its shuffled order.")
	}

	return pgtypes.NewInt(permutationOf(seq).Position(value)), nil
}

// permutationOf returns the permutation of a shuffled sequence.
func permutationOf(seq *engine.Sequence) *shuffle.Permutation {
	return shuffle.For(shuffle.Key{Secret: seq.Options.Secret, Min: seq.Params.Min, Max: seq.Params.Max})
}

// advanceShuffled implements seqd.advance_shuffled. Its result reveals a position, so it requires ownership.
func advanceShuffled(s Session, _ *Call, a []Value) (Value, error) {
	owned, err := ownedSequence(s, a[0])
	if err != nil {
		return Value{}, err
	}

	return integerOr(s.Sequences().Skip("seqd.advance_shuffled", owned.OID, func(
		seq *engine.Sequence, at sequence.State,
	) (uint64, error) {
		if seq.Values() != engine.ShuffledValues {
			return 0, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
				"sequence \"%s\" is not shuffled", seq.Name).
				WithHint("Pass the last ID in use to seqd.advance.")
		}
		if err := checkHasSecret(s, seq); err != nil {
			return 0, err
		}

		to, err := positionPast(s, seq, at, a[1].Array().Elems)
		if err != nil {
			return 0, err
		}

		return sequence.Skipped(seq.Params, at, to), checkValuesLeft(s, seq, at, to, a[2].Bool())
	}, false))
}

// positionPast returns the first position from at onward after which a shuffled sequence returns none of the IDs.
func positionPast(s Session, seq *engine.Sequence, at sequence.State, ids []Value) (sequence.State, error) {
	permutation := permutationOf(seq)
	above := false
	for _, id := range ids {
		if err := s.Meter().Check(1); err != nil {
			return at, err
		}

		switch {
		case id.IsNull() || id.Int() < seq.Params.Min:
		case id.Int() > seq.Params.Max:
			above = true
		default:
			if position := permutation.Position(id.Int()); position >= at.LastValue {
				at = sequence.State{LastValue: position, IsCalled: true}
			}
		}
	}

	if above { // Ranges only move up, so IDs below the range are normal.
		s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion,
			"ignoring IDs above the range of sequence \"%s\"", seq.Name).
			WithHint("If a lost change gave the sequence a new range, repeat that change, and then this call."))
	}

	return at, nil
}

// checkValuesLeft guards against IDs from another secret or generator, whose positions are scattered over the whole
// range. The two signs are a move over more than half of the remaining values, and a move into the last tenth of the
// range. Heavy use can explain either, so one sign is a warning, and both are an error unless force is set.
func checkValuesLeft(s Session, seq *engine.Sequence, from, to sequence.State, force bool) error {
	p := seq.Params
	before, after := p.ValuesLeft(from), p.ValuesLeft(to)
	far := after < before-after
	low := after < before && after < p.StepsLeft(p.Min)/10
	if !far && !low {
		return nil
	}

	e := sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
		"advancing past these IDs leaves sequence \"%s\" only %d of its remaining %d values", seq.Name, after, before).
		WithDetail("Some of the IDs may come from another secret, range or generator.")
	if far && low && !force {
		return e.WithHint("Create the sequence again with its old secret and range, or give it a new range above its MAXVALUE. To advance it anyway, pass force => true.")
	}

	s.Notice(sqlstate.Warningf(sqlstate.Warning, "%s", e.Message).WithDetail("%s", e.Detail).
		WithHint("If you need more values, give the sequence a new range above its MAXVALUE."))
	return nil
}
