package dumprules

import (
	"maps"
	"slices"
	"sync"

	"seqd/engine"
	"seqd/engine/sequence"
)

const (
	// maxReclaimable limits the number of sequences that Reclaimable tracks. When it is reached, all are forgotten.
	maxReclaimable = 10_000
	// maxHolders limits the number of tables that Reclaimable records for one sequence.
	maxHolders = 100
)

// Reclaimable tracks the sequences whose values have all gone to rows of tables that have never had a committed row.
// No other database can have rows with those values, so such a sequence can safely be set back. This is the usual
// state of a test database in which every test is rolled back.
//
// The information is local to one node and is lost at a restart. Losing it only makes seqd reject a safe setval.
// The zero value is ready for concurrent use.
type Reclaimable struct {
	mu      sync.Mutex
	tallies map[tallyKey]tally
}

// tallyKey separates the position that a transaction has after RESTART from the committed one, which a rollback
// restores.
type tallyKey struct {
	engine.SequenceID
	private bool
}

func keyOf(id engine.SequenceID, epoch uint64) tallyKey {
	return tallyKey{id, engine.IsPrivate(epoch)}
}

// tally counts the reclaimable values of a sequence. Concurrent sessions report them in any order. A tally is valid
// only in its epoch, because after a RESTART or setval the same values can go to other clients.
type tally struct {
	epoch            uint64
	start, increment int64 // The options by which the values were counted.
	count            uint64
	last             uint64       // Ordinal of the furthest value; START has the ordinal 1.
	holders          []engine.OID // Tables that received the values. Tallies share the array, so it is never modified.
}

func (t tally) isFor(p sequence.Params, epoch uint64) bool {
	return t.epoch == epoch && t.start == p.Start && t.increment == p.Increment
}

// passed returns the number of values from START that a sequence in the given state has passed. It reports false if
// the state is before START.
func passed(p sequence.Params, at sequence.State) (uint64, bool) {
	n := p.StepsLeft(p.Start) - p.StepsLeft(at.LastValue)
	if at.IsCalled {
		n++
	}
	return n, at.LastValue == p.Start || at.LastValue > p.Start == (p.Increment > 0)
}

// Note records that a value of a sequence has gone to a row of one of the given tables.
func (r *Reclaimable) Note(id engine.SequenceID, p sequence.Params, epoch uint64, value int64, tables []engine.OID) {
	ordinal, ok := passed(p, sequence.State{LastValue: value, IsCalled: true})
	if !ok {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	t := r.tallies[keyOf(id, epoch)]
	if !t.isFor(p, epoch) {
		t = tally{epoch: epoch, start: p.Start, increment: p.Increment}
	}

	for _, table := range tables {
		if !slices.Contains(t.holders, table) {
			t.holders = append(slices.Clip(t.holders), table)
		}
	}

	t.count++
	t.last = max(t.last, ordinal)
	r.put(id, t)
}

// put stores a tally. The caller must hold r.mu.
func (r *Reclaimable) put(id engine.SequenceID, t tally) {
	if len(t.holders) > maxHolders {
		return
	}

	key := keyOf(id, t.epoch)
	if _, known := r.tallies[key]; !known && (r.tallies == nil || len(r.tallies) >= maxReclaimable) {
		r.tallies = map[tallyKey]tally{}
	}

	r.tallies[key] = t
}

// All reports whether every value that a sequence in the given state has passed was noted, except for the given
// number of values that the caller has cached. It also returns the tables that received the values. The values are
// reclaimable only if those tables still have never had rows.
func (r *Reclaimable) All(
	id engine.SequenceID, p sequence.Params, epoch uint64, now sequence.State, cached uint64,
) ([]engine.OID, bool) {
	n, ok := passed(p, now)
	if !ok || n == 0 {
		return nil, now == sequence.State{LastValue: p.Start, LogCount: now.LogCount}
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	t, ok := r.tallies[keyOf(id, epoch)]
	return t.holders, ok && t.isFor(p, epoch) && t.last <= n && t.count+cached == n
}

// Set records a setval call that has skipped only reclaimable values, which the given tables may hold.
func (r *Reclaimable) Set(
	id engine.SequenceID, p sequence.Params, epoch uint64, to sequence.State, tables []engine.OID,
) {
	if n, ok := passed(p, to); ok {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.put(id, tally{epoch: epoch, start: p.Start, increment: p.Increment, count: n, last: n, holders: tables})
	}
}

// Carry moves tallies to the epochs that a commit has started. The map holds the previous epochs of the sequences
// that the commit has altered without moving them.
func (r *Reclaimable) Carry(previous map[engine.SequenceID]uint64, effects []engine.Effect) {
	if previous == nil {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	for _, e := range effects {
		epoch, altered := previous[e.ID]
		if t, ok := r.tallies[keyOf(e.ID, epoch)]; ok && altered && t.epoch == epoch && e.Kind == engine.EffectReset {
			t.epoch = e.Epoch
			r.put(e.ID, t)
		}
	}
}

// CopyDatabase gives a database the tallies of its template. Call it before the database is created, so that they
// count no value that the template allocates later.
func (r *Reclaimable) CopyDatabase(template, database engine.OID) {
	r.ForgetDatabase(database)
	r.mu.Lock()
	defer r.mu.Unlock()

	for id, t := range r.tallies {
		if id.Database == template && len(r.tallies) < maxReclaimable {
			id.Database = database
			r.tallies[id] = t
		}
	}
}

// ForgetDatabase removes the tallies of a database.
func (r *Reclaimable) ForgetDatabase(database engine.OID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.tallies, func(id tallyKey, _ tally) bool { return id.Database == database })
}
