package engine

import (
	"slices"
	"testing"
)

func TestHistory(t *testing.T) {
	a, b := Taker{Node: "n", PID: 1}, Taker{Node: "n", PID: 2}
	node, leader := Taker{Node: "n"}, Taker{}
	run := func(at int64, fate Fate, by Taker) Run { return Run{Fate: fate, From: at, Until: at, Taker: by} }
	setval, failover, nodeCache := Skipped(SkippedBySetval), Skipped(SkippedByLeader), Skipped(SkippedByNode)
	for name, test := range map[string]struct{ runs, want []Run }{
		"given from a node cache after a failover": {
			[]Run{run(1, failover, leader), run(2, Given, a)}, []Run{run(2, Given, a)}},
		"discarded after another session received it": {
			[]Run{run(1, Given, a), run(2, Given, b), run(3, setval, a)}, []Run{run(3, setval, a), run(2, Given, b)}},
		"discarded, as recorded by 0.3.0": {
			[]Run{run(1, Given, a), run(2, setval, node)}, []Run{run(2, setval, a)}},
		"given, and later discarded from a node cache": {
			[]Run{run(1, Given, a), run(2, nodeCache, node)}, []Run{run(1, Given, a), run(2, nodeCache, node)}},
		"stored twice": {
			[]Run{run(1, Given, a), run(2, setval, a), run(1, Given, a), run(2, setval, a)}, []Run{run(2, setval, a)}},
		"within another node's overflow": {
			[]Run{run(1, Unkept, leader), run(2, Given, a)}, []Run{run(2, Given, a)}},
		"no record but a failover": {
			[]Run{run(1, failover, leader)}, []Run{run(1, failover, leader)}},
	} {
		if got := History(test.runs); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}
