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
	first, second, third := r.xids.assign(), r.xids.assign(), r.xids.assign()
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
	if s := r.Snapshot(0).String(); s != "1000:1003:1000" {
		t.Errorf("another transaction's snapshot is %s, want 1000:1003:1000", s)
	}
	if s := r.Snapshot(first).String(); s != "1000:1003:" {
		t.Errorf("own snapshot: %s", s)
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
