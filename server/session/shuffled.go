package session

import (
	"math"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/engine/sequence/shuffle"
	"seqd/engine/sql/parser"
	"seqd/protocol/sqlstate"
)

// The backend and the session cache hold only the positions of a shuffled sequence. The method state.take converts
// them to values, and every nextval path obtains its values from that method.
//
// The permutation must be the one that was in effect when the positions were allocated. The catalog that the
// statement has read cannot tell, because a label can be committed while the request is on its way to the leader or
// is waiting for a lock. However, each block comes with its epoch, and every change of the permutation starts a new
// epoch. The session therefore looks up the permutation whenever a block has a different epoch than the previous one.

// noEpoch is the value of sequenceEntry.mappedEpoch before the permutation has been looked up.
const noEpoch = math.MaxUint64

// permutationOf returns the permutation of a sequence, or nil if the sequence is not shuffled.
func permutationOf(seq *engine.Sequence) *shuffle.Permutation {
	if seq.Values() != engine.ShuffledValues {
		return nil
	}
	return shuffle.For(shuffleKeyOf(seq))
}

// shuffleKeyOf returns the key of a sequence's permutation, which is zero if the sequence is not shuffled.
func shuffleKeyOf(seq *engine.Sequence) shuffle.Key {
	if seq.Values() != engine.ShuffledValues {
		return shuffle.Key{}
	}
	return shuffle.Key{Secret: seq.Options.Secret, Min: seq.Params.Min, Max: seq.Params.Max}
}

// committedSequence returns the definition in this node's newest catalog, without the transaction's changes.
func (s *state) committedSequence(oid engine.OID) (*engine.Sequence, bool) {
	db, ok := s.backend.Catalog().DatabaseByOID(s.database)
	if !ok {
		return nil, false
	}
	return db.SequenceByOID(oid)
}

// definitionIn returns a definition of the sequence that has the permutation of the given epoch, from which the
// session has received a block. It returns nil if that permutation can no longer be determined, because the sequence
// has since been changed or dropped. The caller must then discard the block and allocate another.
func (s *state) definitionIn(m *sequenceEntry, epoch uint64) (*engine.Sequence, error) {
	id := engine.SequenceID{Database: s.database, Sequence: m.oid}
	if m.handle.Epoch() != epoch { // This node may not have applied the log entry that started the epoch.
		if err := s.backend.CatchUp(s.interrupt); err != nil {
			return nil, s.clientError(err)
		}
		if at, _ := s.backend.Replicated(id); at.Epoch < epoch {
			return nil, nil
		}
	}
	if err := s.checkCommittedSecret(m); err != nil {
		return nil, err
	}
	// The catalog is now at least as new as the epoch. A shuffled sequence never becomes plain again, so a sequence
	// that is not shuffled now was not shuffled in that epoch either.
	seq, ok := s.committedSequence(m.oid)
	if !ok {
		return nil, nil
	}
	if seq.Values() == engine.ShuffledValues {
		if at, _ := s.backend.Replicated(id); at.Epoch != epoch {
			return nil, nil // The definition may belong to a later epoch.
		}
	}
	return seq, nil
}

// takeShuffled removes one position from the session cache and returns its value. The caller is about to request n
// values in all.
func (s *state) takeShuffled(m *sequenceEntry, n uint64) sequence.Block {
	if s.shuffler == nil {
		s.shuffler = new(shuffle.Cursor)
	}
	upcoming := min(n, m.cache.Count())
	m.last = s.shuffler.Value(m.permutation, m.take(1).First, upcoming)
	s.counters.values++
	return sequence.Block{First: m.last, Last: m.last, Increment: 1}
}

// rejectShuffledRange returns the error of seqd.nextval_range if a sequence is shuffled.
func rejectShuffledRange(seq *engine.Sequence) error {
	if seq.Values() != engine.ShuffledValues {
		return nil
	}
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "cannot allocate a range from shuffled sequence \"%s\"", seq.Name).
		WithDetail("The values of a shuffled sequence are not consecutive.").
		WithHint("To allocate many values in one call, use SELECT nextval(...) FROM generate_series(1, n).")
}

// restorePosition implements setval for a shuffled sequence, which is allowed only while a dump is being loaded. It
// also handles a position for which isForeignPosition is true.
//
// The state machine rejects the SetVal command for a shuffled sequence, because the label may have been committed
// after the caller checked the catalog. The position is therefore set as ALTER SEQUENCE … RESTART sets it, as part
// of the transaction. currval does not change, because the argument is not a value.
func (s *state) restorePosition(seq *engine.Sequence, to sequence.State) error {
	if !s.restoringDump() {
		return engine.ErrSetShuffled("setval", seq)
	}
	if err := s.requireCurrent(); err != nil {
		return err
	}
	seq, pos, err := s.lockSequence(parser.RangeVar{Name: seq.Name}, seq, engine.ShareRowExclusive)
	if err != nil {
		return err
	}
	if s.isForeignPosition(seq, to) {
		to, err = s.suspendAt(seq, pos.State, engine.DefinitionDiffers)
	} else if invalid := engine.CheckSetVal(seq, to.LastValue); invalid != nil {
		return invalid
	} else {
		to, err = s.suspendWithoutSecret(seq, pos.State, to)
	}
	if err != nil {
		return err
	}
	for _, marker := range []*engine.Comment{engine.LabelSkippedMarker(seq.OID), engine.SecretUntriedMarker(seq.OID, to)} {
		if err := s.changes().Drop(marker.Key()); err != nil {
			return err
		}
	}
	s.discardCached(seq.OID)
	return s.changes().AlterSequence(seq, engine.Definition{Params: seq.Params, State: to, Restarted: true}, pos)
}
