package node

import (
	"context"
	"slices"
	"testing"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/internal/bubble"
	"seqd/raftfsm/node/internal/rafttest"
)

// TestLeasesOutliveLeaders leases worker IDs on every node and renews them across leader crashes. All nodes must
// report the same leases, and no ID may be leased twice.
func TestLeasesOutliveLeaders(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(3)
		for _, m := range x.nodes {
			m.serve()
		}

		const ttl = time.Hour // No lease may expire during the test.
		ask := func(m *testNode, what engine.WorkerAction, id engine.WorkerID) ([]engine.LeasedID, error) {
			return m.backend.Workers(t.Context(), engine.OID(5), engine.WorkerRequest{
				Do:   what,
				ID:   id,
				Role: engine.BootstrapSuperuser,
			})
		}

		held := map[int64]engine.WorkerID{}
		greatest := int64(0)
		for range 3 {
			dead := x.leader()
			for _, m := range x.nodes {
				ids, err := ask(m, engine.WorkerLease, engine.WorkerID{Pool: "p", Millis: ttl.Milliseconds()})
				if err != nil {
					t.Fatal(err)
				}
				if _, taken := held[ids[0].Number]; taken || ids[0].Token <= greatest {
					t.Errorf("worker ID %d was leased twice, or its token %d is not above %d",
						ids[0].Number, ids[0].Token, greatest)
				}
				held[ids[0].Number] = ids[0].WorkerID
				greatest = ids[0].Token
			}

			dead.stop(false)
			dead.start()
			dead.serve()

			for _, id := range held {
				if _, err := ask(x.nodes[int(id.Number)%3], engine.WorkerRenew, id); err != nil {
					t.Errorf("could not renew worker ID %d after a failover: %v", id.Number, err)
				}
			}
		}

		if ids, err := ask(x.nodes[1], engine.WorkerList, engine.WorkerID{}); err != nil || len(ids) != len(held) {
			t.Errorf("%d worker IDs are leased, want %d (%v)", len(ids), len(held), err)
		}

		for _, m := range x.nodes { // The leader must learn the role of a forwarded request.
			_, err := m.backend.Workers(t.Context(), engine.OID(5), engine.WorkerRequest{
				Do:   engine.WorkerRenew,
				ID:   held[8],
				Role: engine.PgReadAllStats,
			})
			if sqlstate.CodeOf(err) != sqlstate.InsufficientPrivilege {
				t.Errorf("renewing another role's lease on %s returned %v, want insufficient_privilege", m.name, err)
			}
		}

		wrong := held[0]
		wrong.Token++
		_, err := ask(x.nodes[2], engine.WorkerRenew, wrong)
		if sqlstate.CodeOf(err) != sqlstate.ObjectNotInPrerequisiteState {
			t.Errorf("renewing another holder's lease returned %v, want object_not_in_prerequisite_state", err)
		}
	})
}

// TestRevokedNumberIsFreedThroughAnyNode lists and frees revoked leases after a failover.
func TestRevokedNumberIsFreedThroughAnyNode(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(3)
		for _, m := range x.nodes {
			m.serve()
		}

		ask := func(m *testNode, role engine.OID, what engine.WorkerAction, id engine.WorkerID) []engine.LeasedID {
			t.Helper()
			ids, err := m.backend.Workers(t.Context(), engine.PostgresDatabase,
				engine.WorkerRequest{Do: what, ID: id, Role: role})
			if err != nil || len(ids) != 1 {
				t.Fatalf("action %d on %s returned %+v, %v", what, m.name, ids, err)
			}
			return ids
		}

		const holder, root = engine.PgReadAllStats, engine.BootstrapSuperuser
		wanted := engine.WorkerID{
			Pool:   "p",
			Millis: time.Hour.Milliseconds(),
			Holder: engine.Holder{Role: "pg_read_all_stats"},
		}

		for range 2 {
			id := ask(x.nodes[0], holder, engine.WorkerLease, wanted)[0].WorkerID
			ask(x.nodes[0], root, engine.WorkerRelease, id)
			dead := x.leader()
			dead.stop(false)
			dead.start()
			dead.serve()

			for _, m := range x.nodes {
				got := ask(m, root, engine.WorkerListEnded, engine.WorkerID{})[0]
				if got.Number != 0 || got.Token != id.Token || !got.Ended {
					t.Errorf("%s lists %+v, want number 0 as revoked with token %d", m.name, got, id.Token)
				}
			}

			follower := x.nodes[slices.IndexFunc(x.nodes, func(m *testNode) bool { return m != x.leader() })]
			ask(follower, root, engine.WorkerFree, id)
		}
	})
}

// TestPausedLeaderHasNoWorkerIDs stops the leader's clock, as a hypervisor does, while another leader gives one of its
// worker IDs to a new holder. The old leader still trusts its leader lease, but must neither renew nor lease.
func TestPausedLeaderHasNoWorkerIDs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		x := newVirtualCluster(t, 3)
		old := x.nodes[0]
		host := x.hosts["A"]

		ask := func(n *Node, what engine.WorkerAction, id engine.WorkerID) ([]engine.LeasedID, error) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			return n.Workers(ctx, engine.PostgresDatabase, engine.WorkerRequest{Do: what, ID: id})
		}

		wanted := engine.WorkerID{Pool: "p", Millis: 1000}
		use(old, time.Second)
		first, err := ask(old, engine.WorkerLease, wanted)
		must(t, err)

		// A paused node does not notice that it has lost the leadership.
		resume := make(chan struct{})
		defer close(resume)

		old.leader.calls <- func() { <-resume }
		x.separate(rafttest.DialHangs, "B", "C")

		pause := func(d time.Duration) {
			for ; d > 0; d -= 10 * time.Millisecond {
				host.paused.Add(-int64(10 * time.Millisecond))
				time.Sleep(10 * time.Millisecond)
			}
		}

		pause(8 * time.Second)
		successor, _ := x.await((*Node).Serving)
		second, err := ask(successor, engine.WorkerLease, wanted)
		must(t, err)

		if second[0].Number != first[0].Number || !old.Holds() {
			t.Fatalf("the new leader leased %d after %d, and the old leader trusts its lease: %v",
				second[0].Number, first[0].Number, old.Holds())
		}

		if _, err := ask(old, engine.WorkerRenew, first[0].WorkerID); err == nil {
			t.Error("the old leader renewed a worker ID that has another holder")
		}
		if ids, err := ask(old, engine.WorkerLease, wanted); err == nil {
			t.Errorf("the old leader leased %+v", ids)
		}
	})
}
