package transfer

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/node/transport"
)

const (
	term      = 2
	lastIndex = 100
)

// follower is another member, as the leader sees it.
type follower struct {
	index                         atomic.Uint64
	since                         time.Time
	down, differs, slow, nonVoter bool
}

// leader is node A. Its followers B and C respond, and have its whole log.
type leader struct {
	*Manager
	b, c       follower
	deposed    atomic.Bool
	timeoutNow func(raft.Server) error
}

func (l *leader) follower(id string) *follower {
	if id == "B" {
		return &l.b
	}
	return &l.c
}

func (l *leader) servers() []raft.Server {
	list := []raft.Server{{ID: "A", Address: "a"}, {ID: "B", Address: "b"}, {ID: "C", Address: "c"}}
	if l.c.nonVoter {
		list[2].Suffrage = raft.Nonvoter
	}
	return list
}

func (l *leader) progress(_ uint64, id raft.ServerID) transport.Progress {
	f := l.follower(string(id))
	if f.down {
		return transport.Progress{Index: f.index.Load()}
	}
	return transport.Progress{Heard: time.Now(), Since: f.since, Index: f.index.Load()}
}

func withLeader(t *testing.T, test func(*testing.T, *leader)) {
	synctest.Test(t, func(t *testing.T) {
		l := &leader{}
		for _, f := range []*follower{&l.b, &l.c} {
			f.index.Store(lastIndex)
			f.since = time.Now()
		}

		l.timeoutNow = func(raft.Server) error {
			l.deposed.Store(true)
			return nil
		}

		l.Manager = New(Config{
			Node:       "A",
			Election:   time.Second,
			Servers:    l.servers,
			Progress:   l.progress,
			Leads:      func(uint64) bool { return !l.deposed.Load() },
			LastIndex:  func() uint64 { return lastIndex },
			TimeoutNow: func(x raft.Server) error { return l.timeoutNow(x) },
			Differs:    func(id string) bool { return l.follower(id).differs },
			IsSlow:     func(id string) bool { return l.follower(id).slow },
		})

		time.Sleep(time.Minute)
		test(t, l)
	})
}

// In each case, B has the shorter log.
func TestTarget(t *testing.T) {
	for _, c := range []struct {
		name, to, want string
		change         func(*leader)
	}{
		{"the longest log", "", "C", func(*leader) {}},
		{"the named node", "B", "B", func(*leader) {}},
		{"C is down", "", "B", func(l *leader) { l.c.down = true }},
		{"C is stopping", "", "B", func(l *leader) { l.Departing("C") }},
		{"C does not vote", "", "B", func(l *leader) { l.c.nonVoter = true }},
		{"C differs", "", "B", func(l *leader) { l.c.differs = true }},
		{"C is slow", "", "B", func(l *leader) { l.c.slow = true }},
		{"C is avoided", "", "B", func(l *leader) { l.Avoid([]string{"C"}) }},
		{"only a slow node is up", "", "C", func(l *leader) { l.b.down, l.c.slow = true, true }},
		{"all are down", "", "no other voter is reachable", func(l *leader) { l.b.down, l.c.down = true, true }},
		{"the named node is down", "B", `node "B" at b is unreachable`, func(l *leader) { l.b.down = true }},
		{"the named node differs", "B", `the data of node "B" at b differs from the leader's`,
			func(l *leader) { l.b.differs = true }},
	} {
		withLeader(t, func(t *testing.T, l *leader) {
			l.b.index.Store(lastIndex - 1)
			c.change(l)

			target, err := l.Target(term, c.to)
			got := string(target.ID)
			if err != nil {
				got = sqlstate.From(err).Message
			}
			if got != c.want {
				t.Errorf("%s: got %s, want %s", c.name, got, c.want)
			}
		})
	}
}

func TestTargetHasTheLastEntryBeforeItsElection(t *testing.T) {
	withLeader(t, func(t *testing.T, l *leader) {
		l.b.index.Store(lastIndex - 1)
		time.AfterFunc(time.Second, func() { l.b.index.Store(lastIndex) })

		l.timeoutNow = func(raft.Server) error {
			err := l.Append(func() error { return nil })
			if l.b.index.Load() != lastIndex || !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
				t.Errorf("the target has entry %d, and an append returned %v", l.b.index.Load(), err)
			}
			l.deposed.Store(true)
			return nil
		}

		must.OK(t, l.Transfer(term, "B"))
		if l.Successor() != "b" {
			t.Errorf("the successor is %q", l.Successor())
		}
	})
}

func TestFailedTransferEndsAndAllowsAppends(t *testing.T) {
	for want, inject := range map[string]func(*leader){
		"has not caught up": func(l *leader) { l.b.index.Store(1) },
		"refused": func(l *leader) {
			l.timeoutNow = func(raft.Server) error { return errors.New("refused") }
		},
		"was not elected": func(l *leader) { l.timeoutNow = func(raft.Server) error { return nil } },
	} {
		withLeader(t, func(t *testing.T, l *leader) {
			inject(l)
			go func() {
				_ = l.Append(func() error {
					<-t.Context().Done()
					return nil
				})
			}() // This append hangs.

			synctest.Wait()

			began := time.Now()
			err := l.Transfer(term, "B")
			if err == nil || !strings.Contains(err.Error(), want) || time.Since(began) > 3*time.Second ||
				l.Successor() != "" {
				t.Errorf("got %v after %v, and the successor %q; want %q", err, time.Since(began), l.Successor(), want)
			}

			must.OK(t, l.Append(func() error { return nil }))
		})
	}
}

func TestDepartureLastsUntilTheNodeRestarts(t *testing.T) {
	withLeader(t, func(t *testing.T, l *leader) {
		want := func(step string, quorum bool) {
			t.Helper()
			if l.QuorumWithout(term, "B") != quorum || l.OthersStay(term) != quorum {
				t.Errorf("%s: a quorum without B: %t; without A: %t",
					step, l.QuorumWithout(term, "B"), l.OthersStay(term))
			}
		}

		want("at first", true)
		l.Departing("C")
		want("while C stops", false)

		time.Sleep(time.Second)
		l.c.since = time.Now()
		want("after its restart", true)
	})
}

func TestOthersMayStopOnlyWithoutASuccessor(t *testing.T) {
	for _, hasSuccessor := range []bool{false, true} {
		withLeader(t, func(t *testing.T, l *leader) {
			time.AfterFunc(time.Second, func() { l.Stopped(hasSuccessor) })
			if l.AwaitStopped(t.Context()) == hasSuccessor {
				t.Errorf("wrong answer; there is a successor: %t", hasSuccessor)
			}
		})
	}
}
