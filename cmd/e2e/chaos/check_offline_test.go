package chaos

import (
	"testing"
	"time"
)

func TestCheckOffline(t *testing.T) {
	for _, name := range []string{"offline_short", offlineShuffled} {
		positions := map[int64]int64{}

		// nth returns the nth value of an epoch.
		nth := func(epoch, n int64) value {
			if name != offlineShuffled {
				return value{name, epochStart(name, epoch) + n*maxEpochs}
			}
			v := shuffledRange + 7919*n + epoch
			positions[v] = epochStart(name, epoch) + n
			return value{name, v}
		}

		change := func(epoch int64, start, end time.Duration, result outcome) *op {
			return &op{start: start, end: end, outcome: result, newEpoch: &version{name, epoch}}
		}

		next := func(start, end time.Duration, values ...value) *op {
			return &op{start: start, end: end, outcome: committed, offline: values, values: values}
		}

		acknowledged := change(1, 10, 20, committed)
		canceled := change(1, 10, 20, unknown)
		for title, c := range map[string]struct {
			ops  []*op
			want string
		}{
			"new value": {[]*op{next(1, 2, nth(0, 1)), acknowledged, next(21, 22, nth(1, 1))}, ""},
			"old value": {[]*op{acknowledged, next(21, 22, nth(0, 5))}, checkerOffline},
			"old values in later rows": {[]*op{acknowledged, next(21, 22, nth(1, 1), nth(0, 5), nth(0, 6))},
				checkerOffline},
			"old value during the wait": {[]*op{acknowledged, next(11, 12, nth(1, 1)), next(19, 30, nth(0, 5))},
				""},
			"old value after 40003": {[]*op{canceled, next(21, 22, nth(1, 1)), next(23, 24, nth(0, 5))}, ""},
			"change after a canceled one": {[]*op{canceled, change(2, 21, 22, committed), next(23, 24, nth(0, 5))},
				checkerOffline},
			"epoch of a canceled change": {[]*op{
				canceled, next(21, 22, nth(1, 1)), change(2, 23, 24, committed), next(25, 26, nth(1, 2)),
			},
				checkerOffline},
			"epoch of a failed change": {[]*op{change(1, 10, 20, failed), next(21, 22, nth(1, 1))},
				checkerOffline},
			"epoch that no change started": {[]*op{next(21, 22, nth(3, 1))}, checkerOffline},
			"duplicate within an epoch": {[]*op{canceled, next(21, 22, nth(1, 1)), next(23, 24, nth(1, 1))},
				checkerUniqueness},
			"last value of the first epoch": {[]*op{next(1, 2, nth(0, positionsPerEpoch-1))}, ""},
		} {
			expectCheckers(t, name+", "+title, history{ops: c.ops, positions: positions}, c.want)
		}
	}
}

func TestOfflineCoverage(t *testing.T) {
	const s = time.Second
	next := func(node int, start, end time.Duration) *op {
		return &op{
			workload: offlineNextvalWorkload,
			node:     node,
			start:    start,
			end:      end,
			outcome:  committed,
			offline:  make([]value, 2),
		}
	}

	change := func(node int, start, end time.Duration, result outcome) *op {
		return &op{workload: offlineChangeWorkload, node: node, start: start, end: end, outcome: result}
	}

	var got offlineCoverage
	got.add(history{
		isolation: isolation{[]int{1}, 10 * s, 20 * s},
		ops: []*op{
			next(1, 12*s, 13*s), change(0, 11*s, 19*s, committed), change(2, 11*s, 12*s, unknown),
			// None of the following operations counts.
			next(1, 9*s, 13*s), next(1, 11*s, 13*s), next(1, 19*s, 21*s), next(0, 12*s, 13*s),
			change(0, 11*s, 21*s, committed), change(0, 11*s, 12*s, failed), change(1, 11*s, 12*s, unknown),
		},
	})

	if want := (offlineCoverage{values: 2, acknowledged: 1, unknown: 1}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
