package daemon

import (
	"strings"
	"testing"
	"time"
)

// TestCopyAfterConcurrentAlter checks that COPY plans again if the table changes while it waits for its lock.
func TestCopyAfterConcurrentAlter(t *testing.T) {
	s := startSQL(t)
	a, b := s.connect("postgres"), s.connect("postgres")
	answers(t, a, []answer{
		{"CREATE TABLE t (i int); SELECT 1", "1"},
		{"BEGIN; ALTER TABLE t ADD CHECK (i > 0); SELECT 1", "1"},
	})
	copied := make(chan error, 1)

	go func() {
		_, err := b.PgConn().CopyFrom(t.Context(), strings.NewReader("5\n"), "COPY t FROM STDIN")
		copied <- err
	}()

	for len(copied) == 0 && a.TryExec("SAVEPOINT p; SELECT 1 / count(*) FROM pg_locks WHERE NOT granted") != nil {
		_ = a.TryExec("ROLLBACK TO p")
		time.Sleep(time.Millisecond)
	}

	answers(t, a, []answer{{"COMMIT; SELECT 1", "1"}})
	if err := <-copied; err != nil {
		t.Fatal(err)
	}

	answers(t, a, []answer{{"SELECT i FROM t", "5"}})
}
