package e2e

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// These tests follow "Older clusters" in docs/upgrading.md. Each upgrades one node of a cluster in format 13 too early,
// and then takes one of the remedies that the node names.

// olderCluster is a cluster that release 1.1.0 has created, with the settings from the manual of that release.
type olderCluster struct {
	t      *testing.T
	voters []*installation
	join   string // The flag --join with the addresses of the voters.
	ids    map[*installation]storedIDs
	next   int64 // The least value that the sequence s may return.
}

func newOlderCluster(t *testing.T, binary string) *olderCluster {
	c := &olderCluster{t: t, ids: map[*installation]storedIDs{}, next: 1}
	c.voters, c.join = newInstallations(t, 3)
	for _, n := range c.voters {
		n.launch(binary, c.join, "--bootstrap-expect=3")
	}

	for _, n := range c.voters {
		must.OK(t, n.AwaitReady())
		c.ids[n] = n.ids()
	}

	awaitHealth(t, c.voters[0].peer, 0, "healthy: all 3 nodes")
	sqltest.Run(t, c.voters[0].DSN(), "CREATE SEQUENCE s")
	c.check()
	return c
}

// launch starts a stopped voter, and does not wait for it.
func (c *olderCluster) launch(n *installation, binary string) {
	n.launch(binary, c.join, "--bootstrap-expect=3", "--existing-cluster")
}

// serve starts a stopped voter, and checks the cluster.
func (c *olderCluster) serve(n *installation, binary string) {
	c.t.Helper()
	c.launch(n, binary)
	must.OK(c.t, n.AwaitReady())
	c.check()
}

// roll installs a release on one voter at a time.
func (c *olderCluster) roll(binary string) {
	c.t.Helper()
	for _, n := range c.voters {
		must.OK(c.t, n.Stop())
		c.serve(n, binary)
	}
}

// upgradeAtOnce stops the given voters, which must be all that are running, and starts every voter with this build.
func (c *olderCluster) upgradeAtOnce(running ...*installation) {
	c.t.Helper()
	for _, n := range running {
		must.OK(c.t, n.Stop())
	}
	for _, n := range c.voters {
		c.launch(n, thisBuild)
	}

	for _, n := range c.voters {
		must.OK(c.t, n.AwaitReady())
	}
	c.check()
}

// check waits until every voter serves, and checks that it has kept its identity and returns a new value.
func (c *olderCluster) check() {
	c.t.Helper()
	for _, n := range c.voters {
		c.awaitStatus(fmt.Sprintf(`(?m)%s +(leader|voter) .* up$`, regexp.QuoteMeta(n.peer)))
	}

	for _, n := range c.voters {
		n.wantIDs(c.ids[n])
		c.next = n.nextFrom(c.next)
	}
}

// awaitStatus waits until the output of seqd cluster status matches a pattern, and returns its last group.
func (c *olderCluster) awaitStatus(pattern string) string {
	c.t.Helper()

	var out string
	var err error
	for range seqdserver.Attempts() {
		out, err = seqdserver.Run("cluster", "status", "--node", c.voters[0].peer)
		if m := regexp.MustCompile(pattern).FindStringSubmatch(out); m != nil {
			return m[len(m)-1]
		}
	}

	c.t.Fatalf("the status does not match %s: %v\n%s", pattern, err, out)
	return ""
}

func (c *olderCluster) awaitFormat(format int) {
	c.t.Helper()
	c.awaitStatus(fmt.Sprintf(`(?m)^format: +%d `, format))
}

// wantCrash runs a server until it exits, and checks its output. The harness would report such a crash as a bug.
func (n *installation) wantCrash(binary, text string, flags ...string) {
	ctx, cancel := context.WithTimeout(n.t.Context(), seqdserver.StartTimeout)
	defer cancel()

	cmd := seqdserver.Cmd(ctx, append(flags, "--data-dir", n.dir, "--listen", n.addr, "--cluster-listen", n.peer)...)
	cmd.Path = binary
	if out, _ := cmd.CombinedOutput(); ctx.Err() != nil || !strings.Contains(string(out), text) {
		n.t.Fatalf("the server has not exited with %q:\n%.2000s", text, out)
	}
}

func TestUpgradeFromOlderRelease(t *testing.T) {
	older := releaseForTest(t, olderRelease)
	previous := seqdserver.ReleaseForTest(t, previousRelease)

	for name, remedy := range map[string]func(c *olderCluster, early *installation){
		"stop all nodes": func(c *olderCluster, _ *installation) { c.upgradeAtOnce(c.voters[:2]...) },
		"through the previous release": func(c *olderCluster, early *installation) {
			c.serve(early, older) // The attempt has not changed the directory's format.
			c.roll(previous)
			c.awaitFormat(formatNow)
			c.roll(thisBuild)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			c := newOlderCluster(t, older)
			early := c.voters[2]
			must.OK(t, early.Stop())
			c.launch(early, thisBuild)

			const want = "supports only data formats up to 13, but this release needs format 14; " +
				"stop all nodes, upgrade them and start them, or upgrade every node to 2.0.0 first"
			if err := early.AwaitReady(); err == nil || !strings.Contains(err.Error(), want) {
				t.Fatalf("the node starts with %v, want %q", err, want)
			}

			c.next = c.voters[0].nextFrom(c.next)
			remedy(c, early)
			c.awaitFormat(formatNow)
			awaitHealth(t, early.peer, 0, "healthy: all 3 nodes")
		})
	}
}

// TestUpgradeWithDeadMember upgrades a cluster of the previous release that a dead non-voter has kept at format 13.
// The node that is upgraded too early is a non-voter too, because as a leader it would raise the format itself.
func TestUpgradeWithDeadMember(t *testing.T) {
	older := releaseForTest(t, olderRelease)
	previous := seqdserver.ReleaseForTest(t, previousRelease)

	for name, remedy := range map[string]func(c *olderCluster, early, dead *installation){
		"remove the member": func(c *olderCluster, early, dead *installation) {
			name := c.awaitStatus(`(?m)^(\S+) +` + regexp.QuoteMeta(dead.peer) + ` `)
			seqdserver.RunForTest(c.t, "cluster", "remove", name, "--node", early.peer)
			c.awaitFormat(formatNow)
			c.roll(thisBuild)
		},
		"start the member": func(c *olderCluster, _, dead *installation) {
			dead.serve(thisBuild, c.join, "--non-voter")
			c.awaitFormat(formatNow)
			c.roll(thisBuild)
		},
		"go back first": func(c *olderCluster, early, dead *installation) {
			must.OK(c.t, early.Stop())
			early.serve(previous, c.join, "--non-voter") // The attempt has left the directory usable.
			dead.serve(previous, c.join, "--non-voter")
			c.awaitFormat(formatNow)
			c.roll(thisBuild)
		},
		"stop all nodes": func(c *olderCluster, early, dead *installation) {
			must.OK(c.t, early.Stop())
			c.upgradeAtOnce(c.voters...)
			dead.wantCrash(older, "format version", c.join, "--non-voter")
			for _, n := range []*installation{early, dead} {
				n.serve(thisBuild, c.join, "--non-voter")
				c.next = n.nextFrom(c.next)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			c := newOlderCluster(t, older)
			early, dead := newInstallation(t), newInstallation(t)
			dead.serve(older, c.join, "--non-voter")
			must.OK(t, dead.Kill9())
			c.roll(previous)
			early.serve(previous, c.join, "--non-voter")
			c.awaitFormat(13)

			must.OK(t, early.Stop())
			early.launch(thisBuild, c.join, "--non-voter")

			const want = "the cluster has not switched to data format 14, which this release needs; " +
				"upgrade and start the members that are down, or remove them, or stop all nodes, upgrade them and start them"
			awaitHealth(t, early.peer, 2, want)
			early.wantRefusal(want)
			c.next = c.voters[0].nextFrom(c.next)

			remedy(c, early, dead)
			c.awaitFormat(formatNow)
			awaitHealth(t, early.peer, 0, "healthy")
			sqltest.Run(t, "postgres://postgres@"+early.addr+"/postgres?sslmode=disable", "CREATE SEQUENCE other")
		})
	}
}

// TestStandaloneServerOfOlderRelease checks that the server switches at its first start. Release 1.1.0 must then reject
// the directory, and leave it usable.
func TestStandaloneServerOfOlderRelease(t *testing.T) {
	older := releaseForTest(t, olderRelease)

	n := newInstallation(t)
	n.serve(older)
	sqltest.Run(t, n.DSN(), "CREATE SEQUENCE s")
	next := n.nextFrom(1)
	must.OK(t, n.Stop())
	n.serve(thisBuild)
	next = n.nextFrom(next)
	must.OK(t, n.Stop())

	n.launch(older, "--existing-cluster")
	if err := n.AwaitReady(); err == nil || !strings.Contains(err.Error(), "The data is intact") {
		t.Fatalf("release 1.1.0 starts with %v, want an error about the format", err)
	}

	n.serve(thisBuild)
	n.nextFrom(next)
}

// TestBackupOfOlderRelease restores a backup of 1.1.0, which only the program of that release can take.
func TestBackupOfOlderRelease(t *testing.T) {
	older := releaseForTest(t, olderRelease)

	n := newInstallation(t)
	n.serve(older)
	sqltest.Run(t, n.DSN(), "CREATE SEQUENCE s")
	next := n.nextFrom(1)

	dir := t.TempDir()
	if _, err := seqdserver.Run("backup", dir+"/backup", "--node", n.peer); err == nil ||
		!strings.Contains(err.Error(), "take the backup with the seqd of that release") {
		t.Fatalf("seqd backup returned %v, want an error about the node's release", err)
	}

	runScript(t, dir, `"$BIN" backup backup --node `+n.peer, "BIN="+older)
	must.OK(t, n.Stop())

	restored := newInstallation(t)
	seqdserver.RunForTest(t, "restore", dir+"/backup", "--data-dir", restored.dir)
	restored.serve(thisBuild)
	sqltest.EndHold(t, restored.DSN())
	restored.nextFrom(next)
}
