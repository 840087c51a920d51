package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"seqd/raftfsm"
	"seqd/raftfsm/lease"
	"seqd/raftfsm/peer"
	"seqd/raftfsm/skip"
	"seqd/raftfsm/usage"
)

// Recovery makes a new cluster of one node out of what a single node has, when the other nodes of
// its cluster are lost. The new cluster has an ID of its own, so that an old member that comes
// back after all is refused. The lost nodes may have handed out values that this one never heard
// of. These must not come again, so every sequence is set ahead.
//
// The new content is built beside the old one. Then it takes the old one's place by renames, the
// identity last. The old content is kept. If a crash interrupts that, the folder has no identity.
// Every start refuses it, and the next recovery goes on with it.

// rename is a variable so that tests can interrupt a recovery.
var rename = os.Rename

const recoveredDir = "recovered"

// beforeRecovery returns the name of the folder that keeps the old content, which has the ID of
// the new cluster.
func beforeRecovery(newCluster string) string { return "before-" + newCluster }

// Survivor is what a node's data folder has.
type Survivor struct {
	Node, Cluster string
	DataDir       string
	Index, Term   uint64 // of the last log entry
	Members       []peer.NodeStatus
	Sequences     int
	Written       time.Time // when a leader appended the last log entry; zero if unknown

	dir     *dataDir
	state   *raftfsm.FSM
	current uint64 // term that the node has seen
}

// OpenSurvivor reads the data folder of a node that does not run, and changes nothing
// in it. Close must follow.
func OpenSurvivor(path string) (*Survivor, error) {
	if err := finishRecovery(path); err != nil {
		return nil, err
	}
	switch _, err := os.Stat(filepath.Join(path, identityFile)); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s is no data directory of seqd: %w", path, err)
	case err != nil: // it may be one that another user reads
		return nil, err
	}
	d, err := openDataDir(path, "")
	if err != nil {
		return nil, err
	}
	s := &Survivor{Node: d.identity.Node, Cluster: d.identity.Cluster, DataDir: path, dir: d}
	var found *contents
	if found, err = verify(d); err == nil {
		err = s.replay(found)
	}
	if err == nil && d.joining && s.Index == 0 {
		err = fmt.Errorf("node %q had joined its cluster, but received nothing yet: there is nothing to recover", s.Node)
	}
	if err != nil {
		d.close()
		return nil, err
	}
	_, store, _ := s.state.State()
	s.Sequences, _, _ = AtLimit(store)
	return s, nil
}

// Close gives the folder back.
func (s *Survivor) Close() { s.dir.close() }

// replay applies everything in the folder, including entries that may never have been committed. A
// reservation among them may have been handed out.
func (s *Survivor) replay(found *contents) (err error) {
	defer recovered(&err)()
	s.state = raftfsm.New(s.Cluster)
	if err := s.restore(found.snapshot); err != nil {
		return err
	}
	b, err := raftboltdb.New(raftboltdb.Options{Path: s.dir.file(logFile), BoltOptions: &bbolt.Options{ReadOnly: true}})
	if err != nil {
		return err
	}
	logs := newLogStore(b, nil, nil)
	defer func() { err = errors.Join(err, logs.Close()) }()
	if last := new(raft.Log); found.first > 0 && logs.GetLog(found.last, last) == nil && !last.AppendedAt.IsZero() {
		s.Written = last.AppendedAt // even if the snapshot is newer: it may have been written long after its last entry
	}
	for i := max(found.first, s.Index+1); i <= found.last; i++ {
		var l raft.Log
		if err := logs.GetLog(i, &l); err != nil {
			return fmt.Errorf("log entry %d: %w", i, err)
		}
		switch l.Type {
		case raft.LogCommand:
			s.state.Apply(&l)
		case raft.LogConfiguration:
			s.Members = members(raft.DecodeConfiguration(l.Data))
		}
		s.Index, s.Term = l.Index, l.Term
	}
	s.current, err = logs.GetUint64(keyCurrentTerm)
	return err
}

// restore reads the snapshot that verify has found; nil: none.
func (s *Survivor) restore(newest *raft.SnapshotMeta) error {
	if newest == nil {
		return nil
	}
	store, err := openSnapshots(s.dir.path, keepSnapshots, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	_, in, err := store.Open(newest.ID)
	if err != nil {
		return err
	}
	if err := s.state.Restore(in); err != nil {
		return fmt.Errorf("snapshot %s: %w", newest.ID, err)
	}
	s.Index, s.Term, s.Members = newest.Index, newest.Term, members(newest.Configuration)
	if name := numbers(newest.ID); len(name) == 3 {
		s.Written = time.UnixMilli(int64(name[2]))
	}
	return nil
}

func members(c raft.Configuration) (list []peer.NodeStatus) {
	for _, x := range c.Servers {
		list = append(list, peer.NodeStatus{ID: string(x.ID), Addr: string(x.Address), Voter: x.Suffrage == raft.Voter})
	}
	return list
}

// plan returns what the new cluster begins with, and the identity of its node.
func (s *Survivor) plan(steps *uint64) (*founding, identity) {
	id := newIdentity(s.Node)
	h, store, c := s.state.State()
	h.Index, h.Term = s.Index, max(s.Term, s.current)
	statistics := usage.New()
	statistics.Open(s.dir.file(usage.FileName))
	f := foundOn(h, store, id.Cluster, skip.Plan{
		Steps: steps, Rates: statistics.Rates(s.Cluster, s.state, s.Written), Largest: c.Largest, Written: s.Written, Now: time.Now()})
	f.address = id.Node
	f.lease = lease.Record{Holder: id.Node} // given back; hadOthers relies on it
	return f, id
}

// Preview tells what Recover would do.
func (s *Survivor) Preview(steps *uint64) Founded {
	f, id := s.plan(steps)
	return f.report(id, s.DataDir)
}

// Recover turns the folder into that of a new cluster's only node.
func (s *Survivor) Recover(steps *uint64) (Founded, error) {
	f, id := s.plan(steps)
	inner := &dataDir{path: s.dir.file(recoveredDir), identity: id, fresh: true}
	if err := os.RemoveAll(inner.path); err != nil {
		return Founded{}, err
	}
	if err := os.Mkdir(inner.path, 0o700); err != nil {
		return Founded{}, err
	}
	if err := os.WriteFile(inner.file(initFile), nil, 0o600); err != nil {
		return Founded{}, err
	}
	err := inner.foundCluster(f)
	if err == nil {
		err = inner.finish(false)
	}
	if err == nil {
		err = syncDir(s.DataDir)
	}
	if err != nil {
		return Founded{}, errors.Join(fmt.Errorf("nothing was changed: %w", err), os.RemoveAll(inner.path))
	}
	if err := takePlace(s.DataDir, id.Cluster); err != nil {
		return Founded{}, fmt.Errorf("the recovery has to be run again: %w", err)
	}
	return f.report(id, s.DataDir), nil
}

// folderContent lists the files that belong together. The identity comes first: without it the
// folder does not count.
var folderContent = []string{identityFile, logFile, snapshotsDir, joiningFile}

// finishRecovery completes a recovery that was interrupted after the old identity had been moved
// away.
func finishRecovery(path string) error {
	if _, err := os.Stat(filepath.Join(path, identityFile)); err == nil {
		return nil
	}
	b, err := os.ReadFile(filepath.Join(path, recoveredDir, identityFile))
	if err != nil {
		return nil // there was none
	}
	var id identity
	if err := json.Unmarshal(b, &id); err != nil {
		return fmt.Errorf("%s is damaged: %w", filepath.Join(path, recoveredDir, identityFile), err)
	}
	d := &dataDir{path: path}
	if err := d.takeLock(); err != nil {
		return err
	}
	defer d.close()
	return takePlace(path, id.Cluster)
}

// takePlace moves the old content away, and the new content into its place. It may have been
// interrupted before. As long as the new version of a file has not been moved, the file in its
// place is an old one.
func takePlace(path, newCluster string) error {
	from, old := filepath.Join(path, recoveredDir), filepath.Join(path, beforeRecovery(newCluster))
	if err := os.MkdirAll(old, 0o700); err != nil {
		return err
	}
	for _, name := range folderContent {
		if _, err := os.Stat(filepath.Join(from, name)); err != nil && name != joiningFile {
			continue
		}
		if err := move(path, old, name); err != nil {
			return err
		}
	}
	for i := len(folderContent) - 1; i >= 0; i-- { // the identity last
		if err := move(from, path, folderContent[i]); err != nil {
			return err
		}
	}
	return os.RemoveAll(from)
}

// move takes a file that may be missing to another folder.
func move(from, to, name string) error {
	err := rename(filepath.Join(from, name), filepath.Join(to, name))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return errors.Join(err, syncDir(to), syncDir(from))
}
