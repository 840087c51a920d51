// Package recovery starts a new one-node cluster from the data of an old one. [Restore] takes the data from a backup,
// and a [Survivor] takes it from a node whose cluster has permanently lost its quorum.
//
// In both cases, the old cluster may have returned values that the data does not show. Every sequence is therefore
// advanced (see package skip), all counters per key are suspended, and the new cluster starts on hold (see
// package hold). The new cluster gets a new ID, so that old members are rejected if they come back.
// Package storage reads and writes the files.
package recovery

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"seqd/engine"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/skip"
)

// Options holds the operator's choices.
type Options struct {
	Skip *uint64 // See skip.Plan.Steps.
}

// Founded describes the new cluster that a restore or a recovery creates.
type Founded struct {
	Node, Cluster string
	DataDir       string
	Skipped       *skip.Report
	keys          skip.Suspended
	merged        skip.Merged
}

// Summary describes what was advanced or suspended, and what the operator must check.
func (f Founded) Summary() string {
	return f.Skipped.String() + f.keys.String() + f.merged.String() +
		"The new cluster starts on hold: nextval fails for each sequence until you resume it.\n" +
		"Until the hold ends, worker IDs cannot be leased, and only superusers can change rows.\n"
}

// PrintChecklist prints everything that the operator must check, as tab-separated values.
func (f Founded) PrintChecklist(out io.Writer) error {
	return errors.Join(f.Skipped.WriteChecklist(out), f.merged.WriteChecklist(out), f.keys.WriteChecklist(out))
}

// WriteChecklist writes storage.ChecklistFile, and returns its path.
func (f Founded) WriteChecklist() (string, error) {
	path := filepath.Join(f.DataDir, storage.ChecklistFile)
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return "", err
	}
	if err := errors.Join(f.PrintChecklist(out), out.Close()); err != nil {
		return "", errors.Join(err, os.Remove(path)) // A partial list would be mistaken for a complete one.
	}

	return path, nil
}

// ArchiveOf returns the target of the archive to which a cluster is attached, or "" if there is none. A new cluster is
// never attached, so the caller must get the operator's consent first.
func ArchiveOf(c *codec.Cluster) string {
	if !c.Archive.Attached() {
		return ""
	}
	return c.Archive.Target
}

// found derives a new cluster's initial state from the state of an old cluster, which it modifies. The new state's log
// index is one higher than the old state's. The old cluster's members and stored request results are not carried over.
// The new state also continues after the values of the other given replicas.
//
// The sequences must be advanced in the initial state itself. Advancing them with a later log entry would be unsafe,
// because a crash could lose that entry and cause duplicate values.
func found(
	path string,
	id storage.Identity,
	h codec.Header,
	s *engine.Store,
	others []skip.Replica,
	plan skip.Plan,
) (storage.Seed, Founded) {
	replaced := h.Cluster
	h.Index++
	h.Term = max(1, h.Term)
	h.Cluster = id.Cluster
	f := Founded{Node: id.Node, Cluster: id.Cluster, DataDir: path, merged: skip.Merge(s, h.Index, others)}
	f.Skipped = plan.Apply(s, h.Index)
	f.keys = skip.SuspendKeys(s)
	s.Hold(h.Index, id.Cluster)

	return storage.Seed{
		Header:   h,
		Store:    s,
		Cluster:  &codec.Cluster{Format: engine.NewestFormat, Largest: plan.Largest},
		Replaces: replaced,
	}, f
}

// Restore creates the data directory of a new one-node cluster from a backup. The caller must read the entire
// backup first, so that a corrupt backup leaves no files behind.
func Restore(
	path, node string, info codec.BackupInfo, h codec.Header, s *engine.Store, c *codec.Cluster, o Options,
) (Founded, error) {
	var f Founded
	err := storage.Create(path, node, func(id storage.Identity) (seed storage.Seed) {
		seed, f = found(path, id, h, s, nil, planFor(info, c, o))
		return seed
	})
	if err != nil {
		return Founded{}, err
	}

	return f, nil
}

// PreviewRestore returns the result that Restore would have. It modifies s, but writes no file.
func PreviewRestore(info codec.BackupInfo, h codec.Header, s *engine.Store, c *codec.Cluster, o Options) Founded {
	_, f := found("", storage.NewIdentity(""), h, s, nil, planFor(info, c, o))
	f.Skipped.Preview = true
	return f
}

func planFor(info codec.BackupInfo, c *codec.Cluster, o Options) skip.Plan {
	return skip.Plan{
		Steps:   o.Skip,
		Rates:   info.Rates,
		Largest: c.Largest,
		Written: time.Unix(int64(info.Created), 0),
		Now:     time.Now(),
	}
}
