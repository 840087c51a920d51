package allocator

import (
	"context"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive/attachment"
)

// With an archive, a reserved value is "uncovered" as long as a cluster that is restored from the archive could return
// it again. An uncovered value must not be allocated. Most values are covered at once, because a restore skips a number
// of values, called the margin, after the archived position.
//
// Invariant: the uncovered values are the last ones that are reserved. While a sequence has uncovered values, it
// reserves no further values.

// Archive is implemented by archive.Archiver. Only AwaitWrite may block.
type Archive interface {
	// Cover describes which values of a sequence are covered. It returns false unless the cluster is attached to an
	// archive.
	Cover(engine.SequenceID) (attachment.Cover, bool)
	// Overdue returns an error if requests should no longer wait for the archive.
	Overdue() *sqlstate.Error
	// AwaitWrite waits until a further write to the archive has succeeded, or the archive is overdue.
	AwaitWrite(context.Context) error
}

type noArchive struct{}

func (noArchive) Cover(engine.SequenceID) (attachment.Cover, bool) { return attachment.Cover{}, false }
func (noArchive) Overdue() *sqlstate.Error                         { return nil }
func (noArchive) AwaitWrite(context.Context) error                 { return nil }

// margin is the part of a Sequence that exists only with an archive.
type margin struct {
	blocks []sequence.Block
	reach  boundary // No restore continues before this boundary. Only checkIssued reads it.
}

// hasUncovered reports whether any reserved values are waiting for the archive. s.mu must be held.
func (s *Sequence) hasUncovered() bool { return s.margin != nil && len(s.margin.blocks) > 0 }

// accept adds a newly reserved block to the usable or to the uncovered values. s.mu must be held.
func (s *Sequence) accept(b sequence.Block) {
	s.alignTo(b)

	if s.margin == nil {
		if _, attached := s.a.archive.Cover(s.id); !attached {
			s.install(b)
			return
		}
		s.margin = &margin{reach: startOf(b)}
	}

	s.margin.blocks = append(s.margin.blocks, b)
	s.installCovered()
}

// installCovered makes those uncovered values usable that the archive covers. If the cluster is no longer attached to
// an archive, it makes all of them usable and clears s.margin. s.mu must be held, and s.margin must be set.
func (s *Sequence) installCovered() {
	s.a.uncovered.Store(s, nil) // This precedes the check, so that a concurrent call of Archived finds the sequence.

	m := s.margin
	cover, attached := s.a.archive.Cover(s.id)
	switch {
	case !attached:
		s.installAllBut(0)
		s.margin = nil
	case cover.Epoch == s.epoch.Load() && cover.Excess != attachment.Unbounded:
		s.installAllBut(cover.Excess)
		if reach := boundaryOf(cover.Reach); s.ledger.precedes(m.reach, reach) {
			m.reach = reach
		}
	}

	if !s.hasUncovered() {
		s.a.uncovered.Delete(s)
	}
}

// installAllBut makes the uncovered values usable, except for the given number at their end.
func (s *Sequence) installAllBut(excess uint64) {
	m := s.margin
	var total uint64
	for _, b := range m.blocks {
		total = sequence.AddSaturated(total, b.Count())
	}
	if total <= excess {
		return
	}

	for n := total - excess; n > 0; {
		first := m.blocks[0]
		head, rest, more := first.Cut(min(n, first.Count()))
		s.install(head)
		n -= head.Count()

		if more {
			m.blocks[0] = rest
		} else {
			m.blocks = m.blocks[1:]
		}
	}
}

// awaitArchiveFor delays a range that exceeds the rest of the margin until the archive has shown that it works.
// Otherwise the range would be reserved and then refused, and a crash before its release would leave the sequence
// without any margin. A range is not delayed if the sequence is time-ordered, or if the range or the rest of the margin
// has at most sequence.LogVals values.
func (s *Sequence) awaitArchiveFor(ctx context.Context, n uint64) error {
	if n <= sequence.LogVals {
		return nil
	}

	s.mu.Lock()
	cover, attached := s.a.archive.Cover(s.id)
	hasMargin := attached && cover.Left > sequence.LogVals
	exceedsMargin := hasMargin && n > sequence.AddSaturated(cover.Left, s.left)
	mustWait := exceedsMargin && (s.def == nil || s.def.Values() != engine.TimeValues)
	s.mu.Unlock()

	if !mustWait {
		return nil
	}

	return s.a.archive.AwaitWrite(ctx)
}

// cacheLimit returns the most values that a node may cache. During an outage of the archive, one node's cache must not
// take the whole margin from the others. s.mu must be held.
func (s *Sequence) cacheLimit() uint64 {
	if s.a.archive.Overdue() != nil {
		if cover, attached := s.a.archive.Cover(s.id); attached {
			return min(s.a.prelog, max(1, cover.Margin/aheadDivisor))
		}
	}
	return s.a.prelog
}

// Archived must be called whenever the results of Config.Archive may have changed. It serves or fails the requests that
// wait for uncovered values.
func (a *Allocator) Archived() {
	for key := range a.uncovered.Range {
		s := key.(*Sequence)
		s.mu.Lock()
		if s.hasUncovered() && !s.dropped && s.loadedInCurrentTerm() {
			s.installCovered()
			s.serveQueue()
		} else {
			a.uncovered.Delete(s)
		}
		s.mu.Unlock()
	}
}
