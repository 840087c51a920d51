package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"hash/crc64"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/raftfsm/codec"
)

// awaitMatchingReplicas waits until the last node has found, since its start, that its state matches all others.
func awaitMatchingReplicas(t *testing.T, c *seqdserver.Cluster) {
	t.Helper()

	last := len(c.Nodes) - 1
	for i := range last {
		sqltest.Eventually(t, "the replicas are compared", func() bool {
			log := c.Nodes[last].Tail()
			log = log[strings.LastIndex(log, "--- restart ---"):]
			if strings.Contains(log, "replicas differ") {
				t.Fatal("the replicas differ")
			}
			return strings.Contains(log, `"replicas match" node=`+seqdserver.NodeID(i))
		})
	}
}

// confirmEveryNode makes each node the leader in turn, so that the others compare their fingerprints with it.
func confirmEveryNode(t *testing.T, c *seqdserver.Cluster) {
	t.Helper()

	for i, s := range c.Nodes {
		sqltest.Eventually(t, "the next node leads", func() bool {
			_, err := c.Command(i, "transfer", seqdserver.NodeID(i))
			return err == nil
		})
		sqltest.Column[int64](sqltest.Connect(t, c.DSN(i)), "SELECT nextval('one')")
		if strings.Contains(s.Tail(), "replicas differ") {
			t.Fatalf("false alarm:\n%s", s.Tail())
		}
	}
}

// advanceReplica advances the sequences and keys of one follower, by rewriting its snapshot. If byEntry is true, it
// also changes the hash, as a wrong log entry would have.
func advanceReplica(t *testing.T, c *seqdserver.Cluster, i int, byEntry bool) {
	must.OK(t, c.AwaitApplied())
	_, err := c.Command(i, "snapshot")
	must.OK(t, errors.Join(err, c.Stop(i)))
	snapshots, err := filepath.Glob(filepath.Join(c.DataDir(i), "snapshots", "*"))
	must.OK(t, err)

	for _, dir := range snapshots {
		stateFile := filepath.Join(dir, "state.bin")
		metaFile := filepath.Join(dir, "meta.json")
		b, err := os.ReadFile(stateFile)
		must.OK(t, err)
		header, store, cluster, err := codec.ReadSnapshot(bytes.NewReader(b))
		must.OK(t, err)
		store.Apply(header.Index, &engine.SkipAll{Steps: 1e12})

		if byEntry {
			cluster.Hash++
		}

		state := &bytes.Buffer{}
		sum := crc64.New(crc64.MakeTable(crc64.ECMA))
		must.OK(t, codec.WriteSnapshot(io.MultiWriter(state, sum), header, store, cluster))
		var meta map[string]any
		b, err = os.ReadFile(metaFile)
		must.OK(t, errors.Join(err, json.Unmarshal(b, &meta)))
		meta["Size"], meta["CRC"] = state.Len(), sum.Sum(nil)
		b, err = json.Marshal(meta)
		must.OK(t, errors.Join(err, os.WriteFile(metaFile, b, 0o600), os.WriteFile(stateFile, state.Bytes(), 0o600)))
	}

	must.OK(t, c.Restart(i))
}

// differingCluster starts three nodes with sequences of several kinds. The function allocates a value of each on a
// node. All values ascend, and for the shuffled sequence it returns the position.
func differingCluster(t *testing.T) (c *seqdserver.Cluster, allocate func(node int) []int64) {
	c = seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{
		DataDir: t.TempDir(),
		Args:    []string{"--admin-listen", "127.0.0.1:0"},
	})
	sqltest.Connect(t, c.DSN(0)).Exec(`CREATE EXTENSION seqd_keys; CREATE SEQUENCE s;
		CREATE SEQUENCE mixed MAXVALUE 1000000000000000; SECURITY LABEL ON SEQUENCE mixed IS 'values=shuffled';
		CREATE SCHEMA "A b"; CREATE SEQUENCE "A b"."it's" INCREMENT -2`)
	return c, func(node int) []int64 {
		return sqltest.Column[int64](sqltest.Connect(t, c.DSN(node)),
			`SELECT unnest(ARRAY[nextval('s'), nextval('s', 'k'),
			-nextval('"A b"."it''s"'), -nextval('"A b"."it''s"', 'k'), seqd.position_of('mixed', nextval('mixed'))])`)
	}
}

// TestReplicasDiffer lets a minority return values that the majority has not reached, and follows the runbook. Only the
// digest can find this difference.
func TestReplicasDiffer(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c, allocate := differingCluster(t)
	allocate(0)
	advanceReplica(t, c, 2, false)
	must.OK(t, c.AwaitVoters())

	for i, s := range c.Nodes {
		awaitAdminPage(t, s, "/metrics", http.StatusOK, "\nseqd_replicas_differ 1")
		awaitHealth(t, c.Peer(i), 1, `"node1" and "node3" had different data`)
		awaitAdminPage(t, s, "/readyz", http.StatusOK, "ok")
	}

	_, err := c.Command(0, "transfer", seqdserver.NodeID(2))
	must.OK(t, err)
	used := allocate(2)

	stopForMerge(t, c, 0, 1, 2)
	mergeReplicas(t, c)

	for i, v := range allocate(1) {
		if v <= used[i] {
			t.Errorf("counter %d returned %d after %d", i, v, used[i])
		}
	}

	awaitMatchingReplicas(t, c)
	awaitHealth(t, c.Peer(1), 0, "healthy")
	awaitAdminPage(t, c.Nodes[2], "/metrics", http.StatusOK, "\nseqd_replicas_differ 0")
}

// TestWrongAndFailedNode stops a cluster with one node that has applied a wrong entry and one that has failed, and
// follows the runbook without a leader.
func TestWrongAndFailedNode(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c, allocate := differingCluster(t)
	allocate(0)
	advanceReplica(t, c, 2, true)
	awaitAdminPage(t, c.Nodes[2], "/readyz", http.StatusServiceUnavailable, "docs/runbook.md#replicas-differ")
	awaitAdminPage(t, c.Nodes[2], "/metrics", http.StatusOK, `seqd_unavailable{reason="differs"} 1`)
	awaitHealth(t, c.Peer(0), 1, `"node3" at `+c.Peer(2)+" cannot serve: this node's data differs")
	awaitRejection(t, c.DSN(2))

	out, err := seqdserver.Cmd(t.Context(), "backup", filepath.Join(t.TempDir(), "b"), "--node", c.Peer(2)).
		CombinedOutput()
	if err != nil ||
		!strings.Contains(string(out), "warning: back up another node too") {
		t.Errorf("a backup of the wrong node returned %v: %s", err, out)
	}

	// The wrong node cannot campaign, so a leader is elected only if the other survivor's log is at least as long.
	must.OK(t, c.Stop(2))
	allocate(1)
	must.OK(t, errors.Join(c.Kill9(0), c.Restart(2)))
	awaitRejection(t, c.DSN(2))
	awaitAdminPage(t, c.Nodes[1], "/metrics", http.StatusOK, `seqd_unavailable{reason="unconfirmed"} 1`)
	awaitHealth(t, c.Peer(1), 2, "docs/runbook.md#replicas-differ")

	stopForMerge(t, c, 1, 2)
	preview := seqdserver.RunForTest(t, "cluster", "recover", "--data-dir", c.DataDir(1),
		"--merge", c.DataDir(0), "--dry-run")
	if strings.Count(preview, "pass its data directory with --merge") != 1 ||
		!strings.Contains(preview, `WARNING: node "node3"`) {
		t.Errorf("a recovery that omits a directory prints:\n%s", preview)
	}

	mergeReplicas(t, c)
	for i, v := range allocate(2) {
		if v <= 1e12 {
			t.Errorf("counter %d returned %d, which the wrong node had passed", i, v)
		}
	}

	awaitHealth(t, c.Peer(2), 0, "healthy")
}

// awaitRejection waits until a node whose data differs returns no values. If it has found the difference before it
// first caught up with the leader, it already rejects the login.
func awaitRejection(t *testing.T, dsn string) {
	t.Helper()

	sqltest.Eventually(t, "the wrong node rejects nextval", func() bool {
		_, err := sqltest.TryRun(t.Context(), dsn, "SELECT nextval('s')")
		return err != nil && strings.Contains(err.Error(), "its data differs from the cluster's (SQLSTATE 57P03)")
	})
}

// runbookStep runs a block of commands from a section of the manual on the given node.
func runbookStep(t *testing.T, c *seqdserver.Cluster, page, heading string, block, node int) {
	t.Helper()

	step := manual.Blocks(manual.Section(t, page, heading))[block]
	here := strings.NewReplacer("/var/lib/seqd", `"$DB1"`, "/srv/db2", `"$DB2"`, "/srv/db3", `"$DB3"`,
		"sudo seqd cluster snapshot", `"$BIN" cluster snapshot --node `+c.Peer(node), "sudo seqd ", `"$BIN" `)
	env := []string{
		"BIN=" + seqdserver.BinaryForTest(t),
		"DB1=" + c.DataDir(0),
		"DB2=" + c.DataDir(1),
		"DB3=" + c.DataDir(2),
	}

	for i, command := range step.Commands {
		out := runScript(t, "", here.Replace(command), env...)
		must.OK(t, manual.CheckOutput(command, step.Shown[i], out))
	}
}

// stopForMerge performs the first step of the runbook on the nodes that are running.
func stopForMerge(t *testing.T, c *seqdserver.Cluster, running ...int) {
	for _, i := range running {
		runbookStep(t, c, "docs/runbook.md", "Replicas differ", 0, i)
	}
	for _, i := range running {
		must.OK(t, c.Stop(i))
	}
}

// mergeReplicas performs the remaining steps, and keeps the definitions of the first node. It resumes the sequences
// without advancing them, which the manual forbids, so that the callers see how far the merge alone has moved them.
func mergeReplicas(t *testing.T, c *seqdserver.Cluster) {
	for block := range 2 {
		runbookStep(t, c, "docs/backup-and-recovery.md", "Merging the nodes' data", block, 0)
	}

	for i, pattern := range []string{"before-*/raft.db", "raft.db", "raft.db"} {
		if kept, _ := filepath.Glob(filepath.Join(c.DataDir(i), pattern)); len(kept) != 1 {
			t.Errorf("the recovery has kept the files %q of node %d", kept, i)
		}
	}

	must.OK(t, errors.Join(c.Restart(0), c.Rejoin(1, 0), c.Rejoin(2, 0)))
	awaitHealth(t, c.Peer(0), 1, "end the hold with seqd advance ids.yaml --resume")
	sqltest.EndHold(t, c.DSN(0))
}
