package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/internal/seams"
)

// openLog is the log file of a running node.
type openLog struct {
	file *os.File // A descriptor of its own, with which the path is compared.
	// absolute is the path at which the file was opened, if the directory's path is relative. The next process may have
	// another working directory at the same path.
	absolute string
	// transaction is the ID of the last transaction that bolt is known to have committed. Each commit adds one.
	transaction atomic.Uint64
}

// watchLog records which log file the store has opened. No write may be in progress.
func (d *Dir) watchLog() error {
	f, err := os.Open(d.file(logFile))
	if err != nil {
		return err
	}

	d.log = &openLog{file: f}

	if path, err := filepath.Abs(f.Name()); err == nil && path != f.Name() && leadsTo(path, f) == nil {
		d.log.absolute = path
	}

	bolt := boltFile{in: f}
	err = bolt.readMetas()
	d.log.transaction.Store(bolt.meta.tx)
	return err
}

// errOverwritten means that another program has written to an open file.
var errOverwritten = errors.New("has been overwritten")

// check returns an error if the file lacks a transaction. It reads the file and not bolt's mapping of it, which would
// crash the process if the file had been truncated.
func (l *openLog) check() error {
	committed := l.transaction.Load()

	bolt := boltFile{in: l.file}
	if err := bolt.readMetas(); err != nil {
		return fmt.Errorf("%s: %w", l.file.Name(), err)
	}
	if bolt.meta.tx < committed {
		return fmt.Errorf("%s %w", l.file.Name(), errOverwritten)
	}

	return nil
}

// guardedLog is the log file, as bolt writes it. It counts the transactions, and turns bolt's panics into errors.
type guardedLog struct {
	seams.Log
	dir *Dir
}

// StoreLogs implements seams.Log.
func (g guardedLog) StoreLogs(logs []*raft.Log) error {
	return g.commit(func() error { return g.Log.StoreLogs(logs) })
}

// DeleteRange implements seams.Log.
func (g guardedLog) DeleteRange(first, last uint64) error {
	return g.commit(func() error { return g.Log.DeleteRange(first, last) })
}

// Set implements seams.Log.
func (g guardedLog) Set(key, value []byte) error {
	return g.commit(func() error { return g.Log.Set(key, value) })
}

// commit runs one transaction. A write to a file that has been overwritten can fail before the node has reported the
// risk. The node then exits, and its supervisor would start it on the earlier copy, so commit leaves a note that
// prevents that.
func (g guardedLog) commit(write func() error) error {
	err := func() (err error) {
		defer recoverAsError(&err)()
		return write()
	}()
	if err == nil {
		g.dir.log.transaction.Add(1)
		return nil
	}

	if cause := g.dir.log.check(); errors.Is(cause, errOverwritten) {
		return errors.Join(fmt.Errorf("%w while the node was running. %s", cause, replaceAdvice),
			g.dir.writeNote(overwrittenFile, cause.Error()))
	}

	return err
}
