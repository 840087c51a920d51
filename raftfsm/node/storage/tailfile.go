package storage

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/protocol/oneproc"
	"seqd/raftfsm/internal/seams"
	"seqd/raftfsm/node/storage/tail"
)

// A data directory gets its tail file only when the cluster has switched to tailFormat. Until then, it can return to
// an older release, even after a crash. From then on, older releases could not read the log entries anyway, and two
// marks keep them from starting without the entries in the tail:
//
//   - They reject a log file that has tail.Key. The key is committed before the tail receives an entry.
//   - They reject an identity file with tailVersion, and advise running the newer release. That file is written second.
//
// A tail file without either mark is left over from an interrupted creation, and is overwritten.
const tailFormat = engine.SuspensionFormat

// The tail file is divided only when the cluster has switched to halvesFormat, and the identity file has halvesVersion.
const halvesFormat = engine.ArchiveFormat

// versionFor returns the version of a data directory in a cluster with the given format.
func versionFor(format uint64) int {
	switch {
	case format >= halvesFormat:
		return halvesVersion
	case format >= tailFormat:
		return tailVersion
	}

	return plainVersion
}

// tailRetryAfter is the number of appends after which the creation of the tail file is retried if the disk was full.
const tailRetryAfter = 1024

var errTailMissing = errors.New("the file is missing, and without it the node could return duplicate values")

// tailError is a reason why the tail file cannot be used.
type tailError struct{ error }

// Unwrap returns the reason.
func (e tailError) Unwrap() error { return e.error }

// withTail validates the tail file if the log file has tail.Key, and returns the whole Raft log. It writes nothing.
func (d *Dir) withTail(body seams.Log, hasKey bool) (*tail.Log, error) {
	if !hasKey && d.identity.Format < tailVersion {
		return tail.New(body), nil
	}
	if d.salvaged != nil {
		return d.salvaged.open(body, hasKey)
	}

	contents, err := os.ReadFile(d.file(tailFile))
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, tailError{errTailMissing}
	case err != nil:
		return nil, tailError{err}
	case !hasKey:
		return nil, tailError{fmt.Errorf("%w: %s is older than the file", tail.ErrMismatch, logFile)}
	}

	log, err := tail.Open(body, contents)
	if err != nil {
		return nil, tailError{err}
	}

	return log, nil
}

// tailedLog is the writable Raft log of a data directory. It creates the tail file when that becomes possible.
type tailedLog struct {
	*tail.Log
	dir    *Dir
	format func() uint64 // May be nil.
	syncs  *syncMeter
	opened *syncedFile                // The existing tail file, until resume has handed it over.
	inUse  atomic.Pointer[syncedFile] // The tail file that the log writes to; nil if there is none yet.

	mu      sync.Mutex
	version int // The version that the identity file is known to have.
	skip    int // Number of appends before the next attempt to raise it.
}

// openTailed puts the tail in front of the open log file. If hasKey is true, call resume before the first write.
func (d *Dir) openTailed(body seams.Log, hasKey bool, format func() uint64, syncs *syncMeter) (*tailedLog, error) {
	log, err := d.withTail(countedLog{body, syncs}, hasKey)
	if err != nil {
		return nil, err
	}

	t := &tailedLog{Log: log, dir: d, format: format, syncs: syncs}
	t.setVersion(d.identity.Format)
	if hasKey {
		t.opened, err = t.openFile(0)
	}

	return t, err
}

func (t *tailedLog) setVersion(version int) {
	t.version = version
	if version >= halvesVersion {
		t.Divide()
	}
}

// resume makes an existing tail writable.
func (t *tailedLog) resume() error {
	if err := t.Resume(t.opened); err != nil {
		return err
	}

	dropCache(t.opened.file)
	t.inUse.Store(t.opened)
	t.opened = nil
	return t.checkpointIfSpace()
}

// checkpointIfSpace runs at startup and shutdown, so that the tail file of one run is never accepted in place of
// another's. No entry depends on it, so a node can start and stop on a full disk.
func (t *tailedLog) checkpointIfSpace() error {
	if err := t.Checkpoint(); !outOfSpace(err) {
		return err
	}
	return nil
}

// StoreLog implements seams.Log.
func (t *tailedLog) StoreLog(l *raft.Log) error { return t.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements seams.Log.
func (t *tailedLog) StoreLogs(logs []*raft.Log) error {
	if err := t.startIfDue(); err != nil {
		return err
	}
	return t.Log.StoreLogs(logs)
}

// startIfDue creates the tail file and raises the directory's version if the cluster's format allows it. If the disk
// has no room for that, or the directory is lost, appends continue as before.
func (t *tailedLog) startIfDue() error {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.format == nil || t.version >= versionFor(t.format()) {
		return nil
	}
	if t.skip > 0 {
		t.skip--
		return nil
	}
	if t.dir.holdsLog() != nil {
		t.skip = tailRetryAfter
		return nil
	}

	id := t.dir.identity
	id.Format = versionFor(t.format())

	err := t.Start(t.createFile)
	if err == nil {
		err = t.dir.writeIdentity(id)
	}

	switch {
	case outOfSpace(err):
		t.skip = tailRetryAfter
		return nil
	case err != nil:
		return err
	}

	t.setVersion(id.Format)
	if id.Format < halvesVersion {
		return nil
	}

	return t.checkpointIfSpace() // Divide the file now, because this append is slow anyway.
}

// createFile writes the whole file, so that a later write changes no metadata of the file system and needs no space.
// That does not hold on a copy-on-write file system, where logStore.write waits for space as it does for the log file.
func (t *tailedLog) createFile(contents []byte) (tail.File, error) {
	f, err := t.openFile(os.O_CREATE | os.O_TRUNC)
	if err != nil {
		return nil, err
	}

	_, err = f.WriteAt(contents, 0)
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = syncDir(t.dir.path)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(t.dir.file(tailFile)))
	}

	dropCache(f.file)
	t.inUse.Store(f)
	return f, nil
}

func (t *tailedLog) openFile(flags int) (*syncedFile, error) {
	f, err := os.OpenFile(t.dir.file(tailFile), os.O_WRONLY|flags, 0o600)
	if err != nil {
		return nil, err
	}
	return &syncedFile{file: f, syncs: t.syncs}, nil
}

// Close implements seams.Log.
func (t *tailedLog) Close() (err error) {
	if t.opened != nil {
		err = t.opened.Close()
		t.opened = nil
	}
	return errors.Join(err, t.checkpointIfSpace(), t.Log.Close())
}

// onOneProc selects the asynchronous sync. It is never true with --io-uring=false, or outside the server. It is a
// variable so that tests can replace it.
var onOneProc = oneproc.Active

// syncedFile implements tail.File.
type syncedFile struct {
	file  *os.File
	syncs *syncMeter

	async      *asyncSyncer // Nil if it has not been needed, is not supported or has failed.
	triedAsync bool
}

// WriteAt implements tail.File.
func (f *syncedFile) WriteAt(b []byte, offset int64) (int, error) { return writeAt(f.file, b, offset) }

// writeAt is a variable so that tests can slow it down.
var writeAt = (*os.File).WriteAt

// Time implements tail.File.
func (f *syncedFile) Time(write func() error) error { return f.syncs.time(1, write) }

// Sync implements tail.File.
func (f *syncedFile) Sync() (err error) {
	f.syncs.count.Add(1)
	if onOneProc() {
		err = f.syncAsync()
	} else {
		err = syncData(f.file)
	}

	if err != nil {
		return &os.PathError{Op: "sync", Path: f.file.Name(), Err: err}
	}

	return nil
}

// syncAsync syncs the file without blocking a thread, if the system allows it. It never repeats a sync that has failed,
// because Linux reports a lost write only once.
func (f *syncedFile) syncAsync() error {
	if !f.triedAsync {
		f.async = newAsyncSyncer(f.file)
		f.triedAsync = true
	}
	if f.async == nil {
		return syncData(f.file)
	}

	submitted, err := f.async.sync()
	if !submitted || err != nil {
		f.closeAsync() // A late completion must not count for the next sync.
	}
	if !submitted {
		return syncData(f.file)
	}

	return err
}

func (f *syncedFile) closeAsync() {
	if f.async != nil {
		f.async.close()
		f.async = nil
	}
}

// Close implements tail.File.
func (f *syncedFile) Close() error {
	f.closeAsync()
	return f.file.Close()
}
