package engine

import (
	"slices"
	"testing"
)

func TestHistory(t *testing.T) {
	a, b := Taker{Node: "n", PID: 1}, Taker{Node: "n", PID: 2}
	node := Taker{Node: "n"}
	leader := Taker{}

	run := func(at int64, fate Fate, by Taker) AllocationRecord {
		return AllocationRecord{Fate: fate, From: at, Until: at, Taker: by}
	}

	setval := Skipped(SkippedBySetval)
	failover := Skipped(SkippedByLeader)
	nodeCache := Skipped(SkippedByNode)
	for name, test := range map[string]struct{ runs, want []AllocationRecord }{
		"given from a node cache after a failover": {
			[]AllocationRecord{run(1, failover, leader), run(2, Allocated, a)},
			[]AllocationRecord{run(2, Allocated, a)},
		},
		"discarded after another session received it": {
			[]AllocationRecord{run(1, Allocated, a), run(2, Allocated, b), run(3, setval, a)},
			[]AllocationRecord{run(3, setval, a), run(2, Allocated, b)},
		},
		"discarded, as recorded by 0.3.0": {
			[]AllocationRecord{run(1, Allocated, a), run(2, setval, node)}, []AllocationRecord{run(2, setval, a)}},
		"given, and later discarded from a node cache": {
			[]AllocationRecord{run(1, Allocated, a), run(2, nodeCache, node)},
			[]AllocationRecord{run(1, Allocated, a), run(2, nodeCache, node)},
		},
		"stored twice": {
			[]AllocationRecord{run(1, Allocated, a), run(2, setval, a), run(1, Allocated, a), run(2, setval, a)},
			[]AllocationRecord{run(2, setval, a)},
		},
		"within another node's overflow": {
			[]AllocationRecord{run(1, Unrecorded, leader), run(2, Allocated, a)},
			[]AllocationRecord{run(2, Allocated, a)},
		},
		"no record but a failover": {
			[]AllocationRecord{run(1, failover, leader)}, []AllocationRecord{run(1, failover, leader)}},
	} {
		if got := History(test.runs); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}
