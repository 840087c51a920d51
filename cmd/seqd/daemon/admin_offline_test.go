package daemon

import (
	"testing"

	"seqd/raftfsm/codec"
)

func TestUnconfirmedChanges(t *testing.T) {
	removal := codec.OfflineChange{Index: 1, Node: "a"}
	setval := codec.OfflineChange{Index: 2, Seconds: 30}
	for _, c := range []struct {
		changes         []codec.OfflineChange
		sequences, want int
	}{
		{nil, 1, 0},
		{[]codec.OfflineChange{removal}, 0, 0},
		{[]codec.OfflineChange{removal}, 1, 1},
		{[]codec.OfflineChange{removal, setval}, 0, 2},
	} {
		if got := unconfirmedChanges(codec.OfflineState{Unconfirmed: c.changes}, c.sequences); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
