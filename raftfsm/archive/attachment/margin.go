package attachment

import (
	"math"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
)

// A restore can start from any index at or after the archived one, and advances each sequence by Steps. A later
// position never gives an earlier result. The leader may therefore return the values that Steps reaches from the
// earliest position which the sequence has had since the archived index.

// Window is how long time-ordered sequences follow the clock, and worker leases are renewed, without the archive.
const Window = 5 * time.Minute

// Steps returns how many values a restore skips from the given position, if the last archived heartbeat has the given
// time. The margin is limited to a small part of the remaining values, so that a restore does not exhaust a sequence.
func Steps(seq *engine.Sequence, at sequence.State, margin uint64, millis int64) uint64 {
	p := seq.Params
	if p.Cycle {
		cycle := max(p.StepsLeft(p.Min), p.StepsLeft(p.Max))
		return min(margin, cycle/engine.ReserveDivisor)
	}

	// A time-ordered sequence first skips to the end of the window.
	var gap uint64
	layout, timed := seq.TimeOrder()
	if timed && margin > 0 && millis != 0 {
		limit, _ := layout.Floor(millis + Window.Milliseconds())
		gap = sequence.Skipped(p, at, sequence.State{LastValue: limit})
	}

	afterGap := sequence.Skip(p, at, gap)
	left := p.StepsLeft(afterGap.LastValue)
	return gap + min(margin, left/engine.ReserveDivisor)
}

// Clock bounds the time that a restore can find. The latest time is no such bound, because a clock can be set back.
type Clock struct {
	Earliest int64 // The earliest time since an archived heartbeat; 0 if there is none yet.
	// Next is the earliest time since the heartbeat at NextIndex. It replaces Earliest once that heartbeat is archived.
	Next      int64
	NextIndex uint64
}

// tick records the time of the heartbeat at the given index. If the heartbeat at NextIndex is archived, Next first
// replaces Earliest, and the new heartbeat becomes the next one to wait for.
func (c *Clock) tick(index, archived uint64, millis int64) {
	if c.NextIndex <= archived {
		*c = Clock{Earliest: c.Next, Next: millis, NextIndex: index}
	}

	c.Earliest = min(c.Earliest, millis)
	c.Next = min(c.Next, millis)
}

// Debt summarizes reservations of one sequence that may not be archived. The zero value has none.
type Debt struct {
	Index uint64 // Index of the last reservation.
	First int64  // The earliest value in any of them.
	Count uint64 // Their total number of values.
}

// plus returns the sum of two debts. Its First is the earlier value in the direction of the increment, and its Count
// saturates.
func (d Debt) plus(later Debt, increment int64) Debt {
	if later.Index == 0 {
		return d
	}

	ascending := increment > 0
	startsEarlier := (d.First < later.First) == ascending
	if d.Index != 0 && startsEarlier {
		later.First = d.First
	}

	later.Count = sequence.AddSaturated(later.Count, d.Count)
	return later
}

// Debts holds all unarchived reservations of a sequence in constant space. Only Newer grows, so Older is eventually
// archived even if the sequence reserves values all the time.
type Debts struct{ Older, Newer Debt }

// after returns the debts that remain once the given index is archived.
func (d Debts) after(archived uint64) Debts {
	switch {
	case d.Older.Index > archived:
		return d
	case d.Newer.Index > archived:
		return Debts{Older: d.Newer}
	}

	return Debts{}
}

// owe adds a reservation to the debts of its sequence, and drops the debts that are archived. It also drops those of
// earlier epochs, because no value is used until its epoch is archived.
func (s *State) owe(index uint64, e *engine.Effect) {
	id := e.ID
	b := e.Block
	d := s.Debts[id].after(max(s.Archived, e.Epoch))
	debt := Debt{Index: index, First: b.First, Count: b.Count()}
	if d.Older.Index == 0 {
		d.Older = debt
	} else {
		d.Newer = d.Newer.plus(debt, b.Increment)
	}

	if s.Debts == nil {
		s.Debts = map[engine.SequenceID]Debts{}
	}
	s.Debts[id] = d
}

// Cover says which values of a sequence a restore would not return again.
type Cover struct {
	Epoch uint64
	// Excess is the number of values at the end of the reservations that must wait for the archive, or Unbounded.
	Excess uint64
	// Reach is the earliest position at which a restore can continue. It is not set if Excess is Unbounded.
	Reach sequence.State
	// Left is the number of values that can still be reserved, out of Margin.
	Left, Margin uint64
}

// Unbounded is the excess of a sequence that a restore may find with another definition or epoch, or not at all.
const Unbounded = math.MaxUint64

// Cover returns the cover of a sequence at its replicated position, if the log is archived up to the given index. The
// parameter "defined" is an index from which the sequence has had its definition, or 0 if that is archived
// (engine.Redefinitions.Defined).
func (s *State) Cover(id engine.SequenceID, seq *engine.Sequence, pos engine.Position, defined, archived uint64) Cover {
	p := seq.Params
	debts := s.Debts[id].after(archived)
	debt := debts.Older.plus(debts.Newer, p.Increment)
	c := Cover{Epoch: pos.Epoch, Reach: pos.State, Margin: Steps(seq, pos.State, s.Margin, 0)}

	// A restore can find the sequence as it is only if the attachment, the definition and the epoch are all archived.
	if max(s.Since, defined, pos.Epoch) > archived {
		if debt.Index != 0 {
			c.Excess = Unbounded
			c.Reach = sequence.State{}
		}
		return c
	}

	if debt.Index != 0 {
		c.Reach = sequence.State{LastValue: debt.First}
	}

	steps := Steps(seq, c.Reach, s.Margin, s.Clock.Earliest)
	if p.Cycle { // Positions have no order.
		covered := min(debt.Count, steps)
		c.Excess = debt.Count - covered
		c.Left = steps - covered
		return c
	}

	c.Reach = sequence.Skip(p, c.Reach, steps)
	c.Excess = sequence.Skipped(p, c.Reach, pos.State)
	c.Left = min(c.Margin, sequence.Skipped(p, pos.State, c.Reach))
	return c
}
