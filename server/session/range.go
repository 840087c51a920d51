package session

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// nextvalRange atomically allocates n consecutive values, and returns the first and the last. It allocates fewer
// than n if the sequence reaches its limit. Values that the session has cached because of CACHE are neither used
// nor discarded.
func (s *state) nextvalRange(oid engine.OID, n int64) (first, last int64, err error) {
	if n < 1 {
		return 0, 0, sqlstate.Errorf(sqlstate.InvalidParameterValue, "range size must be at least 1, not %d", n)
	}
	m, err := s.entryFor(oid)
	if err != nil {
		return 0, 0, err
	}
	if err := s.checkSequencePrivilege(m, acl.Usage|acl.Update); err != nil {
		return 0, 0, err
	}
	p, own := s.privatePosition(oid)
	if !engine.IsTemporary(oid) {
		if err := s.checkWritable("nextval_range()"); err != nil {
			return 0, 0, err
		}
	}
	seq, err := s.sequenceByOID(oid)
	if err == nil {
		err = rejectShuffledRange(seq)
	}
	if err != nil {
		return 0, 0, err
	}
	var block sequence.Block
	if own {
		block, err = s.allocatePrivate(seq, p, n)
	} else if block, err = s.rangeShared(m, n); err != nil {
		next, err := s.recreatedSequence(m, s.clientError(err))
		if err != nil {
			return 0, 0, err
		}
		return s.nextvalRange(next, n)
	}
	if err != nil {
		return 0, 0, err
	}
	if own && m.audited {
		p.Took(block)
	}
	m.last, m.defined, s.lastUsed = block.Last, true, m
	s.counters.values += block.Count()
	return block.First, block.Last, nil
}

func (s *state) rangeShared(m *sequenceEntry, n int64) (sequence.Block, error) {
	if err := s.requireCurrent(); err != nil {
		return sequence.Block{}, err
	}
	if err := s.applyPendingOptions(m); err != nil {
		return sequence.Block{}, err
	}
	rate := s.cachedSettings().valuesPerSecond
	if rate != 0 {
		if err := s.chargeQuota(uint64(n), rate); err != nil {
			return sequence.Block{}, err
		}
	}
	defer s.limitLockWait()()
	defer s.noteLeaderWait(m.oid)()
	s.yieldCPU()
	block, epoch, err := m.handle.NextRange(s.interrupt, uint64(s.pid), uint64(n))
	if rate != 0 {
		s.session.adjustQuota(uint64(n), allocatedCount(block, err))
	}
	if err != nil {
		return block, err
	}
	// The sequence may have become shuffled since the caller checked its definition.
	seq, err := s.definitionIn(m, epoch)
	if err != nil {
		return block, err
	}
	if seq == nil || seq.Values() == engine.ShuffledValues {
		m.handle.Unused(s.pid, block, engine.SkippedBySetval, true)
		if seq == nil {
			return s.rangeShared(m, n)
		}
		return block, rejectShuffledRange(seq)
	}
	if m.audited {
		m.handle.Took(s.pid, block)
	}
	return block, nil
}
