package allocator

import (
	"context"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// A reservation that is not needed is given back: a log entry sets the replicated position to the
// end of the values that may still be handed out from memory. The allocator first removes the
// values from memory. Whoever wants one after that needs a new reservation, which comes behind the
// entry in the log. Only the flusher gives back.

// given remembers the values that a sequence has given back until the log's answer is known.
type given struct {
	seq   *Sequence
	term  uint64
	epoch uint64
	cut   []sequence.Block
}

// giveBack removes all but the next keep reserved values from memory. It returns the item that
// tells the log, and what takeBack needs. s.mu is held.
func (s *Sequence) giveBack(keep uint64) (engine.ReleaseItem, given) {
	g := given{seq: s, term: s.term, epoch: s.epoch.Load()}
	item := s.releaseItem()
	var kept []sequence.Block
	s.left = 0
	for _, b := range s.ranges {
		if keep == 0 {
			g.cut = append(g.cut, b)
			continue
		}
		n := min(keep, b.Count())
		head, rest, more := b.Cut(n)
		if more {
			g.cut = append(g.cut, rest)
		}
		kept, keep, s.left = append(kept, head), keep-n, s.left+n
		item.State = sequence.State{LastValue: head.Last, IsCalled: true}
	}
	s.ranges = kept
	return item, g
}

// takeBack undoes giveBack, because the log has not executed the entry and will not.
func (g *given) takeBack() {
	s := g.seq
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dropped != nil || s.term != g.term || s.epoch.Load() != g.epoch {
		return // what was reserved is void in any case
	}
	for _, b := range g.cut {
		s.install(b)
	}
	s.pump()
}

// settle finishes a giving back whose entry has an outcome. If the entry failed for certain, the
// sequences get their values back. If the outcome is unknown, doubt is noted.
func (a *Allocator) settle(list []given, failed, unknown bool) {
	a.doubt = a.doubt || unknown
	if !failed || unknown {
		return
	}
	for i := range list {
		list[i].takeBack()
	}
}

// released notes a replicated position that was set without a new epoch: this node, or an earlier
// leader, has given values back.
func (s *Sequence) released(index uint64, e *engine.Effect) {
	if s.term != 0 && s.term == s.a.lastTerm.Load() {
		s.replicated, s.serial = e.State, index
	}
}

// meet makes the sequence go on at the first value of b, which is reserved. The sequence is
// elsewhere only if the outcome of a giving back was unknown. Then the values between are lost.
func (s *Sequence) meet(b sequence.Block) {
	if next, _, err := sequence.Reserve(s.def.Params, s.state, 1); err != nil || next.First != b.First {
		s.state = sequence.State{LastValue: b.First}
	}
}

const (
	// A sequence gives back what it had reserved under load when nobody has drawn from it for
	// quietAfter. The flusher looks every quietLook. Until the log has the entry at most a second
	// has passed. A crash after that skips only what it would skip in PostgreSQL.
	quietAfter = 600 * time.Millisecond
	quietLook  = quietAfter / 6
	// quietMost is how many sequences one entry is about.
	quietMost = 10_000
)

// quiet watches the sequences that have more reserved than they need when nobody draws. It
// remembers each one's position, and since when it has been there. Only the flusher uses it.
type quiet struct {
	seen map[*Sequence]sighting
	tick <-chan time.Time
}

type sighting struct {
	state sequence.State
	since time.Duration
}

// watch adds a sequence to those that are watched.
func (q *quiet) watch(s *Sequence) {
	if _, known := q.seen[s]; known {
		return
	}
	if q.seen == nil {
		q.seen = map[*Sequence]sighting{}
	}
	q.seen[s] = sighting{since: -1}
}

// look returns a channel that delivers when it is time to look again; it never does if no sequence
// is watched.
func (q *quiet) look() <-chan time.Time {
	if len(q.seen) > 0 && q.tick == nil {
		q.tick = time.After(quietLook)
	}
	return q.tick
}

// giveBackQuiet gives back what quiet sequences have reserved, with one entry for all of them. It
// stops watching them until they reserve more again.
func (a *Allocator) giveBackQuiet() {
	a.quiet.tick = nil
	if a.stalled.Load() != nil {
		return
	}
	now, c := a.now(), &engine.Release{}
	var list []given
	for s, last := range a.quiet.seen {
		if len(list) == quietMost {
			break
		}
		s.mu.Lock()
		switch {
		case s.dropped != nil || s.term != a.term.Load():
			delete(a.quiet.seen, s)
		case last.since < 0 || s.state != last.state:
			a.quiet.seen[s] = sighting{s.state, now}
		case now-last.since < quietAfter || s.inflight || s.setvals > 0 || s.locker != 0 || len(s.queue) > 0:
		default:
			delete(a.quiet.seen, s)
			if keep := min(uint64(max(0, s.state.LogCount)), a.logVals); s.left > keep {
				item, g := s.giveBack(keep)
				c.Items, list = append(c.Items, item), append(list, g)
				s.pace, s.low = NewPace(), 0
			}
		}
		s.mu.Unlock()
	}
	if len(list) == 0 {
		return
	}
	_, err := a.propose(context.Background(), c)
	a.settle(list, err != nil, isUnknown(err))
}

func isUnknown(err error) bool { return sqlstate.OutcomeOf(err) == sqlstate.Unknown }
