// Package skip decides how far a restore or a recovery advances each sequence, and reports what the operator must
// check.
//
// The old cluster may have allocated more values after the restored data was written. Their number is unknown, so
// it is estimated from each sequence's rate and the age of the data. An estimate that is too low causes duplicates,
// but one that is too high only causes a gap. The estimates therefore err on the high side. However, the skip is
// capped so that an estimate alone never exhausts a sequence.
package skip

import (
	"math"
	"time"

	"seqd/engine"
	"seqd/engine/invariant"
	"seqd/engine/sequence"
)

const (
	// minSkip is the default lower bound on the number of values to skip. It applies only if the sequence has
	// enough values left.
	minSkip = 4096
	// margin is a safety factor, in case a sequence was used faster than its recorded rate.
	margin = 2
	// maxLostReservations is a safety margin for recovery. Recovery assumes that the surviving node's Raft log may lack
	// up to this many reservations of sequence values.
	maxLostReservations = 4
	// usualReservation is the largest number of values that the leader reserves at once for nextval, assuming
	// default settings.
	usualReservation = 1 << 17

	day = 24 * time.Hour
)

// ByReservation returns the number of values to skip when no usage rate is known. The argument is the number of
// values in the cluster's largest reservation, or 0 if that is unknown.
func ByReservation(largest uint64) uint64 {
	if largest == 0 {
		largest = usualReservation
	}
	if largest > math.MaxUint64/maxLostReservations {
		return math.MaxUint64
	}

	return max(minSkip, maxLostReservations*largest)
}

// Plan holds the inputs that determine how far each sequence is advanced.
type Plan struct {
	Steps   *uint64 // value of --skip, or nil to use the estimates
	Rates   []engine.SequenceRate
	Largest uint64    // size of the old cluster's largest reservation; 0 if unknown
	Written time.Time // time at which the restored data was written; zero if unknown
	Now     time.Time
	// OldOffline holds the offline periods, in seconds, that sequences had before an unconfirmed change. A node of the
	// old cluster may still use them.
	OldOffline map[engine.SequenceID]uint32
}

// age returns the age of the data. If the write time is unknown or in the future, it returns one day and false.
func (p Plan) age() (age time.Duration, known bool) {
	if p.Written.IsZero() || p.Now.Before(p.Written) {
		return day, false
	}
	return p.Now.Sub(p.Written), true
}

// Apply advances all sequences in s, and returns the report of what the operator must check. The index is stored as the
// Raft log index of the change.
func (p Plan) Apply(s *engine.Store, index uint64) *Report {
	r := &Report{
		plan:   p,
		before: s.Snapshot(),
		rates:  make(map[engine.SequenceID]engine.SequenceRate, len(p.Rates)),
	}
	for _, rate := range p.Rates {
		r.rates[rate.ID] = rate
	}

	s.SkipEach(index, func(db *engine.Database, seq *engine.Sequence, at sequence.State) uint64 {
		c := r.choose(db, seq, at)
		r.add(c)
		r.noteOffline(db, seq)
		return c.steps
	})

	assertForward(r.before, s)
	return r
}

// assertForward stops the process if a skip has moved a sequence back, before the new state is stored anywhere. It
// ignores sequences with CYCLE, which can wrap around.
func assertForward(before, after *engine.Store) {
	for db := range before.Catalog().Databases {
		for seq := range db.Sequences {
			id := engine.SequenceID{Database: db.OID, Sequence: seq.OID}
			old, _ := before.Position(id)
			next, _ := after.Position(id)

			from, to := old.State, next.State
			back := isAhead(seq, from.LastValue, to.LastValue)
			if to.LastValue == from.LastValue {
				back = from.IsCalled && !to.IsCalled
			}

			if back && !seq.Params.Cycle {
				invariant.Broken(invariant.NeverBack, "sequence %q in database %q: skipped from %+v to %+v",
					seq.Name, db.Name, from, to)
			}
		}
	}
}

// isAhead reports whether the value a comes strictly after b, in the direction in which the sequence counts.
func isAhead(seq *engine.Sequence, a, b int64) bool {
	if seq.Params.Increment > 0 {
		return a > b
	}
	return a < b
}

// concern is a reason why the operator must check a sequence. The constants are ordered from most to least urgent.
type concern int

const (
	exhausted concern = iota
	capped
	belowEstimate
	aheadOfClock
	cycles
	noRate
	shortHistory
	noConcern
)

// choice records how far one sequence is advanced, and why.
type choice struct {
	db       *engine.Database
	seq      *engine.Sequence
	estimate uint64         // number of values that may have been allocated since the data was written
	steps    uint64         // number of values to skip
	after    sequence.State // position after the skip
	concern  concern
}

// choose decides how far to advance a sequence from the given position, and whether the operator must check it.
func (r *Report) choose(db *engine.Database, seq *engine.Sequence, at sequence.State) choice {
	c := choice{db: db, seq: seq, concern: noConcern}

	rate, recorded := r.rates[engine.SequenceID{Database: db.OID, Sequence: seq.OID}]
	if recorded {
		// Add rate.Burst to allow for periodic jobs. Such a job has a low average rate, but may have run just after
		// the data was written.
		age, _ := r.plan.age()
		values := margin * (float64(rate.PerDay)*float64(age)/float64(day) + float64(rate.Burst))
		rounded := uint64(min(math.Ceil(values), 1<<63))
		c.estimate = max(minSkip, rounded)
	} else {
		// No rate is known, so estimate from the cluster's largest reservation. Cap the estimate by the sequence's
		// total use so far, because a little-used sequence cannot have made such a large reservation.
		used := sequence.Skipped(seq.Params, sequence.State{LastValue: seq.Params.Start}, at)
		limit := ByReservation(max(used, usualReservation))
		c.estimate = min(ByReservation(r.plan.Largest), limit)
	}

	offline := seq.OfflineSkip(at, offlineCache(seq, rate))
	c.estimate = sequence.AddSaturated(c.estimate, offline)

	left, ends := room(db, seq, at)
	switch {
	case r.plan.Steps != nil:
		c.steps = *r.plan.Steps
	case ends && left > minSkip:
		c.steps = min(c.estimate, max(minSkip, left/2))
	default:
		c.steps = min(c.estimate, left/2)
	}
	c.after = sequence.Skip(seq.Params, at, c.steps)

	switch {
	case ends && c.steps >= left:
		c.concern = exhausted
	case !ends:
		c.concern = cycles
	case r.plan.Steps != nil:
		if recorded && c.steps < c.estimate {
			c.concern = belowEstimate
		}
	case c.estimate > left/2:
		c.concern = capped
	case !recorded:
		c.concern = noRate
	case rate.Observed < uint64(day/time.Second):
		c.concern = shortHistory
	}

	if layout, timed := seq.TimeOrder(); timed {
		r.plan.followClock(&c, layout, at, left)
	}

	return c
}

// room returns how many values a sequence has left. It considers both the sequence's own limit and the limits of
// the columns that use the sequence. For a sequence with CYCLE, it returns the length of one cycle and false.
func room(db *engine.Database, seq *engine.Sequence, at sequence.State) (left uint64, ends bool) {
	if r := db.RoomOf(seq, at); r.Ends && r.Left > 0 {
		return r.Left, true
	}

	// At this point, the sequence either wraps around or has no values left before some limit. That limit may be
	// only a column's, and other clients can still get values beyond it. Use the sequence's own limit instead.
	p := seq.Params
	if p.Cycle {
		return max(p.StepsLeft(p.Min), p.StepsLeft(p.Max)), false
	}

	return p.ValuesLeft(at), true
}
