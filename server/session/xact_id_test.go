package session

import (
	"testing"
	"time"

	"seqd/protocol/sqlstate"
)

// TestTransactionStatus checks the result of pg_xact_status from the start of a transaction until its outcome is
// forgotten.
func TestTransactionStatus(t *testing.T) {
	d := NewDirectory()
	start := time.UnixMicro(1000)
	d.xids.begin(start)
	status := func(id uint64, want string) {
		t.Helper()
		if got, err := d.TransactionStatus(id); got != want || err != nil {
			t.Errorf("status of %d: %q, %v; want %q", id, got, err, want)
		}
	}
	first, second, third := d.xids.assign(), d.xids.assign(), d.xids.assign()
	if first != 1000 || second != 1001 || third != 1002 {
		t.Fatal(first, second, third)
	}
	status(second, "in progress")
	d.xids.end(second, sqlstate.NotCommitted)
	d.xids.end(second, sqlstate.Committed) // Ignored, because the transaction has already ended.
	d.xids.end(third, sqlstate.Committed)
	status(first, "in progress")
	status(second, "aborted")
	status(third, "committed")
	status(999, "") // An ID from before the server restarted.
	status(0, "")
	status(1, "committed")
	if _, err := d.TransactionStatus(1003); sqlstate.CodeOf(err) != sqlstate.InvalidParameterValue {
		t.Errorf("TransactionStatus of a future ID returned %v, want invalid_parameter_value", err)
	}
	if s := d.Snapshot(0).String(); s != "1000:1003:1000" {
		t.Errorf("another transaction's snapshot is %s, want 1000:1003:1000", s)
	}
	if s := d.Snapshot(first).String(); s != "1000:1003:" {
		t.Errorf("own snapshot: %s", s)
	}
	for range maxAborted {
		d.xids.end(d.xids.assign(), sqlstate.NotCommitted)
	}
	status(second, "") // The outcome is forgotten, and must not be reported as committed.
	if n := len(d.xids.failed); n != maxAborted || len(d.xids.order) != n {
		t.Errorf("the failed set has %d IDs and its order list has %d, want maxAborted in both", n, len(d.xids.order))
	}
	status(first, "in progress")
}
