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

	"seqd/engine"
	"seqd/raftfsm"
	"seqd/raftfsm/lease"
	"seqd/raftfsm/peer"
	"seqd/raftfsm/skip"
	"seqd/raftfsm/usage"
)

// Recovery creates a new one-node cluster from the data of a surviving node, after the other nodes are lost. The
// new cluster gets a new ID, so that old members are rejected if they come back. The lost nodes may have returned
// values that the survivor never learned about. Every sequence is therefore advanced to avoid duplicates.
//
// The new files are built in a subdirectory and then renamed into place, the identity file last. The old files are
// kept. If a crash interrupts the renames, the data directory has no identity file, and the server refuses to
// start. Running the recovery again completes the renames.

// rename is a variable so that tests can interrupt a recovery.
var rename = os.Rename

const recoveredDir = "recovered"

// beforeRecovery returns the name of the subdirectory in which a recovery keeps the old files. The name contains
// the ID of the new cluster.
func beforeRecovery(newCluster string) string { return "before-" + newCluster }

// Survivor describes the data directory of a stopped node that is about to be recovered.
type Survivor struct {
	Node, Cluster string
	DataDir       string
	Index, Term   uint64 // Index and term of the last log entry.
	Members       []peer.NodeStatus
	Sequences     int
	Written       time.Time // When the leader appended the last log entry; zero if unknown.

	dir     *dataDir
	state   *raftfsm.FSM
	current uint64 // The highest term that the node has seen.
}

// OpenSurvivor locks and reads the data directory of a stopped node. It changes no data, except to complete an
// interrupted recovery. The caller must call Close.
func OpenSurvivor(path string) (*Survivor, error) {
	if err := finishRecovery(path); err != nil {
		return nil, err
	}
	switch _, err := os.Stat(filepath.Join(path, identityFile)); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s is not a seqd data directory: %w", path, err)
	case err != nil: // For example, permission is denied because the directory belongs to another user.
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
		err = fmt.Errorf("node %q joined its cluster but never received any data, so there is nothing to recover", s.Node)
	}
	if err != nil {
		d.close()
		return nil, err
	}
	_, store, _ := s.state.State()
	s.Sequences, _, _ = AtLimit(store)
	return s, nil
}

// Close unlocks the data directory.
func (s *Survivor) Close() { s.dir.close() }

// replay applies the snapshot and all log entries, including entries that this node does not know to be committed.
// The leader may have committed such an entry and returned the sequence values that it reserves, so ignoring it
// could cause duplicates.
func (s *Survivor) replay(found *contents) (err error) {
	defer recoverAsError(&err)()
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
		// Prefer the time of the last log entry to the time of the snapshot, which may have been taken long after
		// the last write.
		s.Written = last.AppendedAt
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

// restore loads the given snapshot into the state machine. It does nothing if the argument is nil.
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

// plan returns the new cluster's initial state and the new identity of its node.
func (s *Survivor) plan(steps *uint64) (*bootstrapState, identity) {
	id := newIdentity(s.Node)
	h, store, c := s.state.State()
	h.Index, h.Term = s.Index, max(s.Term, s.current)
	statistics := usage.New()
	statistics.Open(s.dir.file(usage.FileName))
	oldOffline := map[engine.SequenceID]uint32{}
	for _, change := range c.Offline.Unconfirmed {
		oldOffline[change.ID] = change.Seconds
	}
	f := newBootstrapState(h, store, id.Cluster, skip.Plan{OldOffline: oldOffline,
		Steps: steps, Rates: statistics.Rates(s.Cluster, s.state, s.Written), Largest: c.Largest, Written: s.Written, Now: time.Now()})
	f.address = id.Node
	// Store a leader lease that is already released. Its only purpose is to show that the cluster once had other
	// members (see Node.hadOthers).
	f.lease = lease.Record{Holder: id.Node}
	return f, id
}

// Preview returns the result that the Recover method would have, without changing the data directory.
func (s *Survivor) Preview(steps *uint64) Founded {
	f, id := s.plan(steps)
	f.skipped.Preview = true
	return f.report(id, s.DataDir)
}

// Recover converts the data directory so that the node becomes the only member of a new cluster.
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
	err := inner.bootstrap(f)
	if err == nil {
		err = inner.finish(false)
	}
	if err == nil {
		err = syncDir(s.DataDir)
	}
	if err != nil {
		return Founded{}, errors.Join(fmt.Errorf("recovery failed, and nothing was changed: %w", err), os.RemoveAll(inner.path))
	}
	if err := swapInRecovered(s.DataDir, id.Cluster); err != nil {
		return Founded{}, fmt.Errorf("recovery is incomplete and must be run again: %w", err)
	}
	return f.report(id, s.DataDir), nil
}

// dataFiles lists the files that a recovery replaces. The old files are moved away in this order, and the new files
// are installed in reverse order. The identity file must be listed first, so that it is absent during the whole
// swap. A node refuses to start without that file, and thus never runs on a mix of old and new files.
var dataFiles = []string{identityFile, logFile, snapshotsDir, joiningFile}

// RecoveryInterrupted reports whether a recovery was interrupted after it had moved the old identity file away.
// OpenSurvivor completes such a recovery.
func RecoveryInterrupted(path string) bool {
	_, oldErr := os.Stat(filepath.Join(path, identityFile))
	_, newErr := os.Stat(filepath.Join(path, recoveredDir, identityFile))
	return oldErr != nil && newErr == nil
}

// finishRecovery completes an interrupted recovery, if there is one.
func finishRecovery(path string) error {
	if !RecoveryInterrupted(path) {
		return nil
	}
	b, err := os.ReadFile(filepath.Join(path, recoveredDir, identityFile))
	if err != nil {
		return err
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
	return swapInRecovered(path, id.Cluster)
}

// swapInRecovered moves the old files aside and the recovered files into their place. It is safe to run again after
// an interruption. Files whose recovered version is already in place are skipped.
func swapInRecovered(path, newCluster string) error {
	from, old := filepath.Join(path, recoveredDir), filepath.Join(path, beforeRecovery(newCluster))
	if err := os.MkdirAll(old, 0o700); err != nil {
		return err
	}
	for _, name := range dataFiles {
		if _, err := os.Stat(filepath.Join(from, name)); err != nil && name != joiningFile {
			continue
		}
		if err := move(path, old, name); err != nil {
			return err
		}
	}
	for i := len(dataFiles) - 1; i >= 0; i-- { // Reverse order moves the identity file last.
		if err := move(from, path, dataFiles[i]); err != nil {
			return err
		}
	}
	return os.RemoveAll(from)
}

// move durably moves a file to another directory. It does nothing if the file does not exist.
func move(from, to, name string) error {
	err := rename(filepath.Join(from, name), filepath.Join(to, name))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return errors.Join(err, syncDir(to), syncDir(from))
}
