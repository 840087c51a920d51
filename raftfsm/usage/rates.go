package usage

import (
	"math"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
)

// Rates returns the rates that the sequences in state had at the given time, for a backup or a recovery.
// It omits sequences that have no recorded use, and returns nothing if the statistics belong to another cluster.
//
// List avoids overstating the rate of a sequence that has just come into use. Rates does the opposite,
// because a rate that is too low leads to duplicates.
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
		burst := r.Sums[day] // as of the last use
		if pos.Epoch == r.Position.Epoch {
			// These values are reserved but not counted yet. The statistics lag behind the Raft log.
			burst += float64(sequence.Skipped(seq.Params, r.Position.State, pos.State))
		}
		r.fade(at.UnixMicro())
		observed := max(1, float64(r.At-r.Since)/1e6) // the first count covers up to a second
		var perSecond float64
		for i, span := range spans {
			perSecond = max(perSecond, r.Sums[i]/(span*-math.Expm1(-observed/span)))
		}
		rates = append(rates, engine.SequenceRate{ID: r.ID, PerDay: roundUp(perSecond * spans[day]), Burst: roundUp(burst), Observed: uint64(observed)})
	}
	return rates
}

func roundUp(x float64) uint64 { return uint64(min(math.Ceil(x), 1<<63)) }
