package usage

import (
	"math"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
)

// Rates returns the allocation rates that the sequences had at the given time, for a backup or a recovery. It omits
// sequences with no recorded use, and returns nil if the statistics belong to another cluster.
//
// The rates determine how many values a restore skips, so a rate that is too low would lead to duplicates. For a
// newly used sequence, Rates therefore reports a higher rate than Table.List does.
func (t *Table) Rates(cluster string, state Source, at time.Time) (rates []engine.SequenceRate) {
	var rows []row
	t.mu.Lock()
	for e := t.order.Front(); e != nil && t.cluster == cluster; e = e.Next() {
		rows = append(rows, *e.Value.(*row))
	}
	t.mu.Unlock()

	const day = len(spans) - 1
	for _, r := range rows {
		seq, pos, ok := state.Sequence(r.ID)
		if !ok || r.Sums[day] <= 0 {
			continue
		}

		// read this before r.decay reduces it, to get the one-day total at the time of the sequence's last use
		burst := r.Sums[day]
		if pos.Epoch == r.Position.Epoch && seq.Values() != engine.TimeValues {
			// The Raft log can contain reservations that the statistics have not counted yet. Assume that all of
			// those values were allocated, except in a time-ordered sequence, which skips most of them.
			burst += float64(sequence.Skipped(seq.Params, r.Position.State, pos.State))
		}

		r.decay(at.UnixMicro())

		// The observation period is at least one second. Values are counted once per second, so even the first
		// count covers up to a second of use.
		observed := max(1, float64(r.At-r.Since)/1e6)
		var perSecond float64
		for i, span := range spans {
			perSecond = max(perSecond, r.Sums[i]/(span*-math.Expm1(-observed/span)))
		}

		rates = append(rates, engine.SequenceRate{
			ID:       r.ID,
			PerDay:   roundUp(perSecond * spans[day]),
			Burst:    roundUp(burst),
			Observed: uint64(observed),
		})
	}

	return rates
}

func roundUp(x float64) uint64 { return uint64(min(math.Ceil(x), 1<<63)) }

// Recent is the rate at which a sequence's own position moves. It excludes values from keys.
type Recent struct {
	ID        engine.SequenceID
	PerSecond float64 // averaged over about a minute
}

// RecentRates returns the rates of the sequences that have been used without a key within the given time.
func (t *Table) RecentRates(within time.Duration) (rates []Recent) {
	now := t.date().UnixMicro()
	t.mu.Lock()
	defer t.mu.Unlock()

	// Calls with a key also set Last. Less than this remains of a single value that is older than the given time.
	least := math.Exp(-within.Seconds() / spans[0])
	for e := t.order.Front(); e != nil; e = e.Next() {
		if r := e.Value.(*row); now-r.Last <= within.Microseconds() && r.Values > 0 {
			shown := *r
			shown.rates(now)
			if shown.Sums[0] >= least {
				rates = append(rates, Recent{r.ID, shown.Minute})
			}
		}
	}

	return rates
}
