package node

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/raftfsm/node/storage"
)

const ms = time.Millisecond

// forEachSyncTime runs a test on a cluster of three for each of several durations of a sync.
func forEachSyncTime(t *testing.T, test func(*testing.T, *healthTrial, time.Duration)) {
	all := []time.Duration{750 * ms, 3000 * ms, 100 * ms, 300 * ms, 1500 * ms, 2200 * ms}
	for _, d := range testskip.Size(t, all[:2], all) {
		t.Run(d.String(), func(t *testing.T) {
			withHealthTrial(t, 3, Config{PrelogMax: DefaultPrelogMax}, func(t *testing.T, x *healthTrial) {
				test(t, x, d)
				if t.Failed() {
					t.Log(x.log.String())
				}
				setSyncTime(0, x.nodes...)
				time.Sleep(d)
			})
		})
	}
}

func setSyncTime(d time.Duration, nodes ...*testNode) {
	for _, m := range nodes {
		m.disk.sync.Store(int64(d))
	}
}

// load calls nextval on each of the nodes, up to ten times a second, for the given time. It counts the results.
func (x *healthTrial) load(d time.Duration, nodes ...*testNode) (values, errors int64) {
	var good, bad atomic.Int64
	var clients sync.WaitGroup
	for _, m := range nodes {
		clients.Go(func() {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * ms) {
				if x.nextval(m) == nil {
					good.Add(1)
				} else {
					bad.Add(1)
				}
			}
		})
	}

	clients.Wait()
	return good.Load(), bad.Load()
}

func TestLeaderWithSlowDiskGivesWay(t *testing.T) {
	forEachSyncTime(t, func(t *testing.T, x *healthTrial, d time.Duration) {
		a := x.nodes[0]
		others := x.nodes[1:]
		began := time.Now()
		setSyncTime(d, a)
		if _, failed := x.load(9*time.Second, others...); failed > 0 || time.Since(began) > 10*time.Second {
			t.Errorf("%d calls failed, and the last returned after %v", failed, time.Since(began))
		}

		n := others[0].node.Load()
		if id, _, _ := n.Leader(); (id == "A") != (d < storage.SlowSync) {
			t.Errorf("the leader is %q", id)
		}

		term := n.Term()
		if values, _ := x.load(15*time.Second, others...); values < 270 || n.Term() != term {
			t.Errorf("then %d values of 300, and the term went from %d to %d", values, term, n.Term())
		}
	})
}

func TestClusterServesWhenAllDisksAreSlow(t *testing.T) {
	forEachSyncTime(t, func(t *testing.T, x *healthTrial, d time.Duration) {
		n := x.nodes[0].node.Load()
		term := n.Term()
		setSyncTime(d, x.nodes...)
		x.load(5*time.Second, x.nodes...)

		time.AfterFunc(10*time.Second, func() {
			s, _ := n.Admin().Status(t.Context())
			for _, m := range s.Nodes {
				if m.Health == nil || !m.Health.OK() || (d > 300*ms && m.Disk.Slow != d) {
					t.Errorf("%s: health %+v, disk %+v", m.ID, m.Health, m.Disk)
				}
			}
		})

		if _, failed := x.load(20*time.Second, x.nodes...); failed > 0 || n.Term() != term {
			t.Errorf("%d calls failed, and the term went from %d to %d", failed, term, n.Term())
		}
		if logged := strings.Contains(x.log.String(), "disk is slow"); logged != (d >= storage.SlowSync) {
			t.Errorf("the server log reports a slow disk: %v", logged)
		}
	})
}

// An election takes a dozen syncs, which is longer than the usual timeouts.
func TestFailoverWhenAllDisksAreSlow(t *testing.T) {
	forEachSyncTime(t, func(t *testing.T, x *healthTrial, d time.Duration) {
		setSyncTime(d, x.nodes...)
		x.load(3*time.Second, x.nodes[0])
		x.isolate(x.nodes[0])
		defer x.network.Heal()

		began := time.Now()
		for x.nextval(x.nodes[1]) != nil {
			if time.Since(began) > 20*time.Second+100*d {
				t.Error("no leader was elected")
				break
			}
		}
	})
}

func TestLeaderStaysUnlessAnotherWouldServeBetter(t *testing.T) {
	quick := []string{"one stall", "two slow followers", "slowest of three"}
	for name, inject := range testskip.NamedCases(t, quick, map[string]func(x *healthTrial){
		"one stall": func(x *healthTrial) {
			setSyncTime(2*time.Second, x.nodes[0])
			time.AfterFunc(time.Second, func() { setSyncTime(0, x.nodes[0]) })
		},
		"two stalls": func(x *healthTrial) {
			for _, at := range []time.Duration{0, 3 * time.Second} {
				time.AfterFunc(at, func() { setSyncTime(1200*ms, x.nodes[0]) })
				time.AfterFunc(at+time.Second, func() { setSyncTime(0, x.nodes[0]) })
			}
		},
		"all get slower in a checkpoint": func(x *healthTrial) {
			setSyncTime(300*ms, x.nodes...)
			must(x.t, x.nextval(x.nodes[0]))
			release := x.nodes[0].hangDisk() // The followers get no entries while the leader writes something else.
			defer release()

			time.Sleep(time.Second)
			setSyncTime(1200*ms, x.nodes...)
			for range 4 {
				must(x.t, x.nodes[0].log.Set([]byte("key"), nil))
			}
		},
		"one slow follower":        func(x *healthTrial) { setSyncTime(3*time.Second, x.nodes[2]) },
		"two slow followers":       func(x *healthTrial) { setSyncTime(2*time.Second, x.nodes[1:]...) },
		"slow leader and follower": func(x *healthTrial) { setSyncTime(time.Second, x.nodes[:2]...) },
		"slowest of three": func(x *healthTrial) {
			setSyncTime(400*ms, x.nodes...)
			setSyncTime(800*ms, x.nodes[0])
		},
		"slow leader of two": func(x *healthTrial) {
			x.nodes[2].stop(false)
			setSyncTime(1500*ms, x.nodes[0])
		},
	}) {
		t.Run(name, func(t *testing.T) {
			withHealthTrial(t, 3, Config{}, func(t *testing.T, x *healthTrial) {
				n := x.nodes[0].node.Load()
				term := n.Term()
				inject(x)
				if _, failed := x.load(12*time.Second, x.nodes[:2]...); failed > 0 || !n.leads(term) {
					t.Errorf("%d calls failed; term %d after %d:\n%s", failed, n.Term(), term, x.log.String())
				}
				setSyncTime(0, x.nodes...)
				time.Sleep(3 * time.Second)
			})
		})
	}
}
