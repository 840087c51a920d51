package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
)

// keysStatements returns the statements in the SQL blocks of a section of docs/keys.md.
func keysStatements(t *testing.T, heading string) (statements []string) {
	for _, m := range regexp.MustCompile(`-- in .*\n([^;]*);`).FindAllStringSubmatch(manual.Section(t, "docs/keys.md", heading), -1) {
		statements = append(statements, m[1])
	}
	return statements
}

// queryColumn returns the only column of a statement's result.
func queryColumn[T any](t *testing.T, conn *pgx.Conn, sql string, args ...any) []T {
	t.Helper()
	rows, _ := conn.Query(t.Context(), sql, args...)
	values, err := pgx.CollectRows(rows, pgx.RowTo[T])
	must.OK(t, err)
	return values
}

// TestGaplessNumbersAfterRestore follows the procedure in docs/keys.md, and then retries every request.
func TestGaplessNumbersAfterRestore(t *testing.T) {
	t.Parallel()
	pgserver.Program(t, "psql")
	normal, steps := keysStatements(t, "Gapless numbers"), keysStatements(t, "Gapless numbers after a restore")
	create, allocate, store := normal[0], normal[1], normal[2]
	findRequest, findKey, findGaps, loadRequest, resume := steps[0], steps[1], steps[2], steps[3], steps[4]
	app := pgserver.Connect(t, postgresWithKeys(t).DSN("postgres"))
	var seqd *pgx.Conn
	start := func(r *reader, command string) {
		r.start(command)
		r.awaitServers()
		seqd = pgserver.Connect(t, fmt.Sprintf("postgres://postgres@127.0.0.1:%d/postgres?sslmode=disable", r.port))
	}
	exec := func(conn *pgx.Conn, sql string, args ...any) {
		t.Helper()
		_, err := conn.Exec(t.Context(), sql, args...)
		must.OK(t, err)
	}
	number := func(id string) int64 { return queryColumn[int64](t, seqd, allocate, "k", id)[0] }

	r := newReader(t)
	start(r, "seqd")
	exec(seqd, "CREATE EXTENSION seqd_keys; CREATE SEQUENCE invoices")
	exec(app, "CREATE TABLE documents (id text PRIMARY KEY, number_key text, number bigint, UNIQUE (number_key, number))")
	ids := []string{"a", "b", "c", "d", "e", "f", "g", "h"}
	for _, id := range ids {
		exec(app, create, id, "k")
	}
	// Document a never calls seqd. The workers of c, f and h fail before they store their numbers.
	exec(app, store, number("b"), "b")
	number("c")
	exec(app, store, number("d"), "d")
	r.enter(typed{line: "seqd backup backup"})
	exec(app, store, number("e"), "e")
	number("f")
	exec(app, store, number("g"), "g")
	number("h")
	backup := filepath.Join(r.dir, "backup")
	r = newReader(t)
	r.enter(typed{line: "seqd restore " + backup + " --data-dir ./new"})
	start(r, "seqd --data-dir ./new")

	const pending, numberOf = "SELECT id FROM documents WHERE number IS NULL ORDER BY id", "SELECT number FROM documents WHERE id = $1"
	for _, id := range queryColumn[string](t, app, pending) {
		for _, n := range queryColumn[int64](t, seqd, findRequest, "k", id) {
			exec(app, store, n, id)
		}
	}
	last := queryColumn[int64](t, seqd, findKey, "k")[0]
	for _, gap := range queryColumn[int64](t, app, findGaps, "k", last) {
		exec(app, store, gap, queryColumn[string](t, app, pending)[0])
	}
	for _, id := range queryColumn[string](t, app, "SELECT id FROM documents WHERE number > $1", last) {
		exec(seqd, loadRequest, "k", id, queryColumn[int64](t, app, numberOf, id)[0])
	}
	exec(seqd, resume)

	var got []int64
	for _, id := range ids {
		n := number(id)
		exec(app, store, n, id)
		if stored := queryColumn[int64](t, app, numberOf, id)[0]; stored != n {
			t.Errorf("document %s has the number %d, but its retry returns %d", id, stored, n)
		}
		got = append(got, n)
	}
	if want := "[5 1 2 3 4 7 6 8]"; fmt.Sprint(got) != want {
		t.Errorf("the documents have the numbers %v, want %s", got, want)
	}
}
