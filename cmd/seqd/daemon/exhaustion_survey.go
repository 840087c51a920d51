package daemon

import (
	"cmp"
	"slices"
	"time"

	"seqd/cmd/seqd/daemon/console"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/oneproc"
)

// The usage statistics contain only some of the sequences on which nextval was called. But setval, ALTER SEQUENCE, a
// dump or a restore can leave any sequence close to exhaustion. A survey therefore reads every sequence. Each node
// makes its own, when the console, a scrape or the periodic check asks for one.

// A survey is reused for surveyPause times its working time, within the limits surveyInterval and surveyAgeMax.
const (
	surveyInterval = 2 * time.Second
	surveyAgeMax   = 15 * time.Second // A stall of the process also counts as work.
	surveyPause    = 30
)

// settleInterval is how long the statistics of a newly used sequence may take to reach a follower.
const settleInterval = 2 * time.Second

// survey describes how close all sequences are to exhaustion. It is never modified.
type survey struct {
	// levels has the sequences that have statistics, and the most urgent of the others that have a warning. It is
	// sorted by mostUsedFirst.
	levels []fillLevel
	low    map[engine.SequenceID]bool // All sequences that are exhausted or have passed a warning threshold.
	ahead  map[engine.SequenceID]bool // All sequences that are too far ahead of the clock.
	ending int                        // Number of sequences that have passed a warning threshold.
}

// survey returns a recent survey.
func (f *exhaustionMonitor) survey() survey {
	f.mu.Lock()
	defer f.mu.Unlock()

	if began := time.Now(); began.After(f.expires) {
		var work oneproc.Background
		f.last = f.readAll(&work)
		pause := surveyPause * (time.Since(began) - work.Slept())
		f.expires = time.Now().Add(min(max(surveyInterval, pause), surveyAgeMax))
	}

	return f.last
}

// readAll makes a survey.
func (f *exhaustionMonitor) readAll(work *oneproc.Background) survey {
	uses := f.uses(0)
	useOf := make(map[engine.SequenceID]*engine.SequenceUse, len(uses))
	for i := range uses {
		work.Step()
		useOf[uses[i].ID] = &uses[i]
	}

	s := survey{
		levels: make([]fillLevel, 0, len(uses)),
		low:    map[engine.SequenceID]bool{},
		ahead:  map[engine.SequenceID]bool{},
	}
	low := console.Top[*fillLevel]{Max: shownEnding, Compare: func(a, b *fillLevel) int { return mostUsedFirst(*a, *b) }}
	ahead := console.Top[*fillLevel]{Max: shownEnding, Compare: furthestAheadFirst}
	now := time.Now().UnixMicro()
	seen := 0
	for db := range f.catalog().Databases {
		schemas := map[engine.OID]*schemaName{}
		for seq := range db.Sequences {
			if seen++; seen%16 == 0 {
				work.Step()
			}

			id := engine.SequenceID{Database: db.OID, Sequence: seq.OID}
			u, known := useOf[id]
			if !known {
				u = &engine.SequenceUse{ID: id}
			}

			if schemas[seq.Schema] == nil {
				schema, _ := db.SchemaByOID(seq.Schema)
				schemas[seq.Schema] = &schemaName{db.Name, schema.Name}
			}

			l, _ := f.presentLevel(db, seq, u, known, now)
			l.schemaName = schemas[seq.Schema]
			isLow, isAhead := s.count(&l), f.tooFarAhead(&l)
			if isAhead {
				s.ahead[id] = true
			}

			switch {
			case known:
				s.levels = append(s.levels, l)
			case isLow:
				low.Add(new(l))
			case isAhead:
				ahead.Add(new(l))
			}
		}
	}

	for _, l := range slices.Concat(low.List, ahead.List) {
		s.levels = append(s.levels, *l)
	}

	slices.SortFunc(s.levels, func(a, b fillLevel) int {
		if seen++; seen%64 == 0 {
			work.Step()
		}
		return mostUsedFirst(a, b)
	})

	return s
}

// count records whether a sequence is exhausted or has passed a warning threshold, and reports that.
func (s *survey) count(l *fillLevel) (low bool) {
	if l.nearlyExhausted {
		s.ending++
	}
	if low = l.nearlyExhausted || l.exhausted; low {
		s.low[l.id] = true
	}
	return low
}

// presentLevel is like levelOf, after catchUp, whose result it also returns.
//
// If the statistics have been evicted, a reservation alone must not cause a warning. The leader then reads the exact
// position. A follower takes back the values that an idle sequence can have reserved, and learns of any warning that it
// misses from the statistics that the leader's warning creates.
func (f *exhaustionMonitor) presentLevel(
	db *engine.Database, seq *engine.Sequence, u *engine.SequenceUse, known bool, now int64,
) (l fillLevel, replicated bool) {
	replicated = f.catchUp(seq, u, known)
	l = f.levelOf(db, seq, u, now)
	at := u.Position
	if known || at.Serial <= at.Epoch || !(l.nearlyExhausted || l.exhausted) {
		return l, replicated
	}

	var ok bool
	if u.Position, ok = f.exact(u.ID); !ok {
		back := seq.Params
		back.Increment, back.Cycle = -back.Increment, false
		u.Position.State = sequence.Skip(back, at.State, sequence.LogVals)
	}

	l = f.levelOf(db, seq, u, now)
	l.state = at.State
	return l, replicated
}

// catchUp sets the position in u to the replicated one, if the statistics are missing or older. It reports whether it
// has done so.
//
// It ignores a recent reservation, for which statistics are about to arrive. The first reservation of a small sequence
// covers all its values, and would cause a false alarm.
func (f *exhaustionMonitor) catchUp(seq *engine.Sequence, u *engine.SequenceUse, known bool) bool {
	at, ok := f.replicated(u.ID)
	if known && at.Epoch <= u.Position.Epoch {
		return false
	}

	if !ok || at.Serial > max(at.Epoch, f.settled.Load()) {
		if !known {
			u.Position.State = sequence.State{LastValue: seq.Params.Start}
		}
		return false
	}

	u.Position = at
	return true
}

func mostUsedFirst(a, b fillLevel) int {
	return cmp.Or(cmp.Compare(b.usedFraction(), a.usedFraction()), cmp.Compare(a.Left, b.Left),
		cmp.Compare(a.id.Database, b.id.Database), cmp.Compare(a.id.Sequence, b.id.Sequence))
}

func furthestAheadFirst(a, b *fillLevel) int { return cmp.Compare(b.Ahead, a.Ahead) }
