package storage

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"
	"syscall"

	bolterrors "go.etcd.io/bbolt/errors"

	"seqd/raftfsm/codec"
	"seqd/raftfsm/hold"
	"seqd/raftfsm/node/storage/tail"
)

// hasErrno reports whether err was caused by one of the given errnos. It also matches the error text, because the
// bolt and raft libraries format system errors into strings, where errors.Is cannot find them.
func hasErrno(err error, causes ...syscall.Errno) bool {
	if err == nil {
		return false
	}

	for _, cause := range causes {
		if errors.Is(err, cause) || strings.Contains(err.Error(), cause.Error()) {
			return true
		}
	}

	return false
}

// outOfSpace reports whether a write failed because the disk or the quota is full.
func outOfSpace(err error) bool { return hasErrno(err, syscall.ENOSPC, syscall.EDQUOT) }

// isAccessError reports whether the operating system prevented seqd from reading a file. Such an error does not
// mean that the file is corrupt.
func isAccessError(err error) bool {
	return hasErrno(err, syscall.EACCES, syscall.EPERM, syscall.EROFS, syscall.EIO,
		syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM)
}

// errNewer means that the data is intact but in a format that this release cannot read.
var errNewer = errors.New("the file was written by a newer version of seqd")

// errOtherCluster means that the data is intact but comes from another cluster's data directory.
var errOtherCluster = errors.New("the file belongs to another cluster")

const (
	rejoinAdvice = "remove it from the cluster (seqd cluster remove), and then join it again with an empty data directory. "
	noCopyAdvice = "Do not start from a copy of the data directory or its files, because values would repeat"

	// replaceAdvice is the advice for a data directory that cannot be repaired.
	replaceAdvice = "If this node belongs to a cluster that is otherwise healthy, " + rejoinAdvice +
		"Otherwise, treat its data as lost: " + hold.Restore + ". " + noCopyAdvice
	// salvageAdvice is the advice for a damaged tail file.
	salvageAdvice = "If this node belongs to a cluster whose other nodes have a quorum, " + rejoinAdvice +
		"Otherwise, " + hold.Restore + ". " +
		"For that procedure, the node still has its data, because a recovery salvages the intact entries. " +
		noCopyAdvice
)

// unusableFile returns the error for a file in the data directory that cannot be used. The error includes advice.
// For a corrupt file, the advice is to replace or recover the data directory. All other causes can be fixed without
// losing data.
func unusableFile(path string, err error) error {
	var newer *codec.VersionError
	advice := replaceAdvice
	switch {
	case hasErrno(err, syscall.EACCES, syscall.EPERM, syscall.EROFS):
		advice = fmt.Sprintf("The data is probably intact, but %s", ownershipAdvice())
	case errors.Is(err, errNewer) || errors.As(err, &newer):
		advice = "The data is intact: run the version of seqd that wrote it, or a later one"
	case errors.Is(err, errOtherCluster):
		advice = "Files from different data directories have been mixed up: put each file back in its original directory"
	case errors.Is(err, tail.ErrMismatch):
		advice = fmt.Sprintf("If %s or %s was replaced, put the original back. %s", logFile, tailFile, salvageAdvice)
	case tailDamage(err) != nil:
		advice = salvageAdvice
		if isAccessError(err) {
			advice = "Try to fix the operating system error, and restart the node. If the error persists, the file is damaged. " + advice
		}
	case outOfSpace(err):
		advice = "The data is probably intact: free some space on its file system"
	case errors.Is(err, bolterrors.ErrTimeout):
		advice = "The data is probably intact: stop the other process that has the file locked"
	case isAccessError(err):
		advice = "The data is probably intact: fix the operating system error, and restart the node"
	}

	return fmt.Errorf("cannot use %s: %w; nothing was changed. %s", path, err, advice)
}

// ownershipAdvice returns advice on which user must own the data directory.
func ownershipAdvice() string {
	name := fmt.Sprintf(" (user ID %d)", os.Geteuid())
	if u, err := user.LookupId(strconv.Itoa(os.Geteuid())); err == nil {
		name = fmt.Sprintf(" (%q)", u.Username)
	}
	return fmt.Sprintf("the data directory and everything in it must be owned by the user that seqd runs as%s. That user also needs read and write permission. To fix this, use chown -R and chmod -R u+rwX", name)
}

// withPermissionAdvice appends ownershipAdvice to err if err is a permission error.
func withPermissionAdvice(err error) error {
	if hasErrno(err, syscall.EACCES, syscall.EPERM, syscall.EROFS) && !strings.Contains(err.Error(), "chown") {
		return fmt.Errorf("%w; %s", err, ownershipAdvice())
	}
	return err
}
