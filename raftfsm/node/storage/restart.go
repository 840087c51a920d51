package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"seqd/raftfsm/peer"
)

// A running node keeps its log open and its state in memory, so it keeps working after its files have been deleted or
// replaced. This file finds that out before a restart does. It compares files by their inodes, so another path to the
// same file, such as a bind mount, makes no difference. It asks the open files each time, because a device's number can
// change while a process runs.

// ErrInconclusive means that CheckRestart lacked the resources for its work.
var ErrInconclusive = errors.New("the data directory could not be checked")

// CheckRestart returns an error if the node could not restart with its data, or if its snapshots keep failing. It
// writes nothing, and delays no write. Unless a snapshot is missing, it reads only metadata and a few headers. It must
// not be called concurrently.
//
// A change that is in progress, such as a new snapshot, can cause a single false result.
func (s *Store) CheckRestart() error {
	if s.Dir == nil {
		return nil
	}

	for _, check := range []func() error{s.Dir.checkIdentity, s.Dir.checkLogFile, s.checkTailFile, s.checkSnapshots} {
		err := check()
		if hasErrno(err, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM) {
			return ErrInconclusive
		}
		if err != nil {
			return err
		}
	}

	return s.watched.failure()
}

// checkIdentity returns an error unless the identity file names this node. It compares the contents, because the file
// may be written again with the same ones.
func (d *Dir) checkIdentity() error {
	if _, err := os.Stat(d.path); err != nil {
		return lostFile("the data directory "+d.path, err)
	}

	path := d.file(identityFile)
	b, err := os.ReadFile(path)
	if err != nil {
		return lostFile(path, err)
	}

	var id Identity
	if !id.decode(b) {
		return fmt.Errorf("%s is damaged", path)
	}
	if id.Cluster != d.identity.Cluster || id.Node != d.identity.Node {
		return fmt.Errorf("%s has been replaced, and now names node %q of cluster %s",
			path, peer.NameOf(id.Node), id.Cluster)
	}

	return nil
}

// errReplaced means that a path leads to another file than the one that the store has open.
var errReplaced = errors.New("has been replaced")

// holdsLog returns an error unless the path of the directory still leads to the log file that the store has open. Only
// then may a snapshot be written, because Raft then deletes entries from that file.
func (d *Dir) holdsLog() error {
	if d.log == nil {
		return nil // No node runs in the directory.
	}

	return leadsTo(d.file(logFile), d.log.file)
}

// mayWrite returns an error if a note would land in another data directory, such as a backup that has been restored in
// the place of this one.
func (d *Dir) mayWrite() error {
	if err := d.holdsLog(); errors.Is(err, errReplaced) {
		return err
	}
	return nil
}

func (d *Dir) checkLogFile() error {
	err := d.holdsLog()
	if err == nil && d.log.absolute != "" {
		err = leadsTo(d.log.absolute, d.log.file)
	}
	if err == nil {
		err = d.log.check()
	}

	return err
}

func (s *Store) checkTailFile() error {
	opened := s.tailed.inUse.Load()
	if opened == nil {
		return nil
	}

	f, err := reopen(s.Dir.file(tailFile), opened.file)
	if err != nil {
		return err
	}
	defer f.Close()

	if s.tailed.Overwritten(f) {
		s.tailOverwritten = fmt.Errorf("%s %w", f.Name(), errOverwritten)
	}

	return s.tailOverwritten
}

// leadsTo returns an error unless the path leads to the given file.
func leadsTo(path string, opened *os.File) error {
	f, err := reopen(path, opened)
	if err != nil {
		return err
	}
	return f.Close()
}

// reopen opens a file for reading, if the path still leads to the file that the store has opened.
func reopen(path string, opened *os.File) (*os.File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, lostFile(path, err)
	}

	found, err := f.Stat()
	own, ownErr := opened.Stat()
	err = errors.Join(err, ownErr)
	if err == nil && !os.SameFile(found, own) {
		err = fmt.Errorf("%s %w", path, errReplaced)
	}
	if err != nil {
		_ = f.Close() // Nothing was written.
		return nil, err
	}

	return f, nil
}

// lostFile describes the error from opening a file or a directory.
func lostFile(what string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s has been deleted, moved or hidden by a mount", what)
	}
	return err
}
