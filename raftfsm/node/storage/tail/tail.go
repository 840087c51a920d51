// Package tail puts a small append-only file in front of the store that holds the body of the Raft log. An append to
// the file costs one write and one sync, whereas a bolt transaction costs two syncs and rewrites several pages.
//
// The file has a fixed size and is overwritten in place. Its records count only if they have the current generation, a
// number that both the file's header and the body store, or the generation that follows it. Each of the two has one
// half of the file. A checkpoint ends the current generation in three durable steps:
//
//  1. The body commits the generation's entries.
//  2. The header gets a new generation.
//  3. The body commits the new generation.
//
// When a half is full, appends continue in the other half while its checkpoint runs in the background. A full
// checkpoint instead makes appends wait, empties both halves, and chooses the new generation at random. It is the only
// kind in an undivided file, which is the layout until [Log.Divide] is called.
//
// These invariants let [Open] distinguish a crash from damage and from files of different ages:
//
//   - The file's entries directly follow an entry of the body. While the file has records, the body changes only by
//     step 1 and by losing older entries. Any other change is preceded by a full checkpoint, so a crash cannot bring
//     back an entry that Raft has deleted.
//   - The header is never behind the body. It is ahead only between steps 2 and 3. In a full checkpoint, the file then
//     has no records.
//   - A half is overwritten only after step 3 of its checkpoint.
//   - No record is written over a torn record of the same generation.
//
// An older version of a sector, or of the whole file under one header, looks like a write that never finished. A
// disk that silently loses a synced write can therefore go undetected, as it can with bolt.
package tail

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/internal/seams"
)

// Key is the key under which the body stores the generation. A body that has the key is incomplete without its file.
const Key = "TailGeneration"

// FileSize is the size of the file in bytes.
const FileSize = 256 * BlockSize

// File is the open tail file. Calls do not overlap in time, and all writes consist of whole blocks. After an error,
// each sector that was written since the last sync may hold the old or the new data.
type File interface {
	io.WriterAt
	io.Closer
	// Sync returns when the earlier writes are durable.
	Sync() error
	// Time calls write, which writes a record or the header and then syncs it, and returns its error. The file can thus
	// measure the latency of the disk, whichever of the two calls does the waiting.
	Time(write func() error) error
}

// limits bounds the work of a checkpoint.
type limits struct {
	blocks  int // Size of the file. It is part of the format.
	record  int // Maximum number of blocks in a record. A larger append goes to the body, to be written only once.
	entries int // Maximum number of entries in one generation.
}

var standard = limits{blocks: FileSize / BlockSize, record: 32, entries: 512}

// Log is a body with its tail. It has no open file until Start or Resume is called. It is safe for concurrent use, and
// a call that fails can be repeated.
type Log struct {
	seams.Log // The body. Each of its writes must be atomic and durable.
	limits    limits

	writing    sync.Mutex // Guards the following fields. It is locked first.
	file       File
	divided    bool        // A full checkpoint divides the file.
	header     header      // The header whose generation the body stores; zero if it has none.
	checkpoint *checkpoint // The unfinished checkpoint, or nil.
	active     region      // The region that receives records.
	end        int         // The block for the next record.
	sealed     bool        // The file accepts no record until a full checkpoint has completed.
	repairs    []extent    // What Resume writes.
	payload    []byte
	buffer     []byte

	changing sync.Mutex // Held while the body's entries change, except by a checkpoint. It is locked second.

	mu      sync.RWMutex // Changing the following fields requires writing and mu.
	base    uint64       // Index of the body's entry that precedes pending. Lowering it also requires changing.
	pending []*raft.Log  // The entries in the file.
}

// extent is data for consecutive blocks of the file.
type extent struct {
	block int
	data  []byte
}

// New returns the log for a body without Key. All writes go to the body until Start is called.
func New(body seams.Log) *Log { return &Log{Log: body, limits: standard} }

// Open returns the log for a body with Key and the contents of its file, which it keeps and modifies. It writes nothing
// to disk. The log can be read at once, but Resume must be called before the first write.
func Open(body seams.Log, file []byte) (*Log, error) { return open(body, file, standard) }

// open is like Open, with the given limits. It rejects a file and a body that no crash can have left together. If a
// crash has interrupted a checkpoint, open records the step at which it must continue.
func open(body seams.Log, file []byte, limits limits) (*Log, error) {
	if want := limits.blocks * BlockSize; len(file) != want {
		return nil, fmt.Errorf("%w: it has %d bytes, expected %d", ErrDamaged, len(file), want)
	}

	p, err := parse(file)
	if err != nil {
		return nil, err
	}

	bodyGeneration, err := body.Get([]byte(Key))
	if err != nil {
		return nil, err
	}

	last, err := body.LastIndex()
	if err != nil {
		return nil, err
	}

	l := &Log{
		Log:     body,
		limits:  limits,
		divided: p.start != 0,
		active:  p.active,
		end:     p.end,
		repairs: p.repairs(file),
		base:    last,
		pending: p.entries,
	}

	bodyIsCurrent := bytes.Equal(bodyGeneration, le.AppendUint64(nil, p.generation))
	bodyIsPrevious := bytes.Equal(bodyGeneration, le.AppendUint64(nil, p.previous))

	// A crash between steps 2 and 3 leaves one of these states: the first in a full checkpoint, and the second in a
	// checkpoint in the background.
	emptied := len(p.entries) == 0 && !p.torn && last == p.last
	continued := p.continues() && p.active.generation == p.generation && last >= p.last

	switch {
	case bodyIsCurrent:
		l.header = p.header
		if p.active.generation != p.generation {
			l.beginCheckpoint(p.entries[:p.older], p.entries[p.older].Index-1)
		} else if l.divided {
			otherHalf := p.regions(limits.blocks)[1]
			l.repairs = append(l.repairs, blank(file, otherHalf))
		}
	case bodyIsPrevious && (emptied || continued):
		l.header.generation = p.previous
		l.checkpoint = &checkpoint{header: p.header, step: storeGeneration}
		l.sealed = true
		if emptied {
			l.repairs = l.repairs[:1] // The old records count again if the header is lost.
		}
	default:
		return nil, fmt.Errorf("%w: the two are from different data directories or different times", ErrMismatch)
	}

	// The body must end directly before the file's entries, or at one of them.
	if n := len(p.entries); n > 0 {
		firstInFile := p.entries[0].Index
		lastInFile := p.entries[n-1].Index
		l.base = firstInFile - 1
		if last < l.base || last > lastInFile {
			return nil, fmt.Errorf("%w: it has entries %d to %d, but the rest ends at entry %d",
				ErrMismatch, firstInFile, lastInFile, last)
		}
	}

	return l, nil
}

// repairs returns the extents that Resume writes: first the header, then the last record, both unchanged, and then the
// rest of the active region. It erases that rest in the given contents of the file.
func (p *parsed) repairs(file []byte) []extent {
	return []extent{
		{block: 0, data: file[:BlockSize]},
		{block: p.newest, data: file[p.newest*BlockSize : p.end*BlockSize]},
		blank(file, region{start: p.end, limit: p.active.limit}),
	}
}

// blank erases a region in the contents of a file, in memory only. It returns the extent that erases the region on
// disk.
func blank(file []byte, r region) extent {
	b := file[r.start*BlockSize : r.limit*BlockSize]
	fill(b, r.start, stamp{}, nil)
	return extent{block: r.start, data: b}
}

// Resume makes an opened log writable. It erases a torn record. It also writes the header and the last intact record
// again, because the previous process may have left them in the page cache only. Resume needs no space in the body.
func (l *Log) Resume(file File) error {
	l.writing.Lock()
	defer l.writing.Unlock()

	if err := write(file, l.repairs...); err != nil {
		return err
	}

	l.attach(file)
	return nil
}

// write returns when the extents are durable. They may reach the disk in any order.
func write(file File, extents ...extent) error {
	for _, x := range extents {
		if _, err := file.WriteAt(x.data, int64(x.block*BlockSize)); err != nil {
			return err
		}
	}
	return file.Sync()
}

// writeTimed is like write, for the few blocks that an append or a checkpoint waits for. Resume and Start write up to
// the whole file, so their duration would show the disk's bandwidth and not its latency.
func (l *Log) writeTimed(extents ...extent) error {
	return l.file.Time(func() error { return write(l.file, extents...) })
}

func (l *Log) attach(file File) {
	l.file = file
	l.repairs = nil
	l.buffer = make([]byte, l.limits.record*BlockSize)
}

// Divide makes the next full checkpoint divide the file into halves. A release that knows only undivided files would
// then lose entries, so the caller must first have made the directory unusable for such a release.
func (l *Log) Divide() {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.divided = true
}

// Start gives the log a file, unless it has one. The function create must make the file and its name durable with the
// given contents, replacing any earlier attempt. If create fails, the log continues to work without a file. Start then
// runs a full checkpoint if the file needs one to accept records, as a new file does.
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

// StoreLogs implements raft.LogStore. If it succeeds, the entries are durable: in the file if they fit in one record
// and continue the log, and otherwise in the body. It keeps the entries, so the caller must not change them.
func (l *Log) StoreLogs(entries []*raft.Log) error {
	l.writing.Lock()
	defer l.writing.Unlock()

	blocks := blocksFor(entries)
	fitsInRecord := blocks <= l.limits.record && len(entries) <= l.limits.entries
	suitable := l.file != nil && fitsInRecord
	if suitable {
		if err := l.collect(false /* wait */); err != nil {
			return err
		}
		if err := l.checkpointIf(l.sealed); err != nil {
			return err
		}
	}

	if !suitable || !l.continuedBy(entries) {
		return l.changeBody(func() error { return l.Log.StoreLogs(entries) })
	}

	entriesInRegion := len(l.pending) - l.checkpoint.size()
	if l.end+blocks > l.active.limit || entriesInRegion+len(entries) > l.limits.entries {
		if err := l.changeRegion(); err != nil {
			return err
		}
	}

	record := l.buffer[:blocks*BlockSize]
	l.payload = appendEntries(l.payload[:0], entries)
	fill(record, l.end, stamp{generation: l.active.generation, start: l.end, blocks: blocks}, l.payload)

	if err := l.writeRecord(extent{block: l.end, data: record}); err != nil {
		l.sealed = true
		return err
	}
	l.end += blocks

	l.mu.Lock()
	l.pending = append(l.pending, entries...)
	l.mu.Unlock()

	l.continueInBackground()
	return nil
}

// continuedBy reports whether the entries are consecutive and directly follow the last entry of the log. It returns
// false if the log is empty, or if there are no entries.
func (l *Log) continuedBy(entries []*raft.Log) bool {
	last := l.base + uint64(len(l.pending))
	for i, e := range entries {
		if e.Index != last+1+uint64(i) {
			return false
		}
	}

	return last > 0 && len(entries) > 0
}

// DeleteRange implements raft.LogStore. Deleting old entries after a snapshot does not block appends to the file. If
// the range includes the entry l.base or a later one, DeleteRange first empties the file with a full checkpoint.
func (l *Log) DeleteRange(first, last uint64) error {
	l.changing.Lock()
	l.mu.RLock()
	endsBeforeBase := last < l.base
	l.mu.RUnlock()

	if endsBeforeBase {
		defer l.changing.Unlock()
		return l.Log.DeleteRange(first, last)
	}
	l.changing.Unlock()

	l.writing.Lock()
	defer l.writing.Unlock()
	return l.changeBody(func() error { return l.Log.DeleteRange(first, last) })
}

// changeBody empties the file with a full checkpoint, and then calls change, which may move the end of the body. If
// change fails, the file accepts no record until the next full checkpoint. The caller must hold l.writing.
func (l *Log) changeBody(change func() error) error {
	if l.file == nil && l.header.generation != 0 {
		return errors.New("the tail of the Raft log is not open for writing")
	}

	mayHaveRecords := l.file != nil && (l.sealed || len(l.pending) > 0)
	if err := l.checkpointIf(mayHaveRecords); err != nil {
		return err
	}

	l.changing.Lock()
	defer l.changing.Unlock()

	changeErr := change()
	last, err := l.Log.LastIndex()
	l.rebase(last, nil)

	err = errors.Join(changeErr, err)
	l.sealed = err != nil // The change may be visible without being durable, so no record may build on it yet.
	return err
}

// rebase records that the file now has only the given entries, which follow the body's entry at the index last. The
// caller must have ensured that no crash can bring back any other record of the file.
func (l *Log) rebase(last uint64, pending []*raft.Log) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.base = last
	l.pending = pending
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
	e.Data = bytes.Clone(e.Data)
	e.Extensions = bytes.Clone(e.Extensions)
	return nil
}

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) {
	if p := l.Pending(); len(p) > 0 {
		return p[len(p)-1].Index, nil
	}
	return l.Log.LastIndex()
}

// Close closes the file and the body. It begins no write.
func (l *Log) Close() (err error) {
	l.writing.Lock()
	defer l.writing.Unlock()

	_ = l.collect(true /* wait */) // No entry depends on a checkpoint.
	if l.file != nil {
		err = l.file.Close()
		l.file = nil
	}

	return errors.Join(err, l.Log.Close())
}
