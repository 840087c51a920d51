package seqsync

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/bouncer"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/tooltest"
)

// restorableSeqd returns a database of a new seqd server. The function restore replaces that server with a restored
// backup of it on the same port, which is on hold.
func restorableSeqd(t *testing.T, setup string) (db *tooltest.Database, restore func() *tooltest.Database) {
	dir := t.TempDir()
	clusterPort := ports.AddrForTest(t)
	old := seqdserver.ForTest(t, seqdserver.Options{
		DataDir: filepath.Join(dir, "old"),
		Listen:  ports.AddrForTest(t),
		Args:    []string{"--cluster-listen", clusterPort},
	})
	db = tooltest.NewDatabase(t, old.Port(), setup)

	return db, func() *tooltest.Database {
		tooltest.Seqd(t, 0, "backup", filepath.Join(dir, "backup"), "--node", clusterPort)
		must.OK(t, old.Kill9())
		tooltest.Seqd(t, 0, "restore", filepath.Join(dir, "backup"),
			"--data-dir", filepath.Join(dir, "new"), "--skip", "100")

		restored := seqdserver.ForTest(t, seqdserver.Options{DataDir: filepath.Join(dir, "new"), Listen: old.Addr()})
		return tooltest.On(t, restored, db.Name)
	}
}

// restoredSeqd returns a database of a restored seqd server, whose backup was taken after setup. It is on hold.
func restoredSeqd(t *testing.T, setup string) *tooltest.Database {
	_, restore := restorableSeqd(t, setup)
	return restore()
}

// wantRejected checks that every mode of the command fails with the given text, and moves no sequence.
func wantRejected(from, to *tooltest.Database, text ...string) {
	from.T.Helper()

	const position = "SELECT last_value + is_called::int FROM t_id_seq"
	before := to.Number(position)
	for _, flags := range [][]string{
		nil, {"--dry-run"}, {"--check"}, {"--margin", "10000"}, {"--only", "t_id_seq"}, {"--except", "*"},
	} {
		tooltest.WantLine(from.T, tooltest.Sync(from, to, 2, flags...), append(text, "nothing was changed")...)
	}

	if after := to.Number(position); after != before {
		from.T.Errorf("the target was moved from %d to %d", before, after)
	}
}

// advance runs seqd advance on the sequence t_id_seq of ids, whose IDs are in the table t of shop.
func advance(ids, shop *tooltest.Database, flags ...string) {
	ids.T.Helper()

	file := filepath.Join(ids.T.TempDir(), "ids.yaml")
	must.OK(ids.T, os.WriteFile(file, fmt.Appendf(nil, `
seqd: %s
databases:
  shop: %s
sequences:
  t_id_seq:
    keys: none
    queries:
      shop: SELECT id FROM t
`, ids.DSN(), shop.DSN()), 0o600))
	tooltest.Seqd(ids.T, 0, append([]string{"advance", file}, flags...)...)
}

// storedIDs is an application's table, whose IDs come from seqd.
const storedIDs = "CREATE TABLE t (id bigint PRIMARY KEY); INSERT INTO t VALUES (5000)"

func TestTargetOnHold(t *testing.T) {
	t.Parallel()

	from := tooltest.InPostgres(t, "CREATE SEQUENCE t_id_seq; SELECT setval('t_id_seq', 9000)")
	ids := restoredSeqd(t, "CREATE SEQUENCE t_id_seq")
	wantRejected(from, ids, "the target, ", "is on hold", "seqd advance --resume")

	advance(ids, tooltest.InPostgres(t, storedIDs), "--resume", "--margin", "0")
	tooltest.Sync(from, ids, 0)
	tooltest.Sync(from, ids, 0, "--check")
	ids.WantNext(map[string]int64{"t_id_seq": 9001})
}

func TestSourceOnHold(t *testing.T) {
	t.Parallel()

	ids := restoredSeqd(t, "CREATE SEQUENCE t_id_seq")
	to := tooltest.InPostgres(t, "CREATE SEQUENCE t_id_seq")
	wantRejected(ids, to, "the source, ", "is on hold", "seqd advance --resume")

	advance(ids, tooltest.InPostgres(t, storedIDs), "--resume", "--margin", "0")
	if out := tooltest.Sync(ids, to, 0); strings.Contains(out, "restore") {
		t.Errorf("the report mentions a restore that is finished:\n%s", out)
	}
	to.WantNext(map[string]int64{"t_id_seq": 5001})
}

// A hold also stops writes to tables, and suspends every new sequence, so it matters even if no sequence is held.
func TestHoldWithoutHeldSequences(t *testing.T) {
	t.Parallel()

	other := tooltest.InPostgres(t, "CREATE SEQUENCE t_id_seq; SELECT setval('t_id_seq', 9000)")
	ids := restoredSeqd(t, "CREATE SEQUENCE t_id_seq")
	ids.Exec(sqltest.ResumeAll)
	wantRejected(other, ids, "the target, ", "is on hold")
	wantRejected(ids, other, "the source, ", "is on hold")

	advance(ids, tooltest.InPostgres(t, storedIDs), "--resume")
	tooltest.Sync(other, ids, 0)
}

// The only trace of a restore by release 1.x is the file checklist.tsv.
func TestRestoreWithoutHold(t *testing.T) {
	t.Parallel()

	dir := filepath.Join(t.TempDir(), "data")
	checklist := filepath.Join(dir, "checklist.tsv")
	server := seqdserver.ForTest(t, seqdserver.Options{DataDir: dir})
	name := tooltest.NewDatabase(t, server.Port(), "CREATE SEQUENCE t_id_seq; SELECT setval('t_id_seq', 100)").Name
	restart := func() *tooltest.Database {
		must.OK(t, server.Stop())
		must.OK(t, server.Restart())
		return tooltest.On(t, server, name)
	}

	must.OK(t, os.WriteFile(checklist, nil, 0o600))
	ids := restart()
	other := tooltest.InPostgres(t, "CREATE SEQUENCE t_id_seq")
	wantRejected(other, ids, "the target, ", "release 1.x", "seqd advance --resume", "delete checklist.tsv")
	wantRejected(ids, other, "the source, ", "release 1.x", "seqd advance --resume", "delete checklist.tsv")

	advance(ids, tooltest.InPostgres(t, storedIDs), "--resume")
	must.OK(t, os.Remove(checklist))
	tooltest.Sync(restart(), other, 0)
	other.WantNext(map[string]int64{"t_id_seq": 5001})
}

// PostgreSQL lets a client set any parameter whose name has a dot.
func TestSettingsInPostgresAreNoHold(t *testing.T) {
	t.Parallel()

	from := tooltest.InPostgres(t, used)
	to := tooltest.InPostgres(t, serial)
	to.Exec("ALTER DATABASE " + to.Name + " SET seqd.on_hold = on; ALTER DATABASE " + to.Name + " SET seqd.restored = on")
	tooltest.Sync(from, to, 0)
}

// The source is restored behind a pooler, while the command waits for a lock on the target.
func TestHoldBeginsDuringRun(t *testing.T) {
	t.Parallel()

	const schema = "CREATE SEQUENCE idle; CREATE SEQUENCE busy;"
	ids, restore := restorableSeqd(t,
		schema+"SELECT nextval('idle'), nextval('busy'); CREATE ROLE app LOGIN SUPERUSER PASSWORD '"+bouncer.Password+"'")
	pooler := bouncer.ForTest(t, ids.Port, "transaction", 1)
	to := tooltest.InPostgres(t, schema)
	holder := sqltest.Connect(t, to.DSN())
	holder.Exec("BEGIN; SELECT nextval('busy')")

	var out strings.Builder
	ctx, cancel := context.WithTimeout(t.Context(), 2*seqdserver.StartTimeout)
	defer cancel()
	cmd := seqdserver.Cmd(ctx, "sync", "--margin", "1000", "--wait", "1h", "--to", to.DSN(),
		"--from", fmt.Sprintf("host=127.0.0.1 port=%d dbname=%s user=app", pooler.Port, ids.Name))
	cmd.Stdout = &out
	cmd.Stderr = &out
	must.OK(t, cmd.Start())

	for range seqdserver.Attempts() {
		if to.Number("SELECT last_value FROM idle") > 1 {
			break
		}
	}

	restore()
	holder.Exec("COMMIT")
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 2 {
		t.Errorf("got %v, want exit status 2", err)
	}

	tooltest.WantLine(t, out.String(), "moved", "public.busy")
	tooltest.WantLine(t, out.String(), "the source, ", "is on hold", "seqd advance --resume")
}

func TestRecoverDryRun(t *testing.T) {
	t.Parallel()

	dir := filepath.Join(t.TempDir(), "data")
	must.OK(t, seqdserver.ForTest(t, seqdserver.Options{DataDir: dir}).Stop())

	files := func() map[string]string {
		contents := map[string]string{}
		must.OK(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() && d.Name() != "lock" {
				var content []byte
				content, err = os.ReadFile(path)
				contents[path] = string(content)
			}
			return err
		}))

		return contents
	}

	wantNoChange := func(exit int, text string, flags ...string) {
		t.Helper()
		before := files()
		tooltest.WantLine(t,
			tooltest.Seqd(t, exit, append([]string{"cluster", "recover", "--data-dir", dir}, flags...)...), text)
		if !maps.Equal(before, files()) {
			t.Errorf("recover %v changed the data directory", flags)
		}
	}

	wantNoChange(0, "Nothing was changed", "--dry-run", "--yes")
	wantNoChange(0, "Would advance 0 sequences", "--dry-run")
	wantNoChange(1, "nothing was changed; pass --yes")

	// An interrupted recovery leaves the identity file in a subdirectory.
	must.OK(t, os.Mkdir(filepath.Join(dir, "recovered"), 0o700))
	must.OK(t, os.Rename(filepath.Join(dir, "identity.json"), filepath.Join(dir, "recovered", "identity.json")))
	wantNoChange(1, "was interrupted", "--dry-run")
}
