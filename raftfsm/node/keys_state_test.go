package node

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/logtest"
	"seqd/raftfsm/node/recovery"
	"seqd/raftfsm/peer"
)

// TestKeysSurviveLoadSkipAndRestore follows keys through a chunked commit, cluster skip, a recovery and a restore.
func TestKeysSurviveLoadSkipAndRestore(t *testing.T) {
	const keys = 20000
	dir := t.TempDir()
	n := open(t, Config{DataDir: dir})
	id := create(t, n, "invoices", nil)

	commit := func(n *Node, change func(*engine.Tx, *engine.Sequence) error) {
		t.Helper()
		tx := engine.Begin(n.Catalog(), id.Database, nil)
		if err := change(tx, tx.Get(engine.RelationKey(id.Sequence)).(*engine.Sequence)); err != nil {
			t.Fatal(err)
		}
		if r, err := n.Propose(t.Context(), tx.Commit()); err != nil || r.Err != nil {
			t.Fatal(err, r.Err)
		}
	}

	allocate := func(n *Node) engine.KeyResult {
		t.Helper()
		r, err := n.Propose(t.Context(), &engine.Allocate{
			Room:  1 << 20,
			Calls: []engine.KeyCall{{ID: id, Keys: []string{"7", "new"}}},
		})
		if err != nil {
			t.Fatal(err)
		}
		return r.Keys[0]
	}

	before := n.raft.LastIndex()
	commit(n, func(tx *engine.Tx, seq *engine.Sequence) error {
		for i := range keys {
			if err := tx.LoadKey(seq, fmt.Sprint(i), 10); err != nil {
				return err
			}
		}
		return tx.Put(logtest.KeysExtension())
	})

	if entries := n.raft.LastIndex() - before; entries < 3 || n.fsm.KeyUsage().Keys != keys {
		t.Errorf("%d entries loaded %+v", entries, n.fsm.KeyUsage())
	}

	steps := uint64(100)
	r, err := n.Admin().Skip(t.Context(), peer.SkipRequest{Steps: &steps})
	if err != nil || r.Keys != keys || r.KeysAtLimit != 0 {
		t.Errorf("cluster skip returned %+v, %v", r, err)
	}

	for _, f := range restoreAndRecover(t, n, dir) {
		path, err := f.WriteChecklist()
		checklist, _ := os.ReadFile(path)
		if err != nil || !strings.Contains(f.Summary(), "postgres: public.invoices: 20000 keys") ||
			!strings.HasSuffix(string(checklist), "suspended_keys\tpostgres\tpublic.invoices\t\t\t\n") {
			t.Errorf("%v\n%s\n%s", err, f.Summary(), checklist)
		}

		n := openAt(t, f.DataDir)
		if r := allocate(n); r.Err == nil || r.Err.Code != sqlstate.ObjectNotInPrerequisiteState {
			t.Errorf("a suspended sequence returned %+v", r)
		}

		commit(n, func(tx *engine.Tx, seq *engine.Sequence) error { return tx.ResumeKeys(seq, 5) })
		if r := allocate(n); !slices.Equal(r.Values, []int64{116, 6}) {
			t.Errorf("the resumed sequence returned %+v", r)
		}
	}
}

// restoreAndRecover stops a node, and creates one new cluster from its backup and another from its data directory.
func restoreAndRecover(t *testing.T, n *Node, dir string) []recovery.Founded {
	t.Helper()

	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	var backup bytes.Buffer
	h, store, cluster := n.fsm.State()
	check(codec.WriteBackup(&backup, codec.BackupInfo{}, h, store, cluster))
	check(n.Close(t.Context()))
	info, h, store, cluster, err := codec.ReadBackup(&backup)
	check(err)
	restored, err := recovery.Restore(filepath.Join(t.TempDir(), "restored"), "",
		info, h, store, cluster, recovery.Options{})
	check(err)
	survivor, err := recovery.OpenSurvivor(dir)
	check(err)
	defer survivor.Close()

	recovered, err := survivor.Recover(recovery.Options{})
	check(err)
	return []recovery.Founded{restored, recovered}
}
