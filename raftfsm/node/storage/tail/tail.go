// Package tail puts a small append-only file in front of the store that holds the body of the Raft log. An append to
// the file costs one write and one sync, whereas a bolt transaction costs two syncs and rewrites several pages.
//
// The file has a fixed size and is overwritten in place. Its records count only if they have the current generation, a
// random number that both the file's header and the body store. A checkpoint empties the file in three durable steps:
//
//  1. The body commits the file's entries.
//  2. The header gets a new generation.
//  3. The body commits the new generation.
//
// These invariants let [Open] distinguish a crash from damage and from files of different ages:
//
//   - The file's entries directly follow an entry of the body. While the file has records, the body changes only by
//     step 1 and by losing older entries. Any other change is preceded by a checkpoint, so a crash cannot bring back
//     an entry that Raft has deleted.
//   - The header is never behind the body. It is ahead only between steps 2 and 3, when it has no records.
//   - No record is written over a torn record of the same generation.
//
// An older version of a sector, or of the whole file within one generation, looks like a write that never finished. A
// disk that silently loses a synced write can therefore go undetected, as it can with bolt.
package tail

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/internal/seams"
)

// Key is the key under which the body stores the generation. A body that has the key is incomplete without its file.
const Key = "TailGeneration"

// FileSize is the size of the file in bytes.
const FileSize = 256 * BlockSize

// File is the open tail file.
type File interface {
	// Write overwrites part of the file, and returns when the data is durable. The offset and the length are multiples
	// of BlockSize. Calls do not overlap in time. After an error, each sector may hold the old or the new data.
	Write(b []byte, offset int64) error
	Close() error
}

// limits bounds the work of a checkpoint, during which appends wait.
type limits struct {
	blocks  int // Size of the file. It is part of the format.
	record  int // Maximum number of blocks in a record. A larger append goes to the body, to be written only once.
	entries int // Maximum number of entries in the file.
}

var standard = limits{blocks: FileSize / BlockSize, record: 32, entries: 512}

// Log is a body with its tail. It has no open file until Start or Resume is called. It is safe for concurrent use, and
// a call that fails can be repeated.
type Log struct {
	seams.Log // The body. Each of its writes must be atomic and durable.
	limits    limits

	writing    sync.Mutex // Guards the following fields. It is locked first.
	file       File
	generation uint64 // The generation that the body stores; 0 if it has none.
	successor  uint64 // The generation that a checkpoint has begun to write; 0 if there is none.
	end        int    // The block for the next record.
	sealed     bool   // The file accepts no record until a checkpoint has completed.
	repair     []byte // What Resume writes at the offset repairAt.
	repairAt   int64
	payload    []byte
	buffer     []byte

	changing sync.Mutex // Held while the body's entries change. It is locked second.

	mu      sync.RWMutex
	base    uint64      // Index of the body's entry that precedes pending. Changing it requires all three mutexes.
	pending []*raft.Log // The entries in the file. Changing it requires writing and mu.
}

// New returns the log for a body without Key. All writes go to the body until Start is called.
func New(body seams.Log) *Log { return &Log{Log: body, limits: standard, end: 1} }

// Open returns the log for a body with Key and the contents of its file, which it keeps. It writes nothing. The log can
// be read at once, but Resume must be called before the first write.
func Open(body seams.Log, file []byte) (*Log, error) { return open(body, file, standard) }

func open(body seams.Log, file []byte, limits limits) (*Log, error) {
	if want := limits.blocks * BlockSize; len(file) != want {
		return nil, fmt.Errorf("%w: it has %d bytes, expected %d", ErrDamaged, len(file), want)
	}
	p, err := parse(file)
	if err != nil {
		return nil, err
	}
	stored, err := body.Get([]byte(Key))
	if err != nil {
		return nil, err
	}
	last, err := body.LastIndex()
	if err != nil {
		return nil, err
	}
	l := &Log{Log: body, limits: limits, end: p.end, base: last, pending: p.entries}
	switch {
	case bytes.Equal(stored, le.AppendUint64(nil, p.generation)):
		l.generation, l.repair, l.repairAt = p.generation, file[p.newest*BlockSize:], int64(p.newest*BlockSize)
		fill(file[p.end*BlockSize:], p.end, stamp{}, nil)
	case bytes.Equal(stored, le.AppendUint64(nil, p.previous)) && p.end == 1 && !p.torn && last == p.last:
		l.generation, l.successor, l.sealed = p.previous, p.generation, true // The crash was before step 3.
		l.repair = file[:BlockSize]
	default:
		return nil, fmt.Errorf("%w: the two are from different data directories or different times", ErrMismatch)
	}
	if n := len(p.entries); n > 0 {
		if l.base = p.entries[0].Index - 1; last < l.base || last > p.entries[n-1].Index {
			return nil, fmt.Errorf("%w: it has entries %d to %d, but the rest ends at entry %d", ErrMismatch, l.base+1, p.entries[n-1].Index, last)
		}
	}
	return l, nil
}

// Resume makes an opened log writable. It erases a torn record. It also repeats the last write that it keeps, because
// the previous process may have left that write in the page cache only. Resume needs no space in the body.
func (l *Log) Resume(file File) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := file.Write(l.repair, l.repairAt); err != nil {
		return err
	}
	l.attach(file)
	return nil
}

func (l *Log) attach(file File) {
	l.file, l.repair, l.buffer = file, nil, make([]byte, l.limits.record*BlockSize)
}

// Start gives the log a file, unless it has one. The function create must make the file and its name durable with the
// given contents, replacing any earlier attempt. If create fails, the log continues to work without a file.
func (l *Log) Start(create func(contents []byte) (File, error)) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.file == nil {
		contents := make([]byte, l.limits.blocks*BlockSize)
		fill(contents, 0, stamp{}, nil)
		file, err := create(contents)
		if err != nil {
			return err
		}
		l.attach(file)
		l.sealed = true
	}
	return l.checkpointIf(l.sealed)
}

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

// StoreLogs implements raft.LogStore. It keeps the entries, so the caller must not change them.
func (l *Log) StoreLogs(entries []*raft.Log) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	blocks := blocksFor(entries)
	suitable := l.file != nil && blocks <= l.limits.record && len(entries) <= l.limits.entries
	full := l.sealed || l.end+blocks > l.limits.blocks || len(l.pending)+len(entries) > l.limits.entries
	if err := l.checkpointIf(suitable && full); err != nil {
		return err
	}
	if !suitable || !l.continuedBy(entries) {
		return l.changeBody(func() error { return l.Log.StoreLogs(entries) })
	}
	record := l.buffer[:blocks*BlockSize]
	l.payload = appendEntries(l.payload[:0], entries)
	fill(record, l.end, stamp{l.generation, l.end, blocks}, l.payload)
	if err := l.file.Write(record, int64(l.end*BlockSize)); err != nil {
		l.sealed = true
		return err
	}
	l.end += blocks
	l.mu.Lock()
	l.pending = append(l.pending, entries...)
	l.mu.Unlock()
	return nil
}

// continuedBy reports whether the entries are consecutive and directly follow the last entry of the log.
func (l *Log) continuedBy(entries []*raft.Log) bool {
	last := l.base + uint64(len(l.pending))
	for i, e := range entries {
		if e.Index != last+1+uint64(i) {
			return false
		}
	}
	return last > 0 && len(entries) > 0
}

// DeleteRange implements raft.LogStore. Deleting old entries after a snapshot does not block appends to the file.
func (l *Log) DeleteRange(first, last uint64) error {
	l.changing.Lock()
	if last < l.base {
		defer l.changing.Unlock()
		return l.Log.DeleteRange(first, last)
	}
	l.changing.Unlock()
	l.writing.Lock()
	defer l.writing.Unlock()
	return l.changeBody(func() error { return l.Log.DeleteRange(first, last) })
}

// changeBody empties the file, and then calls change, which may move the end of the body.
func (l *Log) changeBody(change func() error) error {
	if l.file == nil && l.generation != 0 {
		return errors.New("the tail of the Raft log is not open for writing")
	}
	if err := l.checkpointIf(l.file != nil && (l.sealed || l.end > 1)); err != nil {
		return err
	}
	l.changing.Lock()
	defer l.changing.Unlock()
	failed := change()
	last, err := l.Log.LastIndex()
	l.rebase(last)
	err = errors.Join(failed, err)
	l.sealed = err != nil // The change may be visible without being durable, so no record may build on it yet.
	return err
}

// rebase records that no crash can bring back a record, and that the body ends at the given index.
func (l *Log) rebase(last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.base, l.pending = last, nil
}

// Checkpoint moves the file's entries to the body and begins a new generation, so that Open rejects every earlier copy
// of the file. It does nothing if no file is open.
func (l *Log) Checkpoint() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	return l.checkpointIf(l.file != nil)
}

func (l *Log) checkpointIf(needed bool) error {
	if !needed {
		return nil
	}
	l.changing.Lock()
	defer l.changing.Unlock()
	if len(l.pending) > 0 {
		if err := l.Log.StoreLogs(l.pending); err != nil {
			return err
		}
	}
	l.sealed = true
	last, err := l.Log.LastIndex()
	if err != nil {
		return err
	}
	if l.successor == 0 { // A retry keeps the number, because a failed step 3 may have stored it.
		l.successor = rand.Uint64() | 1
	}
	block := l.buffer[:BlockSize]
	header{generation: l.successor, previous: l.generation, last: last}.fill(block)
	if err := l.file.Write(block, 0); err != nil {
		return err
	}
	if err := l.Set([]byte(Key), le.AppendUint64(nil, l.successor)); err != nil {
		return err
	}
	l.generation, l.successor, l.end, l.sealed = l.successor, 0, 1, false
	l.rebase(last)
	return nil
}

// Pending returns the entries in the file. The body may have some of them too. The caller must not change them.
func (l *Log) Pending() []*raft.Log {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.pending
}

// GetLog implements raft.LogStore.
func (l *Log) GetLog(index uint64, e *raft.Log) error {
	p := l.Pending()
	if len(p) == 0 || index < p[0].Index || index > p[len(p)-1].Index {
		return l.Log.GetLog(index, e)
	}
	*e = *p[index-p[0].Index]
	// The caller may pass e to the body next, which decodes into the slices that it finds there.
	e.Data, e.Extensions = bytes.Clone(e.Data), bytes.Clone(e.Extensions)
	return nil
}

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) {
	if p := l.Pending(); len(p) > 0 {
		return p[len(p)-1].Index, nil
	}
	return l.Log.LastIndex()
}

// Close closes the file and the body. It writes nothing.
func (l *Log) Close() (err error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.file != nil {
		err, l.file = l.file.Close(), nil
	}
	return errors.Join(err, l.Log.Close())
}
