package usage

import (
	"math"
	"sync"

	"seqd/engine"
)

// Values that come from keys do not move the sequence's own position. They are therefore counted separately, and
// affect neither the predicted exhaustion nor the number of values that a restore skips.

// keyUse holds the statistics of a sequence's keys. It is part of a JSON format.
type keyUse struct {
	Values int64
	Sums   [2]float64 // exponentially decaying counts, for a minute and an hour
}

// keyCounts holds the numbers of values that the next call of Table.Count adds to the rows. It has its own mutex, so
// that an allocation never waits for a reader of the table.
type keyCounts struct {
	mu     sync.Mutex
	values map[engine.SequenceID]int64
}

// CountKeys records the results of an engine.Allocate command. The Table may be nil.
func (t *Table) CountKeys(calls []engine.KeyCall, results []engine.KeyResult) {
	if t == nil {
		return
	}

	k := &t.keys

	k.mu.Lock()
	defer k.mu.Unlock()

	if k.values == nil {
		k.values = map[engine.SequenceID]int64{}
	}

	for i := range results {
		if n := len(results[i].Values); n > 0 {
			k.values[calls[i].ID] += int64(n)
		}
	}
}

// countKeys moves the recorded counts to the rows. The caller must hold t.mu, and this node must be the leader.
func (t *Table) countKeys(now int64) {
	t.keys.mu.Lock()
	values := t.keys.values
	t.keys.values = nil
	t.keys.mu.Unlock()

	for id, n := range values {
		e := t.rows[id]
		if e == nil {
			_, pos, ok := t.state.Sequence(id)
			if !ok {
				continue
			}
			e = t.add(&row{ID: id, Position: pos, Since: now, At: now})
		}

		t.changed(e)
		r := e.Value.(*row)
		r.decay(now)
		before := r.reading()
		r.Keyed.Values = engine.AddCounts(r.Keyed.Values, n)

		for i := range r.Keyed.Sums {
			r.Keyed.Sums[i] += float64(n)
		}

		r.window.advance(before, r.reading(), now)
		if r.Last != now {
			r.Last, r.owner, r.By = now, 0, engine.Holder{} // The command does not identify the sessions.
		}
	}
}

// includeKeys adds the use of keys to the total and to the Minute and Hour rates. Call it after row.rates, on a copy
// of the row.
func (r *row) includeKeys(now int64) {
	r.Values = engine.AddCounts(r.Values, r.Keyed.Values)
	known := float64(now-r.Since) / 1e6
	for i, rate := range [...]*float64{&r.Minute, &r.Hour} {
		if known < spans[i] {
			*rate += float64(r.Keyed.Values) / spans[i]
		} else {
			*rate += r.Keyed.Sums[i] / (spans[i] * -math.Expm1(-known/spans[i]))
		}
	}
}
