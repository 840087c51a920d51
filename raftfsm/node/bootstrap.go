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

// foundCluster writes the log and the snapshot of a node that begins a cluster of its own with a
// given state. They look as if the node had just compacted its log. Every sequence in the state
// has been set ahead already (foundOn). An entry in the log that did it later could be missing
// after a crash, and values could come twice.
func (d *dataDir) foundCluster(state *founding) error {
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
	s.stopWaiting() // a full disk is an error here
	return errors.Join(s.SetUint64(keyCurrentTerm, h.Term), s.Close())
}

// founding is what a cluster begins with.
type founding struct {
	header  codec.Header
	store   *engine.Store
	largest uint64 // the size of the largest reservation of the old cluster
	address string // of its first node, until that announces another one
	skipped *skip.Report
	lease   lease.Record
}

// foundOn returns a state that another cluster had, with every sequence set ahead, as if by the
// next log entry.
func foundOn(h codec.Header, s *engine.Store, newCluster string, plan skip.Plan) *founding {
	h.Index, h.Term, h.Cluster = h.Index+1, max(1, h.Term), newCluster
	return &founding{header: h, store: s, largest: plan.Largest, skipped: plan.Apply(s, h.Index)}
}

// cluster returns the replicated state beside the engine's. The members and the requests of the old
// cluster are not part of it.
func (f *founding) cluster() *codec.Cluster {
	return &codec.Cluster{Format: codec.EntryVersion, Largest: f.largest, Lease: f.lease}
}

// Founded tells what a new cluster begins with.
type Founded struct {
	Node, Cluster string
	DataDir       string
	Skipped       *skip.Report
}

func (f *founding) report(id identity, path string) Founded {
	return Founded{Node: id.Node, Cluster: id.Cluster, DataDir: path, Skipped: f.skipped}
}

// ChecklistFile is the file in a restored or recovered data directory that lists all sequences and
// tables to check. The node does not read it.
const ChecklistFile = "checklist.tsv"

// WriteChecklist writes ChecklistFile, and returns its path.
func (f Founded) WriteChecklist() (string, error) {
	path := filepath.Join(f.DataDir, ChecklistFile)
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return "", err
	}
	if err := errors.Join(f.Skipped.WriteChecklist(out), out.Close()); err != nil {
		return "", errors.Join(err, os.Remove(path)) // a partial list would look complete
	}
	return path, nil
}

// Restore makes a data folder from a backup, for a node that begins a new cluster. The caller must
// have read the whole backup before, so that a damaged one leaves no trace.
func Restore(path, node string, info codec.BackupInfo, h codec.Header, s *engine.Store, c *codec.Cluster, steps *uint64) (Founded, error) {
	d, err := openDataDir(path, node)
	if err != nil {
		return Founded{}, err
	}
	defer d.close()
	if !d.fresh {
		return Founded{}, fmt.Errorf("data directory %s is not empty: it holds data of node %q; name another one", path, d.identity.Node)
	}
	f := foundOn(h, s, d.identity.Cluster, skip.Plan{
		Steps: steps, Rates: info.Rates, Largest: c.Largest, Written: time.Unix(int64(info.Created), 0), Now: time.Now()})
	f.address = d.identity.Node
	if err := d.foundCluster(f); err != nil {
		return Founded{}, fmt.Errorf("data directory %s: %w", path, err)
	}
	if err := d.finish(false); err != nil {
		return Founded{}, err
	}
	return f.report(d.identity, path), nil
}
