package advance

import (
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/e2e/harness/tooltest"
)

// restore replaces the server with one that is restored from the file "backup", and is on hold.
func (c *company) restore(flags string) {
	must.OK(c.t, c.server.Stop())
	c.run("rm -rf data", "seqd restore backup --data-dir data "+flags)
	c.start("data")
}

// restoredShop returns a company with one database, whose seqd was restored without an estimate.
func restoredShop(t *testing.T, sequences string, shop *tooltest.Database) *company {
	c := &company{t: t, dir: t.TempDir(), node: ports.AddrForTest(t), eu: shop, us: shop}
	c.start("old")
	c.ids.Exec(sequences)
	c.run("seqd backup backup --node " + c.node)
	c.restore("--skip 0")
	return c
}

// wantHold checks whether the cluster is on hold.
func (c *company) wantHold(want bool) {
	c.t.Helper()
	if got := sqltest.Value[bool](c.ids.Conn, "SELECT current_setting('seqd.on_hold')::bool"); got != want {
		c.t.Errorf("seqd.on_hold is %v", got)
	}
}

// wantSuspended checks that each call fails with 55000 (object_not_in_prerequisite_state).
func wantSuspended(ids *tooltest.Database, calls ...string) {
	ids.T.Helper()
	for _, call := range calls {
		if err := ids.TryExec("SELECT " + call); err == nil || !strings.Contains(err.Error(), "55000") {
			ids.T.Errorf("%s: got %v, want 55000", call, err)
		}
	}
}

var (
	printedStatement = regexp.MustCompile(`In database (\w+), run:\n\n((?:    .*\n)+)`)
	printedCommand   = regexp.MustCompile(`Then end the hold:\n\n    (.*)\n$`)
	placeholder      = regexp.MustCompile(`\bN\b`)
)

// followOutput runs the statements of a run in psql, with the given N, and then its last command in a shell. It
// returns the databases of the statements.
func (c *company) followOutput(out, n string) (databases []string) {
	c.t.Helper()

	for _, m := range printedStatement.FindAllStringSubmatch(out, -1) {
		databases = append(databases, m[1])
		c.save("resume.sql", placeholder.ReplaceAllString(m[2], n))
		c.run(`psql -v ON_ERROR_STOP=1 "$IDS dbname=` + m[1] + `" <resume.sql`)
	}

	command := printedCommand.FindStringSubmatch(out)
	if databases == nil || command == nil {
		c.t.Fatalf("the output lacks a statement, or does not end with a command:\n%s", out)
	}

	c.wantHold(true)
	tooltest.WantLine(c.t, c.run(command[1]), "The hold has ended")
	c.wantHold(false)
	return databases
}

func TestOneStatementForEachDatabase(t *testing.T) {
	t.Parallel()

	c := restoredShop(t, "CREATE DATABASE other", tableWith(t, "(5)"))
	c.ids.Exec(`CREATE SEQUENCE read; CREATE SEQUENCE s; CREATE SEQUENCE "it's"`)
	other := tooltest.On(t, c.server, "other")
	other.Exec("CREATE SEQUENCE s; CREATE SEQUENCE small MAXVALUE 30000")

	out := tooltest.Seqd(t, 1, "advance", "--resume", advanceFile(c.ids, c.eu, c.us, `sequences:
  read: {keys: none, queries: {a: SELECT id FROM t}}
  s: &unread {keys: none, queries: none}
  '"it''s"': *unread
  other.public.s: *unread
  other.public.small: *unread`))
	c.ids.WantNext(map[string]int64{"read": 1000006})
	wantSuspended(c.ids, "nextval('s')")
	wantSuspended(other, "nextval('s')")

	if databases := strings.Join(c.followOutput(out, "7"), " "); databases != "other postgres" {
		t.Errorf("the statements are for the databases %s:\n%s", databases, out)
	}

	c.ids.WantNext(map[string]int64{"read": 1000007, "s": 1000008, `"it's"`: 1000008})
	other.WantNext(map[string]int64{"s": 1000008, "small": 108})
}

// releaseWithoutDoubts is the commit of the last release whose server cannot store doubts: 1.1.0.
const releaseWithoutDoubts = "05f2f0c15"

func TestServerOfAnOldRelease(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.NeedsRelease)

	dir := t.TempDir()
	old := seqdserver.ReleaseForTest(t, releaseWithoutDoubts)
	server := seqdserver.ForTest(t, seqdserver.Options{Binary: old, DataDir: dir, Empty: true})
	ids := tooltest.On(t, server, "postgres")
	ids.Exec("CREATE SEQUENCE s")

	shop := tableWith(t, "(5)")
	file := advanceFile(ids, shop, shop, plainEntry)
	for _, args := range [][]string{{"advance", file}, {"advance", file, "--check"}, {"advance", file, "--resume"}} {
		tooltest.WantLine(t, tooltest.Seqd(t, 2, args...), "error: ", "upgrade the server")
	}
	ids.WantNext(map[string]int64{"s": 1})

	must.OK(t, server.Stop())
	ids = tooltest.On(t, seqdserver.ForTest(t, seqdserver.Options{DataDir: dir}), "postgres")
	tooltest.Seqd(t, 0, "advance", advanceFile(ids, shop, shop, plainEntry))
	ids.WantNext(map[string]int64{"s": 6})
}
