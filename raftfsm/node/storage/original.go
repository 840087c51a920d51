package storage

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"seqd/protocol/phrase"
	"seqd/raftfsm/hold"
)

// A copy of a data directory lacks the values that the original has returned since. The file originalFile tells the two
// apart, because it contains its own birth time, which no tool can copy. A rename, a mount and chown keep that time.
// Inode numbers would not do, because ext4 reuses them.
//
// A copy that is written over the old files keeps their birth times. The node therefore replaces the file when it
// starts, when it stops, and periodically in between. A snapshot of a block device or a subvolume is not detected.
//
// Invariant: the file changes only by the rename of a complete and durable file, so no crash or failed write can make
// the original look like a copy.

// originalPrefix precedes the birth time. It names the node and its cluster, because release 1.1.0 leaves the file in
// place when it replaces the directory's data.
func (d *Dir) originalPrefix() string { return d.identity.Cluster + " " + d.identity.Node + " " }

// recordedBirth returns the birth time in originalFile, and reports whether that file belongs to the directory's data.
func (d *Dir) recordedBirth() (birth string, isOwn bool) {
	text, _ := os.ReadFile(d.file(originalFile)) // An unreadable file is treated like a missing one.
	return strings.CutPrefix(strings.TrimSuffix(string(text), "\n"), d.originalPrefix())
}

// isCopy reports whether the directory is known to be a copy. That needs both times, because another kernel or
// container runtime may reveal the time of the same file.
func (d *Dir) isCopy() bool {
	recorded, isOwn := d.recordedBirth()
	actual := birthTime(d.file(originalFile))
	return isOwn && recorded != "" && actual != "" && recorded != actual
}

// checkOriginal returns an error if the directory is a copy, or if this user has no permission to find that out.
func (d *Dir) checkOriginal() error {
	if _, err := os.ReadFile(d.file(originalFile)); errors.Is(err, os.ErrPermission) {
		return unusableFile(d.file(originalFile), err)
	}
	if d.isCopy() {
		return d.errCopy()
	}

	return nil
}

// errCopy lists the ways to continue. The one that can repeat values comes last.
func (d *Dir) errCopy() error {
	dir := Absolute(d.path)
	file := phrase.ShellPath(dir + "/" + originalFile)
	return fmt.Errorf("data directory %s is a copy, so it may lack IDs that the original has returned; nothing was changed.\n"+
		"If the other nodes of its cluster are serving, move this directory aside, and start the server with --join. It then copies their data.\n"+
		"Otherwise, %s.\n"+
		"Only if you have moved the directory while the server was stopped, and the original has not run since, "+
		"delete the directory at the old location, and run: mv %s %[3]s.old",
		dir, hold.Restore, file)
}

// markOriginal replaces originalFile with a new file.
func (d *Dir) markOriginal() error {
	tmp := d.file(newOriginalFile)
	_ = os.Remove(tmp) // If a leftover remains, the next call fails.
	f, err := os.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}

	_, err = fmt.Fprintln(f, d.originalPrefix()+birthTime(tmp))
	if identity, err := os.Stat(d.file(identityFile)); err == nil && os.Geteuid() == 0 {
		owner := identity.Sys().(*syscall.Stat_t)
		_ = f.Chown(int(owner.Uid), int(owner.Gid)) // If this fails, checkOriginal tells the owner what to do.
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(tmp))
	}

	return os.Rename(tmp, d.file(originalFile)) // If a power failure undoes the rename, the old file is still valid.
}

// RenewOriginal makes all earlier copies of the data directory recognizable, even if they are written over its files.
// An error does not affect the node. If the files have been replaced while the node runs, the evidence of that is kept.
func (s *Store) RenewOriginal() error {
	return s.whileOpen(func() error {
		if d := s.Dir; d != nil && d.holdsLog() == nil && !d.isCopy() {
			return d.markOriginal()
		}
		return nil
	})
}
