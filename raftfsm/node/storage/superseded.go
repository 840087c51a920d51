package storage

import (
	"errors"
	"fmt"

	"seqd/protocol/phrase"
)

// A restore or a recovery creates a new cluster, which continues the sequences of an old one. The old cluster's data
// must never serve again, so seqd puts supersededFile in any of its directories that it meets. A recovery can still
// read such a directory.

// ErrClusterSuperseded is wrapped in the error for a directory that has supersededFile.
var ErrClusterSuperseded = errors.New("a restore or a recovery has replaced this node's cluster")

// WriteSuperseded records that the given cluster has replaced the node's. The result is never nil, and explains why the
// node must not run.
func (s *Store) WriteSuperseded(by string) error {
	return errors.Join(s.Dir.errSuperseded(), s.writeNote(supersededFile, by))
}

// errSuperseded lists the ways to continue. The one that can repeat values comes last.
func (d *Dir) errSuperseded() error {
	dir := Absolute(d.path)
	return fmt.Errorf("%w, so data directory %s lacks the IDs that the new cluster has returned.\n"+
		"To join the new cluster, move this directory aside, and start the server with --join. "+
		"To repeat a recovery, run seqd cluster recover on it.\n"+
		"Only if the new cluster has never returned an ID, stop all of its nodes, move their data directories aside, and run: rm %s",
		ErrClusterSuperseded, dir, phrase.ShellPath(dir+"/"+supersededFile))
}
