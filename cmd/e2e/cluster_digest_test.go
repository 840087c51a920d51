package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"hash/crc64"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/proc"
	"seqd/engine"
	"seqd/raftfsm/codec"
)

// awaitMatchingReplicas waits until the last node has found, since its start, that its state matches all others.
func awaitMatchingReplicas(t *testing.T, c *seqdserver.Cluster) {
	t.Helper()
	last := len(c.Nodes) - 1
	for i := range last {
		seqdserver.Eventually(t, "the replicas are compared", func() bool {
			log := c.Nodes[last].Tail()
			log = log[strings.LastIndex(log, "--- restart ---"):]
			if strings.Contains(log, "replicas differ") {
				t.Fatal("the replicas differ")
			}
			return strings.Contains(log, `"replicas match" node=`+seqdserver.NodeID(i))
		})
	}
}

// advanceReplica advances the sequences and keys of one follower, by rewriting its snapshot.
func advanceReplica(t *testing.T, c *seqdserver.Cluster, i int) {
	must.OK(t, c.AwaitApplied())
	_, err := c.Command(i, "snapshot")
	must.OK(t, errors.Join(err, c.Stop(i)))
	snapshots, err := filepath.Glob(filepath.Join(c.DataDir(i), "snapshots", "*"))
	must.OK(t, err)
	for _, dir := range snapshots {
		stateFile, metaFile := filepath.Join(dir, "state.bin"), filepath.Join(dir, "meta.json")
		b, err := os.ReadFile(stateFile)
		must.OK(t, err)
		header, store, cluster, err := codec.ReadSnapshot(bytes.NewReader(b))
		must.OK(t, err)
		store.Apply(header.Index, &engine.SkipAll{Steps: 1e12})
		state, sum := &bytes.Buffer{}, crc64.New(crc64.MakeTable(crc64.ECMA))
		must.OK(t, codec.WriteSnapshot(io.MultiWriter(state, sum), header, store, cluster))
		var meta map[string]any
		b, err = os.ReadFile(metaFile)
		must.OK(t, errors.Join(err, json.Unmarshal(b, &meta)))
		meta["Size"], meta["CRC"] = state.Len(), sum.Sum(nil)
		b, err = json.Marshal(meta)
		must.OK(t, errors.Join(err, os.WriteFile(metaFile, b, 0o600), os.WriteFile(stateFile, state.Bytes(), 0o600)))
	}
	must.OK(t, errors.Join(c.Restart(i), c.AwaitVoters()))
}

// TestReplicasDiffer lets a minority return values that the majority has not reached, and follows the runbook.
func TestReplicasDiffer(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.NeedsProgram)
	psql := pgserver.Program(t, "psql")
	c := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{DataDir: t.TempDir(), Args: []string{"--admin-listen", "127.0.0.1:0"}})
	_, err := pgserver.Connect(t, c.DSN(0)).Exec(t.Context(), `CREATE EXTENSION seqd_keys; CREATE SEQUENCE s;
		CREATE SEQUENCE mixed MAXVALUE 1000000000000000; SECURITY LABEL ON SEQUENCE mixed IS 'values=shuffled';
		CREATE SCHEMA "A b"; CREATE SEQUENCE "A b"."it's" INCREMENT -2`)
	must.OK(t, err)
	allocate := func(node int) []int64 {
		return queryColumn[int64](t, pgserver.Connect(t, c.DSN(node)),
			`SELECT unnest(ARRAY[nextval('s'), nextval('s', 'k'), -nextval('"A b"."it''s"'), -nextval('"A b"."it''s"', 'k')])`)
	}
	allocate(0)
	advanceReplica(t, c, 2)
	for i, s := range c.Nodes {
		awaitAdminPage(t, s, "/metrics", http.StatusOK, "\nseqd_replicas_differ 1")
		awaitHealth(t, c.Peer(i), 1, `"node1" and "node3" had different data`)
		awaitAdminPage(t, s, "/readyz", http.StatusOK, "ok")
	}
	_, err = c.Command(0, "transfer", seqdserver.NodeID(2))
	must.OK(t, err)
	used := allocate(2)

	mergeReplicas(t, c, psql)
	for i, v := range allocate(1) {
		if v <= used[i] {
			t.Errorf("counter %d returned %d after %d", i, v, used[i])
		}
	}
	awaitMatchingReplicas(t, c)
	awaitHealth(t, c.Peer(1), 0, "healthy")
	awaitAdminPage(t, c.Nodes[2], "/metrics", http.StatusOK, "\nseqd_replicas_differ 0")
}

// runbook runs the commands in the runbook's section on replicas that differ.
type runbook struct {
	t                     *testing.T
	c                     *seqdserver.Cluster
	blocks                []manual.Block
	psql, backups, copies string
	ids, port             string // The new cluster's connection string, and the port of the backup that is being read.
}

func newRunbook(t *testing.T, c *seqdserver.Cluster, psql string) *runbook {
	return &runbook{t: t, c: c, psql: psql, backups: t.TempDir(), copies: t.TempDir(),
		blocks: manual.Blocks(manual.Section(t, "docs/runbook.md", "Replicas differ"))}
}

// run runs commands with the given node in place of db2.
func (r *runbook) run(node int, commands ...string) {
	r.t.Helper()
	script := strings.NewReplacer("/backups", r.backups, "/srv", r.copies, "db2", seqdserver.NodeID(node), "6434", r.port,
		"seqd backup", `"$BIN" backup --node `+r.c.Peer(node), "seqd ", `"$BIN" `, "psql ", `"$PSQL" -X `).Replace(strings.Join(commands, "\n"))
	ctx, cancel := context.WithTimeout(r.t.Context(), seqdserver.StartTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-ec", script)
	cmd.Env = append(proc.Environment(), "IDS="+r.ids, "PSQL="+r.psql, "BIN="+seqdserver.BinaryForTest(r.t))
	if out, err := cmd.CombinedOutput(); err != nil {
		r.t.Fatalf("%s\n%v\n%s", script, err, out)
	}
}

// advancePast advances the new cluster past a node's data, which must be in the directory /srv/db2.
func (r *runbook) advancePast(node int) {
	addr := ports.AddrForTest(r.t)
	serve := strings.NewReplacer("/srv/db2", filepath.Join(r.copies, seqdserver.NodeID(node)), "127.0.0.1:6434", addr).Replace(r.blocks[1].Commands[1])
	other := seqdserver.Cmd(r.t.Context(), strings.Fields(serve)[1:]...)
	must.OK(r.t, other.Start())
	_, r.port, _ = strings.Cut(addr, ":")
	r.run(node, "until psql -h 127.0.0.1 -p 6434 -U postgres -c ''; do sleep 0.1; done")
	r.run(node, r.blocks[2].Commands...)
	must.OK(r.t, errors.Join(other.Process.Signal(os.Interrupt), other.Wait()))
}

// mergeReplicas runs the commands of the runbook. It omits the steps of the restore procedure that read the data of an
// application, so only those commands can advance the sequences.
func mergeReplicas(t *testing.T, c *seqdserver.Cluster, psql string) {
	r := newRunbook(t, c, psql)
	for i := range c.Nodes {
		r.run(i, r.blocks[0].Commands...)
	}
	must.OK(t, c.StopAll())
	for i := range c.Nodes {
		must.OK(t, os.Rename(c.DataDir(i), c.DataDir(i)+".old"))
	}
	seqdserver.RunForTest(t, "restore", filepath.Join(r.backups, "node1"), "--data-dir", c.DataDir(0), "--node-id", "node1")
	restored := seqdserver.ForTest(t, seqdserver.Options{DataDir: c.DataDir(0)})
	r.ids = restored.DSN()
	for _, i := range []int{2, 1} { // The second copy is behind, and must not move anything back.
		r.run(i, r.blocks[1].Commands[0])
		r.advancePast(i)
	}
	r.run(0, `psql "$IDS" -c "SELECT seqd.resume(sequence) FROM seqd.suspended_sequences WHERE missing = 'keys'"`)
	must.OK(t, errors.Join(restored.Stop(), c.Restart(0), c.Rejoin(1, 0), c.Rejoin(2, 0)))
}
