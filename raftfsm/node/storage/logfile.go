package storage

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"seqd/raftfsm/internal/seams"
	"seqd/raftfsm/node/storage/tail"
)

// This file is the only one that opens or syncs the log file, which holds the votes and the body of the Raft log, for
// the rest of the package. Three others know its format: boltfile.go validates it, logfile_scan.go reads its entries at
// startup, and shrink.go compacts it.

// syncsPerCommit is the number of fsync calls per bolt transaction: one for the data pages, and one for the meta
// page that points to them.
const syncsPerCommit = 2

// timedAppendMax is the size in bytes of the largest append whose duration is mostly that of its syncs. A larger one
// may take as long as its parts would in separate appends.
const timedAppendMax = 1 << 20

// countedLog counts the syncs of a log file. bolt does not expose their duration, so it times whole transactions.
type countedLog struct {
	seams.Log
	syncs *syncMeter
}

// count adds the syncs of a transaction unless it has failed, and returns its error.
func (c countedLog) count(err error) error {
	if err == nil {
		c.syncs.count.Add(syncsPerCommit)
	}
	return err
}

// StoreLogs implements seams.Log.
func (c countedLog) StoreLogs(logs []*raft.Log) error {
	size := 0
	for _, l := range logs {
		size += len(l.Data)
	}

	store := func() error { return c.Log.StoreLogs(logs) }
	parts := (size + timedAppendMax - 1) / timedAppendMax
	if parts > 1 {
		return c.count(c.syncs.timeLarge(parts*syncsPerCommit, store))
	}

	return c.count(c.syncs.time(syncsPerCommit, store))
}

// DeleteRange implements seams.Log. It is not timed, because its duration depends on the range. An append that waits
// for it includes that wait in its own time.
func (c countedLog) DeleteRange(first, last uint64) error {
	return c.count(c.Log.DeleteRange(first, last))
}

// Set implements seams.Log.
func (c countedLog) Set(key, value []byte) error {
	set := func() error { return c.Log.Set(key, value) }
	return c.count(c.syncs.time(syncsPerCommit, set))
}

// openLogFile opens the log file of a data directory for writing, and creates it if necessary. Every write to the
// result is synced before it returns. An existing file must have passed verify.
func (d *Dir) openLogFile() (seams.Log, error) {
	// Do not store bolt's list of free pages on every commit. Instead, bolt rebuilds the list at startup by scanning
	// the file's B+tree. This reduces writes, and the file has no freelist page that could become corrupt.
	return d.openBolt(&bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, Timeout: time.Second})
}

// readLog opens the Raft log read-only, calls read, and closes the log. The log file must have passed checkBolt, with
// the result c. The log is not safe for concurrent use.
func (d *Dir) readLog(c *contents, read func(*logStore, *tail.Log) error) (err error) {
	defer recoverAsError(&err)()

	file, err := d.openBolt(&bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()

	return d.scanLog(file, func(scanned seams.Log) error {
		log, err := d.withTail(scanned, c.hasTail)
		if err != nil {
			return err
		}

		return read(newLogStore(log, nil, nil), log)
	})
}

func (d *Dir) openBolt(o *bbolt.Options) (_ seams.Log, err error) {
	defer recoverAsError(&err)()
	return raftboltdb.New(raftboltdb.Options{Path: d.file(logFile), BoltOptions: o})
}

// syncLogFile syncs the log file, so that an idle node can detect a hung disk (see Disk.SyncIfIdle). The file has no
// unwritten data, but on common file systems the call still waits for the device. Errors are ignored, because the log
// store has its own descriptor and gets them too.
func (d *Dir) syncLogFile() {
	if f, err := os.Open(d.file(logFile)); err == nil {
		_ = syncData(f)
		_ = f.Close()
	}
}

// LogFile returns information about the file of the Raft log, or os.ErrNotExist if there is no data directory.
func (s *Store) LogFile() (os.FileInfo, error) {
	if s.Dir == nil {
		return nil, os.ErrNotExist
	}
	return os.Stat(s.Dir.file(logFile))
}

// recoverAsError converts a panic, or a fault from reading past a memory-mapped file, to an error. The bolt library
// can cause either if a file is corrupt in a way that the earlier checks missed. Use it as follows:
//
//	defer recoverAsError(&err)()
func recoverAsError(err *error) func() {
	old := debug.SetPanicOnFault(true)
	return func() {
		debug.SetPanicOnFault(old)
		if p := recover(); p != nil {
			*err = fmt.Errorf("%w: %v", errDamagedFile, p)
		}
	}
}
