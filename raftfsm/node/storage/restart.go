package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"seqd/raftfsm/peer"
)

// A running node keeps its log open and its state in memory, so it keeps working after its files have been deleted or
// replaced. This file finds that out before a restart does. It compares files by their inodes, so another path to the same
// file, such as a bind mount, makes no difference. The store holds each of those files open, so no inode is reused.

// restartCheck is what CheckRestart remembers between its calls.
type restartCheck struct {
	logFile     os.FileInfo // The log file that the store has opened.
	transaction uint64      // The ID of the latest transaction seen in that file. It never decreases.
	overwritten error       // The evidence is lost as the node continues to write, so it is kept.
}

// ErrInconclusive means that CheckRestart lacked the resources for its work.
var ErrInconclusive = errors.New("the data directory could not be checked")

// CheckRestart returns an error if the node could not restart with its data, or if its snapshots keep failing. It reads only
// metadata and a few headers, writes nothing, and delays no write. It must not be called concurrently.
//
// A change that is in progress, such as a new snapshot, can cause a single false result.
func (s *Store) CheckRestart() error {
	if s.Dir == nil {
		return nil
	}

	for _, check := range []func() error{s.Dir.checkIdentity, s.checkLogFile, s.checkTailFile, s.checkSnapshots, s.watched.failure} {
		err := check()
		if hasErrno(err, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM) {
			return ErrInconclusive
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// errTakenOver means that the path of a running node's data directory leads to another node's data.
var errTakenOver = errors.New("has been replaced")

// checkIdentity returns an error unless the identity file names this node. It compares the contents, because the file may
// be written again with the same ones.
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
	if err := json.Unmarshal(b, &id); err != nil || id.Format < 1 || id.Cluster == "" || id.Node == "" {
		return fmt.Errorf("%s is damaged", path)
	}
	if id.Cluster != d.identity.Cluster || id.Node != d.identity.Node {
		return fmt.Errorf("%s %w, and now names node %q of cluster %s", path, errTakenOver, peer.NameOf(id.Node), id.Cluster)
	}
	return nil
}

// mayWrite returns an error if a new file would land in another node's data directory, such as a backup that has been
// restored in the place of this one.
func (d *Dir) mayWrite() error {
	if err := d.checkIdentity(); errors.Is(err, errTakenOver) {
		return err
	}
	return nil
}

func (s *Store) checkLogFile() error {
	c := &s.restart
	f, err := reopen(s.Dir.file(logFile), c.logFile)
	if err != nil {
		return err
	}
	defer f.Close()

	// This reads the file and not bolt's mapping of it, which would crash the process if the file had been truncated.
	bolt := boltFile{in: f}
	if err := bolt.readMetas(); err != nil {
		return fmt.Errorf("%s: %w", f.Name(), err)
	}

	if bolt.meta.tx < c.transaction {
		c.overwritten = fmt.Errorf("%s has been overwritten", f.Name())
	}
	c.transaction = bolt.meta.tx
	return c.overwritten
}

func (s *Store) checkTailFile() error {
	opened := s.tailed.inUse.Load()
	if opened == nil {
		return nil
	}

	f, err := reopen(s.Dir.file(tailFile), opened.info)
	if err != nil {
		return err
	}
	defer f.Close()

	if s.tailed.Overwritten(f) {
		s.restart.overwritten = fmt.Errorf("%s has been overwritten", f.Name())
	}
	return s.restart.overwritten
}

// reopen opens a file for reading, if the path still leads to the file that the store has opened.
func reopen(path string, opened os.FileInfo) (*os.File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, lostFile(path, err)
	}

	now, err := f.Stat()
	if err == nil && !os.SameFile(now, opened) {
		err = fmt.Errorf("%s has been replaced", path)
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
		return fmt.Errorf("%s has been deleted or moved", what)
	}
	return err
}
