package values

import (
	"math"

	"seqd/engine"
	"seqd/engine/sequence"
)

// Skip locks a sequence of any kind, and discards as many positions as count returns for its definition and position.
// It returns the resulting last_value. The caller must have checked privileges, and View.Tx must not be nil.
//
// The positions are allocated, so a rollback never brings them back unless the position is private. The call
// starts a new epoch even if the count is 0, because cached values precede the position that count has seen.
func (s *Caller) Skip(oid engine.OID, count engine.SkipCount) (int64, error) {
	e, err := s.entryFor(oid)
	if err != nil {
		return 0, err
	}
	seq, err := s.Host.Sequence(oid)
	if err != nil {
		return 0, err
	}
	seq, pos, err := s.Lock(seq, seq.Name, engine.ShareRowExclusive)
	if err != nil {
		return 0, err
	}
	n, err := count(seq, pos.State)
	if err != nil {
		return 0, err
	}
	e.discard(s.PID, engine.SkippedBySetval)
	if p := s.private(oid); p != nil {
		p.Skip(sequence.Skip(seq.Params, p.State, n))
		return p.State.LastValue, nil
	}
	// In older formats, a commit stores the position that the transaction saw when it took the lock.
	if err := s.Backend.RequireFormat(s.Interrupt, engine.ChunksFormat); err != nil {
		return 0, s.clientError(err)
	}
	last := pos.State.LastValue
	for n > 0 {
		s.Host.Yield()
		block, _, err := e.handle.NextRange(s.Interrupt, uint64(s.PID), min(n, math.MaxInt64))
		if err != nil {
			return 0, s.clientError(err)
		}
		e.handle.Unused(s.PID, block, engine.SkippedBySetval, true)
		n, last = n-block.Count(), block.Last
	}
	return last, s.View.Tx.SetOptions(seq, pos)
}
