package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

// goingBackFile is the file for seqd advance. Only the gapless sequence has a query, so only the backup can prevent
// duplicates in the others.
const goingBackFile = `
seqd: postgres://postgres:initial@%s/postgres
databases:
  shop: %s
sequences:
  plain: {keys: none, queries: none}
  events: {keys: none, queries: none}
  invoices:
    keys: gapless
    queries:
      shop: SELECT 'acme', 'doc-' || n, n FROM generate_series(1, %d) n
    queries-without-key: none
`

// TestGoingBack follows "Going back" in the manual, from this build to the newest release with an older format. No ID
// may repeat, and the gapless numbers must continue exactly.
func TestGoingBack(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.NeedsRelease)

	old := seqdserver.ReleaseForTest(t, newestWithOlderFormat())
	steps := manual.Blocks(manual.Section(t, "docs/upgrading.md", "Going back"))

	for name, archived := range map[string]bool{"without an archive": false, "with an archive": true} {
		t.Run(name, func(t *testing.T) { goBack(newArchiveSite(t, clusterNodes), old, steps, archived) })
	}
}

// TestGoingBackWithoutSwitch takes a cluster from this build to a release with the same format, one node at a time.
// That release must also be able to restore the archive, to which both have written.
func TestGoingBackWithoutSwitch(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.NeedsRelease)

	newest := releases[len(releases)-1]
	if newest.format != formatNow {
		return // Every upgrade ends with a switch, which TestGoingBack covers.
	}

	old := seqdserver.ReleaseForTest(t, newest.commit)
	t.Run(newest.commit, func(t *testing.T) {
		s := newArchiveSite(t, clusterNodes)
		flags := []string{"--archive", s.url}
		s.restartAll(append(flags, s.initFlag())...)
		s.allocate()
		s.awaitAttached()

		s.install(old, flags, s.nodes...)
		s.awaitCommand(`^0 healthy: all 3 nodes`, "health")
		s.restore(flags...)
	})
}

// install restarts one node at a time with another binary, and allocates values after each. An empty name selects this
// build.
func (s *archiveSite) install(binary string, flags []string, nodes ...*archiveNode) {
	for _, n := range nodes {
		s.stop(n)
		n.binary = binary
		s.start(n, flags...)
		s.allocate()
	}
}

func goBack(s *archiveSite, old string, steps []manual.Block, archived bool) {
	t, dir := s.t, s.t.TempDir()

	var flags []string
	restore := "sudo seqd restore /var/backups/seqd-last --hold --data-dir " + s.nodes[0].dir
	if archived {
		flags = []string{"--archive", s.url}
		restore += " --detach"
	}

	// enter runs commands of the manual on the first node, on which a binary is installed.
	enter := func(binary string, commands ...string) {
		here := strings.NewReplacer("/usr/bin/seqd", `"$BIN"`,
			"sudo seqd backup", `"$BIN" backup --node `+s.nodes[0].peer,
			"sudo seqd", `"$BIN"`, "/var/backups/", "")
		runScript(t, dir, here.Replace(strings.Join(commands, "\n")), "BIN="+binary)
	}

	for _, n := range s.nodes {
		n.binary = old
	}
	s.restartAll(append(flags, s.initFlag())...)
	s.allocate()

	t.Log("Before the switch")
	s.install("", flags, s.nodes[:2]...)
	s.install(old, flags, s.nodes[:2]...)

	t.Log("After the switch")
	s.install("", flags, s.nodes...)
	s.awaitCommand(fmt.Sprintf(`format: +%d `, formatNow), "cluster", "status")
	s.allocate()
	enter(seqdserver.BinaryForTest(t), steps[0].Commands...)

	for _, n := range s.nodes {
		s.stop(n)
	}
	for _, n := range s.nodes {
		n.binary = old
		s.start(n, flags...)
		s.await("newer version of seqd", n.Tail)
		<-n.Done()
		n.Process = nil
		must.OK(t, os.RemoveAll(n.dir))
	}

	enter(old, steps[1].Commands...)
	enter(old, restore)
	if archived {
		s.postgres("DROP TABLE seqd.seqd_archive")
	}

	s.restartAll(flags...)
	s.awaitCommand(`^1 degraded: on hold`, "health")
	file := fmt.Sprintf(goingBackFile, s.nodes[0].sql, s.pg.DSN("postgres"), s.calls)
	must.OK(t, os.WriteFile(filepath.Join(dir, "ids.yaml"), []byte(file), 0o600))
	enter(old, steps[2].Commands...)

	s.allocate()
	s.awaitCommand(`^0 healthy: all 3 nodes`, "health")
	if archived {
		s.awaitAttached()
	}
}
