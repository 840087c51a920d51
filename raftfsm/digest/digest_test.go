package digest

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/peer"
)

// fakeCluster connects the checkers A, B and C without Raft.
type fakeCluster struct {
	mu      sync.Mutex
	nodes   map[string]*fakeNode
	leader  string
	markers uint64
}

type fakeNode struct {
	*Checker
	applied             uint64
	data, recorded      string
	down, lagging, full bool
}

func locked[T any](x *fakeCluster, f func() T) T {
	x.mu.Lock()
	defer x.mu.Unlock()
	return f()
}

// withCluster runs a test in virtual time, with the given builds on A, B and C.
func withCluster(t *testing.T, builds string, test func(*testing.T, *fakeCluster)) {
	synctest.Test(t, func(t *testing.T) {
		x := &fakeCluster{nodes: map[string]*fakeNode{}, leader: "A"}
		for i, build := range builds {
			x.add(t, string(rune('A'+i)), string(build))
		}
		for _, n := range x.nodes {
			n.Start()
		}
		test(t, x)
	})
}

func (x *fakeCluster) add(t *testing.T, id, build string) {
	n := &fakeNode{applied: 1}
	n.Checker = New(Config{
		Node:    id,
		Build:   build,
		Logger:  slog.New(slog.DiscardHandler),
		Mark:    x.mark,
		Applied: func() uint64 { return locked(x, func() uint64 { return n.applied }) },
		Serving: func() bool { return locked(x, func() bool { return x.leader == id }) },
		EachMember: func(f func(id, addr string)) {
			f("A", "A")
			f("B", "B")
			f("C", "C")
		},
		Ask: func(_ context.Context, addr string, r peer.DigestRequest) (peer.DigestReply, error) {
			if locked(x, func() bool { return x.nodes[addr].down }) {
				return peer.DigestReply{}, errors.New("down")
			}
			return x.nodes[addr].Answer(r), nil
		},
		Record: func(difference string) error {
			x.mu.Lock()
			defer x.mu.Unlock()
			if n.full {
				return errors.New("full")
			}
			n.recorded = difference
			return nil
		},
	})

	x.nodes[id] = n
	t.Cleanup(n.Stop)
}

func (x *fakeCluster) mark() {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.markers++
	for _, n := range x.nodes {
		if !n.lagging {
			n.applied = 1 + x.markers
			header := codec.Header{Index: n.applied, Cluster: n.data}
			n.Marked(n.applied, func() (codec.Header, *engine.Store, *codec.Cluster) {
				return header, engine.NewStore(), &codec.Cluster{Format: engine.NewestFormat}
			})
		}
	}
}

// step makes a change and lets time pass. It then checks the total number of markers, and which nodes have recorded a
// difference.
func (x *fakeCluster) step(t *testing.T, change func(), d time.Duration, markers uint64, alarmed string) {
	t.Helper()

	locked(x, func() bool {
		change()
		return true
	})

	time.Sleep(d)

	x.mu.Lock()
	defer x.mu.Unlock()

	got := ""
	for _, id := range []string{"A", "B", "C"} {
		if x.nodes[id].recorded != "" && x.nodes[id].Result().Difference != "" {
			got += id
		}
	}

	if x.markers != markers || got != alarmed {
		t.Errorf("%d markers and a difference on %q, want %d and %q", x.markers, got, markers, alarmed)
	}
}

func TestScheduleAndDifferenceOutlastLeaders(t *testing.T) {
	withCluster(t, "111", func(t *testing.T, x *fakeCluster) {
		x.step(t, func() {}, time.Minute, 1, "")
		x.step(t, func() {
			x.leader = "B"
			x.nodes["C"].data = "other"
		}, Interval/2, 1, "")
		x.step(t, func() {
			x.leader = "C"
			x.nodes["A"].full = true
		}, Interval/2, 2, "BC")
		x.step(t, func() {
			x.nodes["C"].data = ""
			x.nodes["A"].full = false
		}, Interval, 3, "ABC")
	})
}

func TestOnlyIdenticalBuildsAreCompared(t *testing.T) {
	withCluster(t, "122", func(t *testing.T, x *fakeCluster) {
		x.step(t, func() { x.nodes["A"].data = "other" }, time.Minute, 1, "")
		x.step(t, func() { x.nodes["B"].data = "other" }, Interval, 2, "BC")
	})
	withCluster(t, "123", func(t *testing.T, x *fakeCluster) { x.step(t, func() {}, time.Minute, 0, "") })
}

func TestAbsentMember(t *testing.T) {
	withCluster(t, "111", func(t *testing.T, x *fakeCluster) {
		c := x.nodes["C"]
		x.step(t, func() { c.down = true }, time.Minute, 1, "")
		x.step(t, func() { c.down = false }, time.Minute, 2, "") // The first marker was history for C.
		x.step(t, func() {
			c.lagging = true
			c.data = "other"
		}, Interval, 3, "")
		// A snapshot has skipped the marker.
		x.step(t, func() { c.lagging, c.applied = false, 4 }, time.Minute, 4, "ABC")
	})
}
