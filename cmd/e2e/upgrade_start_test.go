package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// The server of release 1.1.0 creates a cluster in an empty directory. These tests check how this build starts on such
// directories, and beside such servers.

// olderRelease is the commit of 1.1.0, which cannot share a cluster with this build.
const olderRelease = "05f2f0c15"

// thisBuild selects the binary under test in installation.launch.
const thisBuild = ""

// installation is a data directory and its addresses, on which different releases run in turn.
type installation struct {
	*seqdserver.Server
	t               *testing.T
	dir, addr, peer string
}

func newInstallation(t *testing.T) *installation {
	return &installation{
		t:    t,
		dir:  filepath.Join(t.TempDir(), "data"),
		addr: ports.AddrForTest(t),
		peer: ports.AddrForTest(t),
	}
}

// newInstallations also returns the flag --join with all their addresses.
func newInstallations(t *testing.T, count int) (all []*installation, join string) {
	var peers []string
	for i := range count {
		all = append(all, newInstallation(t))
		peers = append(peers, all[i].peer)
	}
	return all, "--join=" + strings.Join(peers, ",")
}

// launch starts a server, and never runs seqd init.
func (n *installation) launch(binary string, flags ...string) {
	n.Server = seqdserver.LaunchForTest(n.t, seqdserver.Options{
		DataDir: n.dir,
		Listen:  n.addr,
		Args:    append([]string{"--cluster-listen", n.peer}, flags...),
		Binary:  binary,
		Empty:   true,
	})
}

// serve is like launch, and waits until the server is ready.
func (n *installation) serve(binary string, flags ...string) {
	n.t.Helper()
	n.launch(binary, flags...)
	must.OK(n.t, n.AwaitReady())
}

// wantRefusal waits until a login fails with 57P03 (cannot_connect_now) and the text. No login may succeed.
func (n *installation) wantRefusal(text string) {
	n.t.Helper()
	sqltest.Eventually(n.t, "a login fails with "+text, func() bool {
		_, err := sqltest.TryRun(n.t.Context(), "postgres://postgres@"+n.addr+"/postgres?sslmode=disable", "SELECT")
		if err == nil {
			n.t.Fatalf("the server on %s accepts clients", n.dir)
		}
		refusal, ok := errors.AsType[*pgconn.PgError](err)
		return ok && refusal.Code == "57P03" && strings.Contains(refusal.Message+" "+refusal.Detail, text)
	})
}

// nextFrom checks that the sequence s returns at least the given value, and returns the least one for the next call.
func (n *installation) nextFrom(least int64) int64 {
	n.t.Helper()

	got := sqltest.Value[int64](sqltest.Connect(n.t, n.DSN()), "SELECT nextval('s')")
	if got < least {
		n.t.Fatalf("nextval returned %d, want at least %d", got, least)
	}

	return got + 1
}

type storedIDs struct{ Cluster, Node string }

func (n *installation) ids() (ids storedIDs) {
	n.t.Helper()
	text, err := os.ReadFile(filepath.Join(n.dir, "identity.json"))
	must.OK(n.t, errors.Join(err, json.Unmarshal(text, &ids)))
	if ids.Cluster == "" || ids.Node == "" {
		n.t.Fatalf("the identity is incomplete: %s", text)
	}
	return ids
}

func (n *installation) wantIDs(want storedIDs) {
	n.t.Helper()
	if got := n.ids(); got != want {
		n.t.Fatalf("the IDs have changed from %v to %v", want, got)
	}
}

// releaseForTest makes a test slow and parallel, and returns the binary of a release.
func releaseForTest(t *testing.T, commit string) string {
	t.Parallel()
	testskip.Slow(t, testskip.NeedsRelease)
	return seqdserver.ReleaseForTest(t, commit)
}

// TestUpgradeOfBlankCluster upgrades a standalone server on which nothing was ever created.
func TestUpgradeOfBlankCluster(t *testing.T) {
	old := releaseForTest(t, olderRelease)

	for name, upgrade := range map[string]func(*installation){
		"init before the start": func(n *installation) {
			must.OK(n.t, n.Stop())
			seqdserver.RunForTest(n.t, "init", "--data-dir", n.dir, "--listen", n.addr)
			n.launch(thisBuild)
		},
		"init beside the server, after a crash": func(n *installation) {
			must.OK(n.t, n.Kill9())
			n.launch(thisBuild)
			n.wantRefusal(n.dir + " is empty")
			must.OK(n.t, n.Init())
		},
		"existing-cluster": func(n *installation) {
			must.OK(n.t, n.Stop())
			n.serve(old, "--existing-cluster")
			must.OK(n.t, n.Stop())

			n.launch(thisBuild, "--existing-cluster")
			n.wantRefusal(n.dir + " is empty")
			if err := n.Init(); err == nil || !strings.Contains(err.Error(), "existing-cluster forbids") {
				n.t.Fatalf("seqd init returned %v, want a refusal", err)
			}

			must.OK(n.t, n.Stop())
			n.launch(thisBuild)
			n.wantRefusal(n.dir + " is empty")
			must.OK(n.t, n.Init())
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			n := newInstallation(t)
			n.serve(old)
			sqltest.Run(t, n.DSN(), "SELECT count(*) FROM pg_sequences") // A query creates nothing.
			blank := n.ids()

			upgrade(n)
			must.OK(t, n.AwaitReady())
			sqltest.Run(t, n.DSN(), "CREATE SEQUENCE s")
			if n.ids().Cluster == blank.Cluster {
				t.Error("the server has kept the blank cluster")
			}
		})
	}
}

// TestUpgradeOfAlmostBlankCluster upgrades standalone servers that have no sequence, but have been used.
func TestUpgradeOfAlmostBlankCluster(t *testing.T) {
	old := releaseForTest(t, olderRelease)

	for _, sql := range []string{
		"BEGIN; CREATE SEQUENCE s; COMMIT; SELECT nextval('s'); DROP SEQUENCE s",
		"ALTER ROLE postgres PASSWORD 'secret'",
		"SELECT * FROM seqd.lease('workers', '1 hour')",
	} {
		n := newInstallation(t)
		n.serve(old)
		sqltest.Run(t, n.DSN(), sql)
		ids := n.ids()
		must.OK(t, n.Stop())

		if _, err := seqdserver.Run("init", "--data-dir", n.dir, "--listen", n.addr); err == nil ||
			!strings.Contains(err.Error(), "already holds a cluster") {
			t.Fatalf("after %s, seqd init returned %v, want a refusal", sql, err)
		}

		n.serve(thisBuild, "--existing-cluster")
		n.wantIDs(ids)
	}
}

// TestGrowingBesideBlankNode gives --join to a standalone server with data. The other machine runs the blank cluster
// that the package of 1.1.0 has created.
func TestGrowingBesideBlankNode(t *testing.T) {
	old := releaseForTest(t, olderRelease)

	nodes, join := newInstallations(t, 2)
	used, blank := nodes[0], nodes[1]
	used.serve(old)
	blank.serve(old)
	sqltest.Run(t, used.DSN(), "CREATE SEQUENCE s")
	next := used.nextFrom(1)
	ids := used.ids()

	must.OK(t, used.Stop())
	used.launch(thisBuild, join)

	// A node of 1.1.0 does not report that it is blank, so the other way must be mentioned, with its condition.
	err := used.AwaitReady()
	advice, _, _ := strings.Cut(fmt.Sprint(err), "Only if that cluster has the data that your clients need")
	if !strings.Contains(advice, "To keep this node's data, stop all nodes of that cluster, move their data") ||
		strings.Contains(advice, used.dir) {
		t.Fatalf("got %v, want the advice to keep this node's data", err)
	}

	must.OK(t, blank.Stop())
	// This build treats a blank directory as empty.
	blank.launch(thisBuild, join)
	used.serve(thisBuild, join)
	must.OK(t, blank.AwaitReady())
	used.wantIDs(ids)
	blank.nextFrom(next)
}
