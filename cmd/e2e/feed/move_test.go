package feed

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/seqd/tools/proc"
)

// TestMove types what docs/with-postgresql.md shows of a move to another server, with writers on the
// old one, then on both, then on the new one. All keys are there at the end, and none came twice.
func TestMove(t *testing.T) {
	s := servers(t)
	before, after := base{s[0], "shop"}, base{s[1], "shop"}
	before.create(t, 1)
	run(t, before.dsn(), "SELECT setval('orders_id_seq', 100)")
	run(t, after.DSN("postgres"), "CREATE DATABASE shop")
	t.Cleanup(func() { run(t, after.DSN("postgres"), "DROP DATABASE shop WITH (FORCE)") })
	sh := newShell(t, before, after)
	w := &writers{t: t}
	defer w.wait.Wait()
	leaveOld := w.write(before)
	leaveNew := func() {}
	for _, line := range steps(t) {
		switch {
		case strings.HasPrefix(line, "seqd feed --once"):
			sh.retry(line, "")
		case strings.HasPrefix(line, "seqd feed"):
			sh.feed(line)
		case strings.Contains(line, "pg_subscription_rel"):
			sh.retry(line, "0")
			leaveNew = w.write(after)
			time.Sleep(time.Second)
		case strings.Contains(line, "pg_replication_slots"):
			leaveOld()
			sh.retry(line, "0")
		case strings.HasPrefix(line, "seqd return"):
			sh.endFeed()
			sh.enter(line)
		default:
			sh.enter(line)
		}
	}
	leaveNew()
	for _, table := range tables { // past whatever the old server's blocks have brought
		run(t, after.dsn(), "INSERT INTO "+table+" SELECT FROM generate_series(1, 3000)")
		all := "SELECT concat_ws(' ', count(*), sum(id)) FROM " + table + " WHERE made IS NOT DISTINCT FROM 'shop" + fmt.Sprint(before.Port) + "'"
		if was, is := run(t, before.dsn(), all), run(t, after.dsn(), all); was != is {
			t.Errorf("%s: the old server has %s rows, and sum of keys, and the new one %s", table, was, is)
		}
	}
	audit(t, before, after)
	t.Logf("%d inserts, %d refused", w.inserts.Load(), w.refused.Load())
}

// steps are the commands that the page shows.
func steps(t *testing.T) (lines []string) {
	t.Helper()
	section := manual.Section(t, "docs/with-postgresql.md", "Migrating to a new server")
	for _, m := range regexp.MustCompile(`(?m)^ {7}(\S.*)$`).FindAllStringSubmatch(section, -1) {
		lines = append(lines, m[1])
	}
	if len(lines) < 5 {
		t.Fatalf("the page shows %q", lines)
	}
	return lines
}

// shell is where the commands of the page are typed.
type shell struct {
	t       *testing.T
	dir     string
	here    *strings.Replacer // of the machines that the page names
	feeding *proc.Process
}

// newShell starts a seqd as ids1, and has the names of all three lead to this machine.
func newShell(t *testing.T, before, after base) *shell {
	t.Helper()
	ids, err := seqdserver.Start(seqdserver.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ids.Close() })
	sh := &shell{t: t, dir: t.TempDir()}
	t.Cleanup(sh.endFeed)
	bin, err := seqdserver.Binary()
	if err == nil {
		bin, err = filepath.Abs(bin)
	}
	if err == nil {
		err = os.Symlink(bin, filepath.Join(sh.dir, "seqd"))
	}
	if err != nil {
		t.Fatal(err)
	}
	_, port := ids.HostPort()
	sh.here = strings.NewReplacer(
		"host=old", fmt.Sprint("host=127.0.0.1 port=", before.Port), "host=new", fmt.Sprint("host=127.0.0.1 port=", after.Port),
		"host=ids1 port=5433 dbname=ids", "host=127.0.0.1 port="+port+" dbname=postgres",
		"seqd feed", "exec seqd feed --every 50ms --block 300 --ahead 1s")
	return sh
}

func (sh *shell) command(line string) *exec.Cmd {
	cmd := exec.Command("bash", "-o", "pipefail", "-c", sh.here.Replace(line))
	cmd.Env = append(proc.Environment(), "PATH="+sh.dir+":"+os.Getenv("PATH"))
	return cmd
}

// enter runs a command.
func (sh *shell) enter(line string) {
	sh.t.Helper()
	if out, err := sh.command(line).CombinedOutput(); err != nil {
		sh.t.Fatalf("%s\n%v\n%s", line, err, out)
	}
}

// retry runs a command until it succeeds and prints what it should.
func (sh *shell) retry(line, want string) {
	sh.t.Helper()
	var out []byte
	var err error
	for range seqdserver.Attempts() {
		if out, err = sh.command(line).Output(); err == nil && strings.TrimSpace(string(out)) == want {
			return
		}
	}
	sh.t.Fatalf("%s\n%v\n%s", line, err, out)
}

// feed starts a feeder instead of the one that runs.
func (sh *shell) feed(line string) {
	sh.t.Helper()
	sh.endFeed()
	var err error
	if sh.feeding, err = proc.Start(sh.command(line), syscall.SIGKILL, nil); err != nil {
		sh.t.Fatal(err)
	}
}

func (sh *shell) endFeed() {
	if sh.feeding != nil {
		_ = sh.feeding.Stop(syscall.SIGTERM, seqdserver.StopTimeout)
	}
}
