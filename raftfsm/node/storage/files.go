package storage

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// These constants name everything that this package keeps in a data directory. The only other file there is that of
// package usage.
const (
	// The identity file is written last when a directory is initialized. If initFile exists and identityFile does
	// not, Raft's files are incomplete, and may be deleted. For the contents of initFile, see Creation.Remember.
	identityFile = "identity.json"
	initFile     = "initializing"
	lockFile     = "lock"
	originalFile = "original" // See original.go.
	waitingFile  = "waiting"  // See vacancy.go.

	// Raft's state. See raftFiles.
	logFile      = "raft.db"
	tailFile     = "raft.tail" // See tailfile.go.
	snapshotsDir = "snapshots"
	joiningFile  = "joining" // The node has joined a cluster, and may not have the entry that added it yet.

	// Notes from one run of the node to the next. See notes.go.
	claimFile      = "other-cluster"
	lastRunFile    = "last-run"
	lastBackupFile = "last-backup"
	// differenceFile describes a difference between this node's state and another member's.
	differenceFile = "replicas-differ"
	// verdictFile exists while the node is on the wrong side of such a difference. See package containment.
	verdictFile   = "not-confirmed"
	committedFile = "committed" // See commit_note.go.
	// lostCommitFile describes a committed entry that this node has and a leader lacked.
	lostCommitFile = "commits-lost"
	// overwrittenFile keeps a node from starting, because its log has been overwritten with an earlier copy.
	overwrittenFile = "overwritten"
	supersededFile  = "superseded" // See superseded.go.
	holdEndedFile   = "hold-ended" // Likewise.
	// ChecklistFile lists the sequences and tables that the operator should check after a restore or a recovery. A
	// node does not read its contents.
	ChecklistFile = "checklist.tsv"

	// Temporary files, which a crash can leave behind.
	newIdentityFile = identityFile + ".tmp"
	newOriginalFile = originalFile + ".tmp"
	newWaitingFile  = waitingFile + ".tmp"
	copiedFile      = logFile + ".new" // See shrink.go.
	incomingPrefix  = "arriving-"      // See Store.Spool.
	recoveredDir    = "recovered"      // See replace.go.
)

// harmlessFiles lists what an empty data directory may contain.
var harmlessFiles = []string{
	lockFile, waitingFile, newWaitingFile, claimFile,
	"lost+found",             // The directory is a mount point.
	"seqd-tls",               // seqd cert creates this directory here if it runs in the container image.
	"seqd-data-is-elsewhere", // The image of 1.1.0 left this file in a volume that it did not use.
}

// beforeRecovery returns the name of the subdirectory in which a recovery keeps the old files. The name contains
// the ID of the new cluster.
func beforeRecovery(newCluster string) string { return "before-" + newCluster }

// dataFile is a file or subdirectory that a node needs in order to start.
type dataFile struct {
	name     string
	optional bool // A directory that writeSeed has just written lacks the file.
}

// raftFiles lists the files that hold or describe Raft's state. They are valid only together, so the initialization of
// a directory removes all of them, and a recovery replaces all of them.
var raftFiles = []dataFile{
	{name: logFile},
	{name: tailFile, optional: true},
	{name: snapshotsDir},
	{name: joiningFile, optional: true},
	{name: differenceFile, optional: true},
	{name: committedFile, optional: true},
	{name: lostCommitFile, optional: true},
	{name: verdictFile, optional: true},
	{name: overwrittenFile, optional: true},
	{name: supersededFile, optional: true},
	{name: holdEndedFile, optional: true},
	{name: originalFile, optional: true},
	{name: lastRunFile, optional: true},
	{name: lastBackupFile, optional: true},
}

// Absolute returns the absolute form of a path, or the path itself if the working directory is unknown.
func Absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// syncDir makes the entries of a directory durable. It is a variable so that tests can replace it.
var syncDir = func(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// syncParents syncs every ancestor of a directory, so that the path survives a power failure. Any ancestor may have
// been created recently, even by another process. An ancestor is skipped if this user cannot read it, or if its
// file system does not support syncing.
func syncParents(path string) error {
	path, err := filepath.Abs(path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}

	for err == nil && path != filepath.Dir(path) {
		path = filepath.Dir(path)
		err = syncDir(path)
		if errors.Is(err, os.ErrPermission) || errors.Is(err, errors.ErrUnsupported) ||
			errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EROFS) {
			err = nil
		}
	}

	return err
}
