package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/seqd/tools/proc"
)

// lostSite returns a site whose standalone server has returned IDs, and has then lost its disk.
func lostSite(t *testing.T) (*archiveSite, *archiveNode) {
	s := newArchiveSite(t, 1)
	s.create("--archive", s.url, s.initFlag())
	s.allocate()
	s.loseDisks()
	return s, s.nodes[0]
}

// shownRestore waits until a node shows a command that restores the archive, and returns it.
func (s *archiveSite) shownRestore(n *archiveNode) string {
	s.t.Helper()
	return s.await(`run on one node: ([^\n]*)`, func() string { return s.seqd("health", "--node", n.peer) })
}

// paste runs a command line in a shell that has none of the server's settings. Its result is like that of run.
func (s *archiveSite) paste(line string) string {
	ctx, cancel := context.WithTimeout(s.t.Context(), seqdserver.StartTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", line)
	cmd.Dir, cmd.Env = s.t.TempDir(), proc.Environment()
	out, _ := cmd.CombinedOutput()
	return s.public(fmt.Sprintf("%d %s", cmd.ProcessState.ExitCode(), out))
}

// urlWithoutPassword returns a URL of the archive that names a password file.
func (s *archiveSite) urlWithoutPassword() string {
	file := filepath.Join(s.t.TempDir(), "pgpass")
	must.OK(s.t, os.WriteFile(file, []byte("*:*:*:seqd:"+archivePassword+"\n"), 0o600))
	return strings.Replace(s.url, ":"+archivePassword, "", 1) + "&passfile=" + file
}

// TestArchiveRestoreAsPasted also makes the mistakes that are possible beside a waiting server.
func TestArchiveRestoreAsPasted(t *testing.T) {
	s, n := lostSite(t)
	s.start(n, "--archive", s.urlWithoutPassword(), "--archive-margin=1000", "--node-id=first")
	line := s.shownRestore(n)
	id := s.expect(archiveRestoreHint, line)

	s.expect(`^1 .*belongs to cluster `+id, s.run(nil, "init", "--data-dir", n.dir))
	s.expect(`^1 .*--archive-margin is 5 here, but 1000 there`, s.paste(line+" --archive-margin=5"))
	s.expect(`^1 .*--archive is .* here`, s.paste(line+" --archive postgres://"+s.pg.Addr()+"/template1"))
	s.expect(`^1 .*names another cluster.*--from-archive `+id,
		s.paste(strings.Replace(line, id, strings.Repeat("A", len(id)), 1)))
	s.awaitWaiting(n, "--from-archive "+id)

	s.expect(`^0 .*restored cluster `+id+`.*holds node first.*needs no hold, because`, s.paste(line))
	s.allocate()
	s.awaitAttached()
	s.awaitCommand("margin 1000,", "cluster", "status")
	s.expect(`^1 .*already holds a cluster`, s.paste(line))

	// A command from the shell's history must not restore a later loss.
	s.loseDisks()
	s.start(n, "--archive", s.urlWithoutPassword())
	s.shownRestore(n)
	s.expect(`^1 .*names another cluster`, s.paste(line))
}

// TestArchiveRestoreWithPasswordInURL checks that the server does not store the password for the command, which must
// get the URL from the server's configuration file or from the operator.
func TestArchiveRestoreWithPasswordInURL(t *testing.T) {
	s, n := lostSite(t)
	config := filepath.Join(t.TempDir(), "seqd.yaml")
	must.OK(t, os.WriteFile(config, fmt.Appendf(nil, "archive: %q\n", s.url), 0o600))
	s.start(n, "--config", config)
	s.expect(`^0 .*restored`, s.paste(s.shownRestore(n)))
	s.allocate()

	s.loseDisks()
	s.start(n, "--archive", s.url)
	line := s.shownRestore(n)
	files, err := os.ReadDir(n.dir)
	must.OK(t, err)
	for _, f := range files {
		text, _ := os.ReadFile(filepath.Join(n.dir, f.Name())) // A subdirectory has no text.
		s.public(string(text))
	}

	s.expect(`^1 .*has a password in --archive.*SEQD_ARCHIVE`, s.paste(line))
	s.expect(`^0 .*restored`, s.paste(line+" --archive '"+s.url+"'"))
	s.allocate()
}

// TestArchiveRestoreBeforeStart gets the ID from the error of seqd init, and restores with no server running.
func TestArchiveRestoreBeforeStart(t *testing.T) {
	s, n := lostSite(t)
	id := s.expect(`^1 .*`+archiveRestoreHint, s.seqd("init", "--data-dir", n.dir))
	restore := []string{"restore", "--data-dir", n.dir, "--from-archive", id}
	s.expect(`^2 .*requires --archive`, s.run(nil, restore...))
	s.expect(`^2 .*--complete`, s.seqd(append(restore, "--complete", "--hold")...))

	s.expect(`^0 .*starts on hold, because --hold was given`, s.seqd(append(restore, "--hold")...))
	s.start(n, "--archive", s.url)
	s.awaitCommand(`^1 degraded: on hold`, "health")
	s.expect(`^failed: .*55000`, s.ask(n.sql, "SELECT nextval('plain')"))
}

// TestArchiveRestoreComplete avoids the hold that a crash of PostgreSQL would cause.
func TestArchiveRestoreComplete(t *testing.T) {
	s, n := lostSite(t)
	must.OK(t, s.pg.Crash())
	must.OK(t, s.pg.Restart())
	s.start(n, "--archive", s.urlWithoutPassword())
	s.awaitWaiting(n, `will start on hold, because .*has restarted.*add --complete`)

	s.expect(`^0 .*restored`, s.paste(s.shownRestore(n)+" --complete"))
	s.allocate()
	s.awaitAttached()
}
