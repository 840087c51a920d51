package e2e

import (
	"context"
	"testing"

	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// TestLongStatementsYield checks that a long statement is not blocked by another session that has allocated
// many values, or that waits for a lock in the middle of its own long statement.
func TestLongStatementsYield(t *testing.T) {
	t.Parallel()

	s := seqdserver.ForTest(t, seqdserver.Options{})

	const long = "SELECT count(*) FROM generate_series(1, 500000)"
	allocator := sqltest.Connect(t, s.DSN())
	other := sqltest.Connect(t, s.DSN())
	allocator.Exec("CREATE SEQUENCE a; CREATE SEQUENCE b")

	for range 30 {
		allocator.Exec("SELECT nextval('a') FROM generate_series(1, 20000)")
	}

	soon, cancel := context.WithTimeout(t.Context(), seqdserver.StartTimeout)
	defer cancel()

	if _, err := other.Conn.Exec(soon, long); err != nil {
		t.Fatalf("a long statement failed after another session had allocated many values: %v", err)
	}
	if _, err := other.Conn.Exec(soon, "BEGIN; ALTER SEQUENCE b INCREMENT 1"); err != nil {
		t.Fatal(err)
	}

	waits := make(chan error, 1)
	go func() {
		_, err := allocator.Conn.Exec(soon,
			"SELECT count(nextval('b')) FROM (SELECT count(*) FROM generate_series(1, 300000)) x")
		waits <- err
	}()

	awaitLockWait(t, s)
	if _, err := other.Conn.Exec(soon, long+"; COMMIT"); err != nil {
		t.Errorf("a long statement failed while another long statement was waiting for its transaction: %v", err)
	}
	if err := <-waits; err != nil {
		t.Error(err)
	}
}
