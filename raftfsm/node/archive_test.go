package node

import (
	"strings"
	"sync"
	"testing"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/memstore"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/peer"
)

// archivedCluster has three nodes, each with its own connection to one store.
type archivedCluster struct {
	*testCluster
	store *memstore.Store
}

// withArchive runs a test with a cluster that has been attached by a rolling restart.
func withArchive(t *testing.T, test func(*testing.T, archivedCluster)) {
	inVirtualTime(t, Config{PrelogMax: DefaultPrelogMax, Timing: defaultTiming}, func(t *testing.T, c *testCluster) {
		x := archivedCluster{c.start(3), memstore.New("here")}
		for _, m := range x.nodes {
			a := x.leader().node.Load().ArchiveStatus()
			if len(x.store.Rows()) > 0 || (a != nil && (a.Problem != "" || a.Pending == "")) {
				t.Fatalf("before %s has the option: %+v", m.name, a)
			}
			m.config.Archive.Store = &memstore.Faulty{Store: x.store}
			x.restart(m)
			must(t, x.leader().node.Load().Admin().Transfer(t.Context(), m.name))
		}

		eventually(t, "attached", func() bool {
			return x.leader().node.Load().ArchiveStatus().State == peer.ArchiveAttached
		})
		test(t, x)
	})
}

func (x archivedCluster) restart(m *testNode) {
	m.stop(true)
	time.Sleep(defaultTiming.Election / 2) // Otherwise the restart takes no time, and the leader may not notice it.
	m.start()
	eventually(x.t, "caught up", m.node.Load().CaughtUp)
}

func (archivedCluster) setDown(down bool, nodes ...*testNode) {
	for _, m := range nodes {
		m.config.Archive.Store.(*memstore.Faulty).Down.Store(down)
	}
}

func TestArchiveOutageAcrossRestartsAndFailover(t *testing.T) {
	withArchive(t, func(t *testing.T, x archivedCluster) {
		n := x.leader().node.Load()
		id := create(t, n, "a", nil)
		changed := create(t, n, "b", nil)
		x.setDown(true, x.nodes...)

		_, err := setVal(t.Context(), n, changed, sequence.State{LastValue: 1 << 40})
		if sqlstate.OutcomeOf(err) != sqlstate.Unknown {
			t.Fatalf("setval: %v", err)
		}

		_, err = setVal(t.Context(), n, id, sequence.State{LastValue: 1 << 40})
		if !archive.IsUnavailable(err) {
			t.Fatalf("later setval: %v", err)
		}

		for _, m := range x.nodes {
			next(t, x.leader().node.Load().Sequence(id))
			must(t, m.node.Load().snapshot())
			x.restart(m)
		}

		x.leader().stop(false)
		n = x.leader().node.Load()
		next(t, n.Sequence(id))

		if _, _, err := n.Sequence(changed).Next(t.Context(), me); !archive.IsUnavailable(err) {
			t.Errorf("nextval after an unarchived setval: %v", err)
		}

		time.Sleep(time.Second)
		for _, n := range x.running() {
			if a := n.ArchiveStatus(); !n.Health().OK() || !a.Unavailable || a.Age < 2*archive.Timeout {
				t.Errorf("%+v, %+v", n.Health(), a)
			}
		}
	})
}

// A retry executes nothing, but its reply tells the client that the first attempt has succeeded.
func TestRetryWaitsForTheArchive(t *testing.T) {
	withArchive(t, func(t *testing.T, x archivedCluster) {
		leader := x.leader()
		n := leader.node.Load()

		slow := func(store func() error) error {
			time.Sleep(archive.Timeout / 4)
			return store()
		}

		leader.config.Archive.Store.(*memstore.Faulty).OnAppend.Store(&slow)
		attempt := func() {
			id := codec.Request{Gateway: 77, Counter: 1}
			c := &engine.Commit{Database: engine.PostgresDatabase}
			if _, err := n.Execute(t.Context(), id, allocator.Locks{}, c); err != nil {
				t.Error(err)
			}
		}

		lastChange := func() uint64 {
			_, index := n.LastChanges()
			return index
		}

		before := lastChange()
		var first sync.WaitGroup
		defer first.Wait()

		first.Go(attempt)
		eventually(t, "the first attempt is applied", func() bool { return lastChange() > before })

		index := lastChange()
		if n.Archived() >= index {
			t.Fatal("the first attempt was archived before the retry")
		}

		attempt()
		if n.Archived() < index {
			t.Errorf("the retry has acknowledged entry %d, but the archive ends at %d", index, n.Archived())
		}
	})
}

func TestArchiveIsNeededAfterAllNodesRestart(t *testing.T) {
	withArchive(t, func(t *testing.T, x archivedCluster) {
		x.setDown(true, x.nodes...)
		for _, m := range x.nodes {
			m.stop(false)
		}

		for _, m := range x.nodes {
			m.start()
		}

		time.Sleep(10 * time.Second)
		for _, n := range x.running() {
			if n.Serving() || n.Health().Reason != peer.ReasonArchive ||
				!strings.Contains(n.Health().Detail, "seqd cluster detach") {
				t.Fatalf("serving: %t, %+v", n.Serving(), n.Health())
			}
		}

		_, err := x.nodes[0].port.Admin(x.nodes[1].addr).Detach(t.Context())
		must(t, err)
		create(t, x.leader().node.Load(), "a", nil)
	})
}

func TestArchiveDecidesTheLeader(t *testing.T) {
	withArchive(t, func(t *testing.T, x archivedCluster) {
		first := x.leader()
		term := first.node.Load().Term()
		for _, down := range []bool{true, false} {
			x.setDown(down, x.nodes...)
			time.Sleep(15 * time.Second)
		}

		if first.node.Load().Term() != term {
			t.Fatal("an outage for all nodes has caused an election")
		}

		x.setDown(true, first)
		create(t, x.leader(first).node.Load(), "a", nil)

		first.config.Archive.Store = nil
		x.restart(first)
		must(t, x.leader().node.Load().Admin().Transfer(t.Context(), first.name))

		a := first.node.Load().ArchiveStatus()
		if x.leader() == first || !strings.Contains(a.Problem, "has no --archive") {
			t.Errorf("%s serves; %+v", x.leader().name, a)
		}
	})
}

func TestArchiveOfEmptiedNodes(t *testing.T) {
	withArchive(t, func(t *testing.T, x archivedCluster) {
		n := x.leader().node.Load()
		id := create(t, n, "a", nil)
		last := next(t, n.Sequence(id))
		x.sameFlags()

		one := x.leader()
		one.empty()
		x.setDown(true, one)
		one.start() // Joining does not need the archive.
		x.setDown(false, one)

		// C calls A before it loses its data too. That must not prevent the restore.
		a, b, c := x.nodes[0], x.nodes[1], x.nodes[2]
		a.empty()
		b.empty()
		a.staysStopped("belongs to cluster " + n.ClusterID())
		c.empty()
		wantError(t, a.tryInit(), "it was called by")
		x.wantWaiting("--from-archive "+n.ClusterID(), x.nodes...)

		wait := x.openAll(x.nodes...)
		time.Sleep(5 * time.Second)
		must(t, a.restoreArchive(n.ClusterID()))
		wait()

		x.voters(3)
		if v := next(t, x.leader().node.Load().Sequence(id)); v <= last {
			t.Errorf("the restored sequence continues at %d", v)
		}
	})
}

func TestArchiveRestoreNamesNodeWithData(t *testing.T) {
	withArchive(t, func(t *testing.T, x archivedCluster) {
		kept, m := x.nodes[0], x.nodes[1]
		m.empty()
		x.nodes[2].stop(false)
		time.Sleep(5 * time.Second)

		m.config.Join = []string{kept.addr, m.addr}
		must(t, m.restoreArchive(kept.node.Load().ClusterID()))
		x.wantWaiting("the old cluster may still be running at "+kept.addr, m)
	})
}

func TestArchiveFencesServingCluster(t *testing.T) {
	withArchive(t, func(t *testing.T, x archivedCluster) {
		x.setDown(true, x.nodes...)
		open(t, Config{
			DataDir: t.TempDir(),
			Seams:   x.config.Seams,
			Archive: archive.Options{Store: x.store, Restore: x.running()[0].ClusterID()},
		})
		x.setDown(false, x.nodes...)
		time.Sleep(3 * time.Second)

		for _, n := range x.running() {
			if n.Serving() || n.Health().Reason != peer.ReasonFenced {
				t.Errorf("serving: %t, %+v", n.Serving(), n.Health())
			}
		}
	})
}

// Two nodes restart during an outage, and the third one lags. It may lead only if their disks are still current.
func TestArchiveOutageWithRevertedVoters(t *testing.T) {
	for _, revert := range []bool{false, true} {
		withArchive(t, func(t *testing.T, x archivedCluster) {
			restarted := x.nodes[:2]
			third := x.nodes[2]
			must(t, x.leader().node.Load().Admin().Transfer(t.Context(), "A"))
			id := create(t, x.leader().node.Load(), "a", nil)
			copies := map[*testNode]string{}
			time.Sleep(100 * time.Millisecond)

			for _, m := range restarted {
				copies[m] = m.snapshotDisk()
			}

			time.Sleep(5 * time.Second)
			x.setDown(true, x.nodes...)
			x.cuts.Store("entries A>C", true)
			last := next(t, x.leader().node.Load().Sequence(id))

			for _, m := range restarted {
				m.stop(false)
				if revert {
					m.config.DataDir = copies[m]
				}
			}

			x.cuts.Clear()
			restarted[1].start()
			time.Sleep(15 * time.Second)

			n := third.node.Load()
			if n.Serving() == revert || revert != strings.Contains(n.Health().Detail, "was reverted") ||
				(!revert && next(t, n.Sequence(id)) <= last) {
				t.Errorf("reverted: %t, serving: %t, %+v", revert, n.Serving(), n.Health())
			}
		})
	}
}

// Two reverted nodes elect one of themselves. The third keeps its log, and does not take over.
func TestArchiveOutageWithRevertedLeader(t *testing.T) {
	withArchive(t, func(t *testing.T, x archivedCluster) {
		must(t, x.leader().node.Load().Admin().Transfer(t.Context(), "A"))
		time.Sleep(100 * time.Millisecond)
		reverted := x.nodes[:2]
		copies := []string{reverted[0].snapshotDisk(), reverted[1].snapshotDisk()}

		time.Sleep(20 * time.Second)
		x.setDown(true, x.nodes...)

		for i, m := range reverted {
			m.stop(false)
			m.config.DataDir = copies[i]
			x.cuts.Store("C>"+m.name, true)
		}

		for _, m := range reverted {
			m.start()
		}

		time.Sleep(3 * time.Second)
		x.cuts.Clear()
		time.Sleep(15 * time.Second)

		if third := x.nodes[2].node.Load(); third.raft.LastIndex() < third.Applied() {
			t.Error("applied entries were overwritten")
			x.nodes[2].stop(false)
		}
		if h := reverted[0].node.Load().Health(); !strings.Contains(h.Detail, "was reverted") {
			t.Errorf("%+v", h)
		}

		x.setDown(false, x.nodes...)
		eventually(t, "fenced", func() bool { return reverted[0].node.Load().Health().Reason == peer.ReasonFenced })
	})
}

// The leader's Raft loop stands still, as in a paused process, and finds fresh responses when it continues. After a
// long pause, these could come from voters that have followed another leader and were then reverted.
func TestArchiveEndsALeadershipThatHasLapsed(t *testing.T) {
	for pause, stays := range map[time.Duration]bool{
		defaultTiming.Election:           true,
		defaultTiming.Election * 21 / 10: false,
	} {
		withArchive(t, func(t *testing.T, x archivedCluster) {
			leader := x.leader()
			n := leader.node.Load()
			id := create(t, n, "a", nil)
			term := n.Term()
			goOn := leader.hang()
			eventually(t, "the Raft loop is blocked", func() bool { return n.store.Disk.BlockedFor() > 0 })

			for _, m := range x.nodes {
				x.isolate(m)
			}

			time.Sleep(pause)
			for _, m := range x.nodes {
				x.cuts.Delete(leader.name + ">" + m.name)
			}

			time.Sleep(defaultTiming.Election * 8 / 10) // Raft waits for up to 70% of it after a failed heartbeat.
			goOn()
			time.Sleep(2 * defaultTiming.Election)

			if resigned := n.leader.resigned.Load() == term; resigned == stays || (resigned && n.leads(term)) {
				t.Errorf("after a pause of %v, resigned: %t, leads: %t", pause, resigned, n.leads(term))
			}

			x.cuts.Clear()
			next(t, x.leader().node.Load().Sequence(id))
		})
	}
}

// Nothing else shows that the cluster is unprotected, because the leader knows of no archive.
func TestFollowerReportsLeaderWithoutArchive(t *testing.T) {
	inVirtualTime(t, Config{Timing: defaultTiming}, func(t *testing.T, c *testCluster) {
		x := archivedCluster{c.start(2), memstore.New("here")}
		m := x.follower()
		m.config.Archive.Store = x.store
		x.restart(m)
		x.handOverFrom(m)

		time.Sleep(time.Minute)
		if a := m.node.Load().ArchiveStatus(); a.Problem != "" {
			t.Errorf("during a rolling restart: %+v", a)
		}

		time.Sleep(10 * time.Minute)
		if a := m.node.Load().ArchiveStatus(); !strings.Contains(a.Remedy, "the same --archive") {
			t.Errorf("afterward: %+v", a)
		}
	})
}
