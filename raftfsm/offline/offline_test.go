package offline

import (
	"slices"
	"testing"
	"time"

	"seqd/engine"
	"seqd/raftfsm/codec"
)

// cluster is the replicated state and the clock of a test. Node "a" is the leader.
type cluster struct {
	*Leader
	members []codec.Member
	state   codec.OfflineState
	now     time.Duration
}

func (c *cluster) Members() []codec.Member     { return c.members }
func (c *cluster) Offline() codec.OfflineState { return c.state }

func newCluster() *cluster {
	c := &cluster{members: []codec.Member{{ID: "a"}, {ID: "b"}}}
	c.Leader = NewLeader("a", c, func() time.Duration { return c.now })
	c.Open(1)
	return c
}

// renew obtains a ticket and then requests a lease.
func (c *cluster) renew(node string, applied uint64) bool {
	ticket := c.Request(Request{Node: node}).Ticket
	return c.Request(Request{Node: node, Ticket: ticket, Applied: applied}).Granted
}

var first, second = engine.SequenceID{Database: 5, Sequence: 1}, engine.SequenceID{Database: 5, Sequence: 2}

func TestAdmission(t *testing.T) {
	c := newCluster()
	c.state.Latest = 7
	if c.renew("b", 6) || !c.renew("b", 7) || c.renew("x", 7) {
		t.Error("only a member that has applied the latest change may receive a lease")
	}
}

// TestConfirmationUsesLongestPeriod covers one log entry that changes two sequences.
func TestConfirmationUsesLongestPeriod(t *testing.T) {
	c := newCluster()
	c.state.Unconfirmed = []codec.OfflineChange{
		{Index: 7, ID: first, Seconds: 4},
		{Index: 7, ID: second, Seconds: 40},
		{Index: 8, ID: first, Seconds: 4},
	}

	for _, x := range []struct {
		now  time.Duration
		want []uint64
	}{{4 * time.Second, nil}, {49 * time.Second, []uint64{8}}, {50 * time.Second, []uint64{7, 8}}} {
		c.now = x.now
		if !slices.Equal(c.Confirmable(), x.want) {
			t.Errorf("after %v: %v, want %v", x.now, c.Confirmable(), x.want)
		}
	}
}

// wantLag checks which nodes the change at index 8 waits for, and that the change is confirmed only if there are none.
func (c *cluster) wantLag(t *testing.T, when string, want ...string) {
	t.Helper()

	if lag, _ := c.Lag(codec.OfflineWait{Index: 8, Seconds: 4}); !slices.Equal(lag.Nodes, want) {
		t.Errorf("%s: the change waits for %v, want %v", when, lag.Nodes, want)
	}
	if confirmed := slices.Contains(c.Confirmable(), 8); confirmed != (len(want) == 0) {
		t.Errorf("%s: the change is confirmable: %v, with the lagging nodes %v", when, confirmed, want)
	}
}

// change is the record that wantLag checks. A wait for it lasts at most changeWait.
var change = codec.OfflineChange{Index: 8, ID: first, Seconds: 4}

const changeWait = 5 * time.Second

func TestChangeWaitsForLeaseHolder(t *testing.T) {
	for when, end := range map[string]func(*cluster){
		"after the holder has applied the change": func(c *cluster) { c.renew("b", 8) },
		"after the lease has expired":             func(c *cluster) { c.now++ },
	} {
		c := newCluster()
		c.now = time.Hour
		c.renew("b", 7)
		c.state = codec.OfflineState{Latest: 8, Unconfirmed: []codec.OfflineChange{change}}
		c.now += changeWait - 1
		c.wantLag(t, "during the lease", "b")
		end(c)
		c.wantLag(t, when)
	}
}

// TestNewLeaderAssumesEarlierLeases covers a member that may hold a lease of which the new leader knows nothing.
func TestNewLeaderAssumesEarlierLeases(t *testing.T) {
	c := newCluster()
	c.now = time.Hour
	c.Open(2)
	c.state = codec.OfflineState{Latest: 8, Unconfirmed: []codec.OfflineChange{change}}
	c.now += changeWait - 1
	c.wantLag(t, "early in the term", "b")
	c.now++
	c.wantLag(t, "after all earlier leases have expired")
}

func TestChangeWaitsForRemovedMember(t *testing.T) {
	c := newCluster()
	c.now = time.Hour
	c.renew("b", 6)
	c.members = c.members[:1]
	c.state = codec.OfflineState{
		Latest:      8,
		Unconfirmed: []codec.OfflineChange{{Index: 7, Node: "b", Seconds: 4}, change},
	}
	c.now += changeWait - 1
	c.wantLag(t, "during the lease", "b")
	c.now++
	c.wantLag(t, "after the lease has expired")
}

// TestReusedNodeID checks that a new node cannot end the wait for a removed member with the same ID.
func TestReusedNodeID(t *testing.T) {
	for _, id := range []string{"a", "b"} {
		c := newCluster()
		c.state = codec.OfflineState{
			Latest:      8,
			Unconfirmed: []codec.OfflineChange{{Index: 7, Node: id, Seconds: 4}, {Index: 8, ID: first, Seconds: 4}},
		}
		granted := c.renew(id, 8)
		lag, _ := c.Lag(codec.OfflineWait{Index: 8, Seconds: 4})
		if granted || !slices.Contains(lag.Nodes, id) || c.Confirmable() != nil {
			t.Errorf("%s: granted %v, lag %+v, confirmable %v", id, granted, lag, c.Confirmable())
		}
	}
}

func TestRatesAreSummed(t *testing.T) {
	c := newCluster()
	report := func(node string, count uint64) uint64 {
		return c.Request(Request{
			Node:   node,
			Window: time.Second / 2,
			Uses:   []Use{{ID: first, Count: count}},
		}).Rates[0].PerSecond
	}

	report("a", 999)
	if a, both := report("a", 100), report("b", 50); a != 200 || both != 300 {
		t.Errorf("rates %d and %d", a, both)
	}

	c.now += 2 * time.Second
	if report("b", 50) != 100 {
		t.Error("the report of a silent node still counts")
	}
}

func TestDemand(t *testing.T) {
	const period = 40 * time.Second
	var d Demand
	if d.Target(0, period, 1) != minFetches || d.Lasts(1, 0, period) != 50*time.Second || d.Lasts(0, 0, period) != 0 {
		t.Error("wrong results for an unused sequence")
	}

	d.Observe(1000, 0)
	d.Observe(10, time.Second)
	if d.Target(0, period, 1) != 50_000 || d.Target(halfLife, period, 1) != 25_000 ||
		d.Lasts(2000, 0, period) != 2*time.Second {
		t.Errorf("targets %d and %d", d.Target(0, period, 1), d.Target(halfLife, period, 1))
	}
}
