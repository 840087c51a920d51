package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"seqd/raftfsm/node/storage/tail"
	"seqd/raftfsm/peer"
)

// Stopped is the locked and verified data directory of a node that is not running.
type Stopped struct {
	Identity Identity
	Joining  bool // See Store.Joining.
	// Warning says what was salvaged from a damaged tail file and what may be lost. It is empty if the file is intact.
	Warning    string
	LostCommit string // See Dir.ReadLostCommit.
	Difference string // See Dir.ReadDifference.
	dir        *Dir
	found      *contents
}

// OpenStopped locks and verifies the data directory of a stopped node. It changes no data, except to complete an
// interrupted recovery. Unlike Open, it accepts a damaged tail file. The caller must show Warning, and call Close.
func OpenStopped(path string) (*Stopped, error) {
	if err := finishRecovery(path); err != nil {
		return nil, err
	}

	switch _, err := os.Stat(filepath.Join(path, identityFile)); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s is not a seqd data directory: %w", path, err)
	case err != nil: // For example, permission is denied because the directory belongs to another user.
		return nil, err
	}

	d, err := openDataDir(path)
	if err != nil {
		return nil, err
	}

	found, warning, err := verifyOrSalvage(d)
	if err != nil {
		d.close()
		return nil, err
	}

	return &Stopped{
		Identity:   d.identity,
		Joining:    d.joining,
		Warning:    warning,
		LostCommit: d.ReadLostCommit(),
		Difference: d.ReadDifference(),
		dir:        d,
		found:      found,
	}, nil
}

// Close unlocks the data directory.
func (s *Stopped) Close() { s.dir.close() }

// Replayed describes the end of a stopped node's Raft log.
type Replayed struct {
	Index, Term uint64 // Index and term of the last log entry.
	CurrentTerm uint64 // The highest term that the node has seen.
	Members     raft.Configuration
	Written     time.Time // When the leader appended the last log entry; zero if unknown.
}

// Replay applies the snapshot and all log entries to an empty state machine. That includes the entries that the node
// does not know to be committed. The leader may have committed such an entry and returned the sequence values that it
// reserves, so ignoring it could cause duplicates.
func (s *Stopped) Replay(fsm raft.FSM) (r Replayed, err error) {
	defer recoverAsError(&err)()

	if newest := s.found.snapshot; newest != nil {
		if err := s.restore(fsm, newest.ID); err != nil {
			return r, err
		}
		r = Replayed{
			Index:   newest.Index,
			Term:    newest.Term,
			Members: newest.Configuration,
			Written: SnapshotTime(newest),
		}
	}

	err = s.dir.readLog(s.found, func(log *logStore, _ *tail.Log) error { return s.applyLog(fsm, log, &r) })
	if err == nil && s.dir.joining && r.Index == 0 {
		err = fmt.Errorf("node %q joined its cluster but never received any data, so there is nothing to recover",
			peer.NameOf(s.Identity.Node))
	}

	return r, err
}

// restore loads the snapshot with the given ID into the state machine.
func (s *Stopped) restore(fsm raft.FSM, id string) error {
	store, err := openSnapshots(s.dir.path, hclog.NewNullLogger())
	if err != nil {
		return err
	}

	_, in, err := store.Open(id)
	if err != nil {
		return err
	}
	if err := fsm.Restore(in); err != nil {
		return fmt.Errorf("snapshot %s: %w", id, err)
	}

	return nil
}

// applyLog applies the entries after r.Index, and updates r.
func (s *Stopped) applyLog(fsm raft.FSM, log *logStore, r *Replayed) (err error) {
	if last := new(raft.Log); s.found.first > 0 && log.GetLog(s.found.last, last) == nil && !last.AppendedAt.IsZero() {
		// Prefer the time of the last log entry to the time of the snapshot, which may have been taken long after
		// the last write.
		r.Written = last.AppendedAt
	}

	for i := max(s.found.first, r.Index+1); i <= s.found.last; i++ {
		var l raft.Log
		if err := log.GetLog(i, &l); err != nil {
			return fmt.Errorf("log entry %d: %w", i, err)
		}

		switch l.Type {
		case raft.LogCommand:
			fsm.Apply(&l)
		case raft.LogConfiguration:
			r.Members = raft.DecodeConfiguration(l.Data)
		}

		r.Index = l.Index
		r.Term = l.Term
	}

	r.CurrentTerm, err = log.GetUint64(keyCurrentTerm)
	return err
}
