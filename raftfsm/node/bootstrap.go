package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/lease"
	"seqd/raftfsm/skip"
)

// bootstrap writes the Raft log and the snapshot for a new one-node cluster with the given state. The files look as
// if the node had just compacted its log.
//
// The caller must already have advanced the sequences past all values that the old cluster may have returned (see
// newBootstrapState). Advancing them with a later log entry would be unsafe. A crash could lose that entry and
// cause duplicate values.
func (d *dataDir) bootstrap(state *bootstrapState) error {
	snapshots, err := openSnapshots(d.path, keepSnapshots, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	h := state.header
	alone := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(d.identity.Node), Address: raft.ServerAddress(state.address)}}}
	trans := newLoopback(raft.ServerAddress(state.address))
	defer trans.Close()
	sink, err := snapshots.Create(raft.SnapshotVersionMax, h.Index, h.Term, alone, h.Index, trans)
	if err != nil {
		return err
	}
	if err := codec.WriteSnapshot(sink, h, state.store, state.cluster()); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	b, err := openBolt(d.file(logFile))
	if err != nil {
		return err
	}
	s := newLogStore(b, func(error) {}, func(error) {})
	s.stopWaiting() // Fail instead of waiting if the disk is full.
	return errors.Join(s.SetUint64(keyCurrentTerm, h.Term), s.Close())
}

// bootstrapState is the initial state of a cluster created by a restore or a recovery.
type bootstrapState struct {
	header  codec.Header
	store   *engine.Store
	largest uint64 // Size of the old cluster's largest reservation, in values.
	address string // Address of the new cluster's only node, used until that node advertises another.
	skipped *skip.Report
	keys    skip.Suspended
	lease   lease.Record
}

// newBootstrapState derives a new cluster's initial state from the state of an old cluster. It advances every
// sequence according to the skip.Plan, to skip values that the old cluster may have returned. It also suspends
// all counters per key. The new state's log index is one higher than the old state's.
func newBootstrapState(h codec.Header, s *engine.Store, newCluster string, plan skip.Plan) *bootstrapState {
	h.Index, h.Term, h.Cluster = h.Index+1, max(1, h.Term), newCluster
	return &bootstrapState{header: h, store: s, largest: plan.Largest, skipped: plan.Apply(s, h.Index), keys: skip.SuspendKeys(s)}
}

// cluster returns the new cluster's metadata, such as the log format version. The old cluster's members and stored
// request results are not carried over.
func (f *bootstrapState) cluster() *codec.Cluster {
	return &codec.Cluster{Format: codec.EntryVersion, Largest: f.largest, Lease: f.lease}
}

// Founded describes the new cluster that a restore or a recovery creates.
type Founded struct {
	Node, Cluster string
	DataDir       string
	Skipped       *skip.Report
	keys          skip.Suspended
}

// Summary describes what was advanced or suspended, and what the operator must check.
func (f Founded) Summary() string { return f.Skipped.String() + f.keys.String() }

func (f *bootstrapState) report(id identity, path string) Founded {
	return Founded{Node: id.Node, Cluster: id.Cluster, DataDir: path, Skipped: f.skipped, keys: f.keys}
}

// ChecklistFile is the name of a file that a restore or a recovery writes to the data directory. The file lists the
// sequences and tables that the operator should check. The node does not read its contents.
const ChecklistFile = "checklist.tsv"

// WriteChecklist writes ChecklistFile, and returns its path.
func (f Founded) WriteChecklist() (string, error) {
	path := filepath.Join(f.DataDir, ChecklistFile)
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return "", err
	}
	if err := errors.Join(f.Skipped.WriteChecklist(out), f.keys.WriteChecklist(out), out.Close()); err != nil {
		return "", errors.Join(err, os.Remove(path)) // A partial list would be mistaken for a complete one.
	}
	return path, nil
}

// Restore creates the data directory of a new one-node cluster from a backup. The caller must read the entire
// backup first, so that a corrupt backup leaves no files behind.
func Restore(path, node string, info codec.BackupInfo, h codec.Header, s *engine.Store, c *codec.Cluster, steps *uint64) (Founded, error) {
	d, err := openDataDir(path, node)
	if err != nil {
		return Founded{}, err
	}
	defer d.close()
	if !d.fresh {
		return Founded{}, fmt.Errorf("data directory %s is not empty: it holds the data of node %q; choose a different directory", path, d.identity.Node)
	}
	f := newBootstrapState(h, s, d.identity.Cluster, skip.Plan{
		Steps: steps, Rates: info.Rates, Largest: c.Largest, Written: time.Unix(int64(info.Created), 0), Now: time.Now()})
	f.address = d.identity.Node
	if err := errors.Join(d.bootstrap(f), removeClaimFile(d.file(claimFile))); err != nil {
		return Founded{}, fmt.Errorf("data directory %s: %w", path, err)
	}
	if err := d.finish(false); err != nil {
		return Founded{}, err
	}
	return f.report(d.identity, path), nil
}
