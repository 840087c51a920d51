package querytest

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

func isUniqueViolation(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && e.Code == "23505"
}

// TestBulkWritesFindDuplicates repeats a key at distances on both sides of the batch size.
func TestBulkWritesFindDuplicates(t *testing.T) {
	conn := connectInProcess(t)
	runSQL(t, conn, `CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE, d int UNIQUE DEFERRABLE);
		INSERT INTO t SELECT g, g, g FROM generate_series(1, 200) g`)

	for _, at := range []int{3, 43, 44, 45, 64, 65, 66, 128, 129, 130, 200} {
		for _, sql := range []string{
			"UPDATE t SET id = CASE id WHEN %d THEN -2 ELSE -id END",
			"UPDATE t SET u = CASE id WHEN %d THEN -2 ELSE -id END",
			"UPDATE t SET d = CASE id WHEN %d THEN -2 ELSE -id END",
			"UPDATE t SET id = -id, u = CASE id WHEN %d THEN 2 ELSE u END", // Row 2 has kept its key in a new version.
			"UPDATE t SET id = CASE id WHEN %d - 1 THEN 200 ELSE -id END",
			"INSERT INTO t SELECT CASE g WHEN %d THEN 1 - g ELSE -g END FROM generate_series(1, 200) g",
		} {
			sql = fmt.Sprintf(sql, at)
			if _, err := conn.Exec(t.Context(), sql).ReadAll(); !isUniqueViolation(err) {
				t.Fatalf("%s: got %v, want a unique violation", sql, err)
			}
		}
	}

	runSQL(t, conn, "UPDATE t SET id = id - 1, u = u - 1, d = d + 1") // Each row takes keys that have just become free.
	const upsert = "INSERT INTO t SELECT 190 + g % 150 FROM generate_series(0, 400) g ON CONFLICT (id) DO NOTHING; SELECT count(*) FROM t"
	if got := runSQL(t, conn, upsert); got[0] != "340" {
		t.Errorf("the table has %s rows, want 340", got[0])
	}
}

// TestBulkWriteSeesConcurrentKey commits a key while COPY waits for input in the middle of a batch.
func TestBulkWriteSeesConcurrentKey(t *testing.T) {
	first := connectInProcess(t)
	second, err := pgconn.Connect(t.Context(),
		"postgres://postgres@"+first.Conn().RemoteAddr().String()+"/postgres?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	defer second.Conn().Close()

	runSQL(t, first, "CREATE TABLE t (id int PRIMARY KEY, n serial)")
	input, writer := io.Pipe()
	defer writer.Close()

	done := make(chan error, 1)
	go func() {
		_, err := second.CopyFrom(t.Context(), input, "COPY t (id) FROM STDIN")
		input.Close()
		done <- err
	}()

	fmt.Fprint(writer, "1\n2\n3\n4\n")
	for len(done) == 0 && runSQL(t, first, "SELECT last_value >= 3 FROM t_n_seq")[0] != "t" {
		time.Sleep(time.Millisecond)
	}

	runSQL(t, first, "INSERT INTO t VALUES (5, 0)")
	fmt.Fprint(writer, "5\n")
	writer.Close()

	if err := <-done; !isUniqueViolation(err) {
		t.Errorf("got %v, want a unique violation", err)
	}
}

// TestBulkWritesDoNotCopyTheTablePerRow counts allocated bytes. One copy of a path to a row takes about 2 KiB.
func TestBulkWritesDoNotCopyTheTablePerRow(t *testing.T) {
	const rows, limit = 2000, 1000
	conn := connectInProcess(t)
	runSQL(t, conn,
		fmt.Sprintf("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT generate_series(1, %d)", rows))

	for _, sql := range []string{
		"UPDATE t SET id = -id",
		"UPDATE t SET v = 1",
		"INSERT INTO t SELECT -id FROM t",
		"DELETE FROM t",
	} {
		var before, after runtime.MemStats
		runSQL(t, conn, "BEGIN; LOCK t; SELECT FROM t WHERE id = 1")
		runtime.ReadMemStats(&before)
		runSQL(t, conn, sql)
		runtime.ReadMemStats(&after)
		runSQL(t, conn, "ROLLBACK")

		if perRow := (after.TotalAlloc - before.TotalAlloc) / rows; perRow > limit {
			t.Errorf("%s: %d bytes allocated per row, want at most %d", sql, perRow, limit)
		}
	}
}
