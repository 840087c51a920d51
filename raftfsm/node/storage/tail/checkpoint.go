package tail

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"seqd/protocol/oneproc"
)

// A checkpoint in the background delays no append. Its steps on the body run on another goroutine, and its header is
// written and synced together with a record. Appends drive it, so it may stay unfinished while the log is idle. They
// wait for it only if their own half is full too.

// step is a step of a checkpoint, as numbered in the package's documentation.
type step int

const (
	storeEntries step = iota + 1
	writeHeader
	storeGeneration
)

// checkpoint is an unfinished checkpoint.
type checkpoint struct {
	header  header      // The new header. A retry keeps it, because a failed step may have taken effect.
	entries []*raft.Log // The oldest entries of Log.pending, which the checkpoint removes from the file.
	step    step        // The first step that has not succeeded.

	result func() error // Waits for that step, and returns its error; nil unless it was started in the background.
	ended  atomic.Bool  // The function result would not block.
}

// size returns the number of entries that the checkpoint removes from the file. c may be nil.
func (c *checkpoint) size() int {
	if c == nil {
		return 0
	}
	return len(c.entries)
}

func (c *checkpoint) headerBlock() extent {
	block := make([]byte, BlockSize)
	c.header.fill(block)
	return extent{0, block}
}

// Checkpoint moves the file's entries to the body and begins a random generation, so that Open rejects every earlier
// copy of the file. It does nothing if no file is open.
func (l *Log) Checkpoint() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	return l.checkpointIf(l.file != nil)
}

// checkpointIf runs a full checkpoint.
func (l *Log) checkpointIf(needed bool) error {
	if !needed {
		return nil
	}
	if err := l.collect(true); err != nil {
		return err
	}

	// The header may be only one generation ahead of the body, so a checkpoint that may have written it must
	// finish first.
	if c := l.checkpoint; c != nil && (c.step == storeGeneration || (c.step == writeHeader && l.sealed)) {
		if err := l.finish(); err != nil || !c.header.continues() {
			return err
		}
	}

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

	h := header{generation: rand.Uint64() | 1, previous: l.header.generation, last: last}
	if l.divided {
		h.start = 1
	}

	l.checkpoint = &checkpoint{header: h, entries: l.pending, step: writeHeader}
	return l.finish()
}

// changeRegion makes an empty region the active one.
func (l *Log) changeRegion() error {
	if l.header.start == 0 {
		return l.checkpointIf(true)
	}
	if err := l.finish(); err != nil {
		return err
	}

	l.active = l.header.regions(l.limits.blocks)[1]
	l.end = l.active.start
	l.beginCheckpoint(l.pending, l.base+uint64(len(l.pending)))
	return nil
}

// beginCheckpoint prepares a checkpoint in the background for the entries before the active region, which end at last.
func (l *Log) beginCheckpoint(entries []*raft.Log, last uint64) {
	h := header{generation: l.active.generation, previous: l.header.generation, last: last, start: l.active.start}
	l.checkpoint = &checkpoint{header: h, entries: entries, step: storeEntries}
}

// writeRecord makes a record durable, along with the header if a checkpoint is at that step.
func (l *Log) writeRecord(record extent) error {
	c := l.checkpoint
	if c == nil || c.step != writeHeader {
		return l.writeTimed(record)
	}
	return l.endStep(l.writeTimed(record, c.headerBlock()))
}

// continueInBackground starts the checkpoint's next step, if that writes to the body.
func (l *Log) continueInBackground() {
	if c := l.checkpoint; c != nil && c.result == nil && c.step != writeHeader {
		c.ended.Store(false)
		result := sync.OnceValue(func() error {
			defer c.ended.Store(true)
			return l.runStep(c)
		})
		c.result = result
		inBackground(func() { _ = result() })
	}
}

// inBackground is a variable so that tests can choose when a step runs.
var inBackground = func(f func()) { go oneproc.Beside(f) }

func (l *Log) runStep(c *checkpoint) error {
	switch c.step {
	case storeEntries:
		return l.Log.StoreLogs(c.entries)
	case writeHeader:
		return l.writeTimed(c.headerBlock())
	}

	return l.Set([]byte(Key), le.AppendUint64(nil, c.header.generation))
}

// collect records and returns the result of a step in the background. Unless wait is true, it ignores a running step.
func (l *Log) collect(wait bool) error {
	c := l.checkpoint
	if c == nil || c.result == nil || (!wait && !c.ended.Load()) {
		return nil
	}

	err := c.result()
	c.result = nil
	return l.endStep(err)
}

// finish runs the remaining steps of the checkpoint, if there is one.
func (l *Log) finish() error {
	err := l.collect(true)
	for err == nil && l.checkpoint != nil {
		err = l.endStep(l.runStep(l.checkpoint))
	}
	return err
}

// endStep records and returns the result of the checkpoint's current step.
func (l *Log) endStep(err error) error {
	c := l.checkpoint
	switch {
	case err != nil:
		l.sealed = true
	case c.step != storeGeneration:
		c.step++
	case c.header.continues():
		l.header = c.header
		l.checkpoint = nil
		l.rebase(c.header.last, l.pending[len(c.entries):])
	default:
		l.header = c.header
		l.checkpoint = nil
		l.sealed = false
		l.active = l.header.regions(l.limits.blocks)[0]
		l.end = l.active.start
		l.rebase(c.header.last, nil)
	}

	return err
}
