package registry

import (
	"testing"
	"time"

	"seqd/protocol/sqlstate"
)

// TestTransactionStatus checks the result of pg_xact_status from the start of a transaction until its outcome is
// forgotten.
func TestTransactionStatus(t *testing.T) {
	r := New()
	start := time.UnixMicro(1000)
	r.xids.begin(start)

	status := func(id uint64, want string) {
		t.Helper()
		if got, err := r.TransactionStatus(id); got != want || err != nil {
			t.Errorf("status of %d: %q, %v; want %q", id, got, err, want)
		}
	}

	first := r.xids.assign()
	second := r.xids.assign()
	third := r.xids.assign()
	if first != 1000 || second != 1001 || third != 1002 {
		t.Fatal(first, second, third)
	}

	status(second, "in progress")
	r.xids.end(second, sqlstate.NotCommitted)
	r.xids.end(second, sqlstate.Committed) // Ignored, because the transaction has already ended.
	r.xids.end(third, sqlstate.Committed)
	status(first, "in progress")
	status(second, "aborted")
	status(third, "committed")
	status(999, "") // An ID from before the server restarted.
	status(0, "")
	status(1, "committed")

	if _, err := r.TransactionStatus(1003); sqlstate.CodeOf(err) != sqlstate.InvalidParameterValue {
		t.Errorf("TransactionStatus of a future ID returned %v, want invalid_parameter_value", err)
	}
	if s := r.Finished(0).String(); s != "1000:1003:1000" {
		t.Errorf("the snapshot is %s, want 1000:1003:1000", s)
	}

	for range maxAborted {
		r.xids.end(r.xids.assign(), sqlstate.NotCommitted)
	}

	status(second, "") // The outcome is forgotten, and must not be reported as committed.
	if n := len(r.xids.failed); n != maxAborted || len(r.xids.order) != n {
		t.Errorf("the failed set has %d IDs and its order list has %d, want maxAborted in both", n, len(r.xids.order))
	}

	status(first, "in progress")
}

// TestIDsRiseAcrossNodes lets nodes with different clocks take turns. Each one passes its ID on as the floor.
func TestIDsRiseAcrossNodes(t *testing.T) {
	clocks := []time.Time{time.UnixMicro(9_000_000), time.UnixMicro(1000), time.UnixMicro(2000)}
	nodes := make([]*Registry, len(clocks))
	for i := range nodes {
		nodes[i] = New()
		nodes[i].Rank = func() (int, int) { return i, len(nodes) }
		nodes[i].xids.begin(clocks[i])
	}

	floor := uint64(0)
	shown := map[uint64]int{}
	show := func(i int, early uint64) uint64 {
		id := nodes[i].xids.show(early, floor, i, len(nodes), clocks[i])
		if _, taken := shown[id]; taken || id <= floor {
			t.Fatalf("node %d returned ID %d after %d had committed; already in use: %t", i, id, floor, taken)
		}
		shown[id] = i
		return id
	}

	for round := range 30 {
		i := round % 3
		other := (round + 1) % 3
		early := nodes[i].xids.assign() // The transaction changes something before it asks.
		id := show(i, early)
		concurrent := show(other, 0)
		if s := nodes[i].Finished(floor); s.Min > id || s.Min <= floor {
			t.Fatalf("the snapshot is %s while %d is running and the floor is %d", s, id, floor)
		}

		nodes[other].xids.end(concurrent, sqlstate.NotCommitted)
		nodes[i].xids.end(id, sqlstate.Committed)
		floor = id
	}

	for id, owner := range shown {
		for i, r := range nodes {
			if status, err := r.TransactionStatus(id); err != nil || (status != "") != (i == owner) {
				t.Errorf("node %d reports %q, %v for a transaction of node %d", i, status, err, owner)
			}
		}
	}
}

// TestIDsOfSingleNode checks that a single node keeps a transaction's ID, unless its clock has gone back.
func TestIDsOfSingleNode(t *testing.T) {
	r := New()
	now := time.UnixMicro(1000)
	r.xids.begin(now)
	if id := r.xids.show(r.xids.assign(), 5000, 0, 1, now); id != 5001 {
		t.Errorf("the first ID after the restart is %d, want 5001", id)
	}
	if status, err := r.TransactionStatus(4000); status != "" || err != nil {
		t.Errorf("the status of a transaction before the restart is %q, %v", status, err)
	}

	early := r.xids.assign()
	later := r.xids.show(0, 5000, 0, 1, now)
	r.xids.end(later, sqlstate.Committed)
	if id := r.xids.show(early, later, 0, 1, now); id != early {
		t.Errorf("ID %d has changed to %d", early, id)
	}
}

// TestExtend checks that a snapshot never gains a local transaction that finished while the node was catching up.
func TestExtend(t *testing.T) {
	r := New()
	r.xids.begin(time.UnixMicro(1000))
	id := r.xids.assign()

	s := r.Extend(r.Finished(0), 2000)
	if s.String() != "1000:2001:1000" {
		t.Errorf("the extended snapshot is %s", s)
	}

	r.xids.end(id, sqlstate.Committed)
	if r.Extend(s, 3000).Visible(id) {
		t.Error("the snapshot has gained a transaction")
	}
}
