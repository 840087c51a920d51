package disks

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

const ms = time.Millisecond

// These stand for the sync time of a voter that has not reported one.
const (
	down   = -1
	silent = -2 // The voter responds, but runs an older release.
)

// node is a Tracker with an election timeout of one second, and its disk.
type node struct {
	*Tracker
	own storage.SyncTimes
	log bytes.Buffer
}

func (n *node) SyncTimes() storage.SyncTimes { return n.own }
func (n *node) BlockedFor() time.Duration    { return n.own.Blocked }
func (n *node) Measure(time.Duration)        {}

// newNode returns a node whose other voters, named from B onward, have the given sync times.
func newNode(own storage.SyncTimes, others ...time.Duration) *node {
	n := &node{own: own}
	var voters []raft.Server
	responds := map[raft.ServerID]bool{}

	n.Tracker = New(Config{
		Election:    time.Second,
		Disk:        n,
		Logger:      slog.New(slog.NewTextHandler(&n.log, nil)),
		OtherVoters: func() []raft.Server { return voters },
		Responds:    func(id raft.ServerID) bool { return responds[id] },
	})

	for i, d := range others {
		id := raft.ServerID(rune('B' + i))
		voters = append(voters, raft.Server{ID: id})
		responds[id] = d == silent
		if d >= 0 {
			n.Note(string(id), peer.SyncTimes{Longest: d})
		}
	}

	return n
}

func TestLeaderGivesWayOnlyToAFasterQuorum(t *testing.T) {
	for _, c := range []struct {
		name   string
		others []time.Duration
		want   bool
	}{
		{"alone", nil, false},
		{"one of two", []time.Duration{0}, false},
		{"two fast", []time.Duration{0, 1000 * ms}, true},
		{"one is not much faster", []time.Duration{0, 2000 * ms}, false},
		{"one is down", []time.Duration{0, down}, false},
		{"one runs an older release", []time.Duration{0, silent}, true},
		{"two of four are fast", []time.Duration{0, 0, 2000 * ms}, false},
		{"three of five are fast", []time.Duration{0, down, 0, 0}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(storage.SyncTimes{Blocked: 4 * time.Second}, c.others...)
			if n.OthersAreFaster(4*time.Second) != c.want || n.Stuck() != c.want {
				t.Errorf("%s: the others are faster: %t; stuck: %t",
					c.name, n.OthersAreFaster(4*time.Second), n.Stuck())
			}
		})
	}
}

func TestHungDiskIsNotMerelySlow(t *testing.T) {
	n := newNode(storage.SyncTimes{Blocked: 13 * time.Second})
	n.Update(true, 0)
	if !n.Awaited() || n.Stuck() || n.Delay() != 0 || n.UsualWrite() != 0 {
		t.Errorf("awaited: %t, stuck: %t, delay: %v, usual write: %v",
			n.Awaited(), n.Stuck(), n.Delay(), n.UsualWrite())
	}

	n.own.Blocked = time.Hour
	if n.Awaited() || !n.Stuck() || n.QuorumWait() > 100*time.Second {
		t.Errorf("after an hour, awaited: %t, stuck: %t, wait: %v", n.Awaited(), n.Stuck(), n.QuorumWait())
	}
}

func TestTimeoutsFollowTheFastestQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(storage.SyncTimes{Longest: 100 * ms}, 5000*ms, 300*ms)
		want := func(step string, delay, election, request time.Duration) {
			t.Helper()
			if n.Delay() != delay || n.ElectionTimeout() != election || n.RequestWait("C") != request {
				t.Errorf("%s: delay %v, election timeout %v, wait for a request %v",
					step, n.Delay(), n.ElectionTimeout(), n.RequestWait("C"))
			}
		}

		n.Update(true, time.Hour)
		want("as the leader", 400*ms, 4*time.Second, 2100*ms)
		n.Update(false, 900*ms)
		want("as a follower", 900*ms, 4*time.Second, 2100*ms)

		time.Sleep(reportLasts * time.Second)
		n.Update(true, 0)
		want("after the reports have expired", 0, time.Second, 0)
	})
}

func TestSlowPeriodIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(storage.SyncTimes{})
		for _, slow := range []time.Duration{300 * ms, 0, 300 * ms, 0, 0, 0, 0} {
			n.own.Slow = slow
			n.Update(true, 0)
			time.Sleep(25 * time.Second)
		}

		if log := n.log.String(); strings.Count(log, "disk is slow") != 1 || strings.Count(log, "no slow period") != 1 {
			t.Error(log)
		}
	})
}
