package storage

import (
	"errors"
	"fmt"
	"slices"

	"seqd/protocol/phrase"
)

// A restore or a recovery creates a new cluster, which continues the sequences of an old one. The old cluster's data
// must never serve again, so seqd puts supersededFile in any of its directories that it meets. A recovery can still
// read such a directory.

// WriteHoldEnded records that the hold of the restore or the recovery that created the directory has ended.
func (s *Store) WriteHoldEnded() error { return s.writeNote(holdEndedFile, "") }

// HoldEnded reports whether WriteHoldEnded has been called.
func (d *Dir) HoldEnded() bool { return d.has(holdEndedFile) }

// Superseded returns the clusters that must never serve again, because this node may have returned later IDs.
func (d *Dir) Superseded() []string {
	switch {
	case d == nil:
		return nil
	case d.HoldEnded():
		return slices.Concat(d.identity.Superseded, d.identity.Replaces)
	}
	return d.identity.Superseded
}

// ErrClusterSuperseded is wrapped in the error for a directory that has supersededFile.
var ErrClusterSuperseded = errors.New("a restore or a recovery has replaced this node's cluster")

// WriteSuperseded records that the given cluster has replaced the node's. The result is never nil, and explains why the
// node must not run.
func (s *Store) WriteSuperseded(by string) error {
	if s.Dir == nil {
		return ErrClusterSuperseded
	}
	return errors.Join(s.Dir.errSuperseded(), s.writeNote(supersededFile, by))
}

// errSuperseded lists the ways to continue. The one that can repeat values comes last.
func (d *Dir) errSuperseded() error {
	dir := Absolute(d.path)
	return fmt.Errorf("%w, so data directory %s lacks the IDs that the new cluster has returned.\n"+
		"To join the new cluster, move this directory aside, and start the server with --join. "+
		"To repeat a recovery, stop the new cluster, and run seqd cluster recover on this directory.\n"+
		"Only if the new cluster has never returned an ID, and none of its nodes will run again, run: rm %s",
		ErrClusterSuperseded, dir, phrase.ShellPath(dir+"/"+supersededFile))
}
