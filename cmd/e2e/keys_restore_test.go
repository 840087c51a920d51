package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/tooltest"
)

// keysStatements returns the statements in the SQL blocks of a section of docs/gapless.md.
func keysStatements(t *testing.T, heading string) (statements []string) {
	for _, m := range regexp.MustCompile(`-- in .*\n([^;]*);`).
		FindAllStringSubmatch(manual.Section(t, "docs/gapless.md", heading), -1) {
		statements = append(statements, m[1])
	}
	return statements
}

// rebuildGaplessNumbers runs seqd advance for the documents of docs/gapless.md.
func rebuildGaplessNumbers(t *testing.T, ids, shop string) {
	t.Helper()

	file := filepath.Join(t.TempDir(), "ids.yaml")
	must.OK(t, os.WriteFile(file, fmt.Appendf(nil, `seqd: %q
databases: {shop: %q}
sequences:
  invoices: {keys: gapless, queries: {shop: "SELECT number_key, id, number FROM documents"}, queries-without-key: none}
`, ids, shop), 0o600))

	// Only the operator knows that no archived document has the first number of the lost key.
	tooltest.WantLine(t, tooltest.Seqd(t, 1, "advance", file, "--resume"), `key "lost"`, "before the oldest document")
	sqltest.EndHold(t, ids)
}

// TestGaplessNumbersAfterRestore restores a backup, rebuilds the numbers, and retries every request.
func TestGaplessNumbersAfterRestore(t *testing.T) {
	t.Parallel()

	normal := keysStatements(t, "The procedure")
	table := normal[0]
	create := normal[1]
	allocate := normal[2]
	store := normal[3]
	shop := postgresWithKeys(t).DSN("postgres")
	app := sqltest.Connect(t, shop)
	node := ports.AddrForTest(t)
	seqd := sqltest.Connect(t,
		seqdserver.ForTest(t, seqdserver.Options{DataDir: t.TempDir(), Args: []string{"--cluster-listen", node}}).DSN())

	keyOf := func(id string) string { return map[bool]string{true: "kept", false: "lost"}[id < "x"] }
	number := func(id string) int64 { return sqltest.Column[int64](seqd, allocate, keyOf(id), id)[0] }

	seqd.Exec("CREATE EXTENSION seqd_keys; CREATE SEQUENCE invoices START 1000 WITH (keys = gapless)")
	app.Exec(table)
	ids := []string{"a", "b", "c", "d", "e", "f", "g", "h", "x", "y"}
	for _, id := range ids {
		app.Exec(create, id, keyOf(id))
	}

	// Document a never calls seqd. The workers of c, f, h and x fail before they store their numbers.
	app.Exec(store, number("b"), "b")
	number("c")
	app.Exec(store, number("d"), "d")
	backup := filepath.Join(t.TempDir(), "backup")
	restored := filepath.Join(t.TempDir(), "data")
	seqdserver.RunForTest(t, "backup", backup, "--node", node)
	app.Exec(store, number("e"), "e")
	number("f")
	app.Exec(store, number("g"), "g")
	number("h")
	number("x")
	app.Exec(store, number("y"), "y")
	seqdserver.RunForTest(t, "restore", backup, "--data-dir", restored)
	dsn := seqdserver.ForTest(t, seqdserver.Options{DataDir: restored, Args: []string{"--cluster-listen", "off"}}).DSN()
	seqd = sqltest.Connect(t, dsn)

	rebuildGaplessNumbers(t, dsn, shop)

	const numberOf = "SELECT number FROM documents WHERE id = $1"
	var got []int64
	for _, id := range ids {
		n := number(id)
		app.Exec(store, n, id)
		if stored := sqltest.Column[int64](app, numberOf, id)[0]; stored != n {
			t.Errorf("document %s has the number %d, but its retry returns %d", id, stored, n)
		}
		got = append(got, n)
	}

	if want := "[1004 1000 1001 1002 1003 1006 1005 1007 1000 1001]"; fmt.Sprint(got) != want {
		t.Errorf("the documents have the numbers %v, want %s", got, want)
	}
}
