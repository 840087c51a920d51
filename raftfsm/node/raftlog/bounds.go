package raftlog

import (
	"slices"
	"sort"
	"sync"

	"github.com/hashicorp/raft"
)

// hashicorp/raft limits its log by the number of entries, but an entry can have any size. This file adds a limit in
// bytes, called the budget. The budget is the constant logBudget or the size of the newest snapshot, whichever is
// larger. A large state thus causes fewer snapshots, so writing snapshots never costs much more than writing the
// log. Two rules apply:
//
//   - After a snapshot, the log keeps only the newest entries that fit in the budget.
//   - A new snapshot is taken as soon as it would free more bytes of the log than the budget.
//
// The log therefore holds at most twice the budget, plus the entries written during a snapshot.
//
// The library's own limits, which count entries, also grow with the snapshot (see scaleOf). Every keyed allocation is a
// log entry, so a single client would otherwise cause a snapshot of any size every few minutes.
const (
	logBudget       = 32 << 20 // Minimum size limit for the Raft log, in bytes.
	logCacheBytes   = 16 << 20
	logCacheEntries = 1024
	// scaleUnit is the snapshot size, in bytes, up to which the limits on the number of entries apply unchanged. With
	// the default threshold, snapshots then add at most 4 KiB of disk writes per entry, which is less than the entry
	// itself causes.
	scaleUnit = 16 << 20
)

// boundedLog is a log store that knows the size of its entries and caches the newest ones.
type boundedLog struct {
	raft.LogStore
	// onChange tells Raft how many entries to keep in the log after a snapshot. It is called, with mu held,
	// whenever that number changes. It is nil until Raft has started.
	onChange func(trailing uint64)
	onFull   func() // See Config.OverBudget.

	mu       sync.Mutex
	first    uint64    // Log index of the entry that slots[0] describes.
	slots    []logSlot // The sizes, and possibly cached copies, of the newest consecutive log entries.
	budget   int64     // Size limit in bytes for the entries that the log keeps after a snapshot.
	reported uint64    // The value last passed to onChange.
	scale    uint64    // Factor for the limits on the number of entries; see scaleOf.
}

type logSlot struct {
	// The entry's start and end offsets in bytes, as if all entries were concatenated. Subtracting two offsets
	// gives the total size of a range of entries.
	start, end int64
	cached     *raft.Log // The entry, or nil if it is not cached.
}

// newBoundedLog wraps a log store that may already have entries. The parameter "last" is the index of the store's
// last entry. The parameter "sizes" holds the sizes of the newest entries in bytes, in log order.
func newBoundedLog(store raft.LogStore, budget int64, last uint64, sizes []int, onFull func()) *boundedLog {
	first := last + 1 - uint64(len(sizes))
	b := &boundedLog{LogStore: store, onFull: onFull, first: first, budget: budget, scale: 1}
	for _, size := range sizes {
		b.add(size, nil)
	}
	return b
}

// add appends the slot for an entry of the given size in bytes. The parameter "cached" is the entry, or nil.
func (b *boundedLog) add(size int, cached *raft.Log) {
	var start int64
	if n := len(b.slots); n > 0 {
		start = b.slots[n-1].end
	}
	b.slots = append(b.slots, logSlot{start: start, end: start + int64(size), cached: cached})
}

// position converts a log index to an index into b.slots, clamped to the range from 0 to len(b.slots).
func (b *boundedLog) position(index uint64) int {
	if index < b.first {
		return 0
	}
	return int(min(index-b.first, uint64(len(b.slots))))
}

// nextIndex returns the log index that follows the last slot. The caller must hold mu.
func (b *boundedLog) nextIndex() uint64 { return b.first + uint64(len(b.slots)) }

// lastIndex returns the index of the last entry, or a higher one if the log is empty. It does not wait for the store.
func (b *boundedLog) lastIndex() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.nextIndex() - 1
}

// excessEntries returns how many of the oldest log entries must be dropped so that the rest fit in the given number of
// bytes. The newest entry is always kept, because the raft library reads it for every message that it sends.
func (b *boundedLog) excessEntries(limit int64) int {
	last := len(b.slots) - 1
	return sort.Search(max(last, 0), func(i int) bool { return b.slots[last].end-b.slots[i].start <= limit })
}

// trailing returns how many of the newest log entries fit in the size limit. Only those entries are kept after a
// snapshot. The result is 0 if the whole log fits.
func (b *boundedLog) trailing() uint64 {
	if n := b.excessEntries(b.budget); n > 0 {
		return uint64(len(b.slots) - n)
	}
	return 0
}

// overBudget reports whether a snapshot at the given log index would allow more than b.budget bytes to be removed
// from the log.
func (b *boundedLog) overBudget(index uint64) bool {
	n := min(b.excessEntries(b.budget), b.position(index+1))
	return n > 0 && b.slots[n-1].end-b.slots[0].start > b.budget
}

// The method changed must be called, with mu held, after every change to b.slots or b.budget. It updates the number
// of entries that Raft keeps after a snapshot, and requests a snapshot if the log is too large.
func (b *boundedLog) changed() {
	if n := b.trailing(); n != b.reported && b.onChange != nil {
		b.reported = n
		b.onChange(n)
	}
	if b.overBudget(b.nextIndex()) {
		b.onFull()
	}
}

// StoreLog implements raft.LogStore.
func (b *boundedLog) StoreLog(l *raft.Log) error { return b.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. Once the entries are stored, it records their sizes and caches them. That can
// change Raft's limits and request a snapshot (see changed).
func (b *boundedLog) StoreLogs(logs []*raft.Log) error {
	logs = detached(logs)
	if err := b.LogStore.StoreLogs(logs); err != nil {
		return err
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	for _, l := range logs {
		// The new entry does not follow the previous one, because a snapshot from the leader replaced the entries
		// in between. Forget the old entries.
		if l.Index != b.nextIndex() {
			b.first = l.Index
			b.slots = nil
		}
		b.add(len(l.Data), l)
	}

	// The cached entries are always the newest ones, so eviction can stop at the first uncached slot.
	firstCached := max(b.excessEntries(logCacheBytes), len(b.slots)-logCacheEntries)
	for i := firstCached - 1; i >= 0 && b.slots[i].cached != nil; i-- {
		b.slots[i].cached = nil
	}

	b.changed()
	return nil
}

// GetLog implements raft.LogStore.
func (b *boundedLog) GetLog(index uint64, l *raft.Log) error {
	var cached *raft.Log
	b.mu.Lock()
	if i := b.position(index); index >= b.first && i < len(b.slots) {
		cached = b.slots[i].cached
	}
	b.mu.Unlock()

	if cached == nil {
		// The store would decode into the buffers of l, which an earlier call may have shared with the cache.
		*l = raft.Log{}
		return b.LogStore.GetLog(index, l)
	}

	*l = *cached
	return nil
}

// DeleteRange implements raft.LogStore. It relies on the raft library deleting entries only at the start or at the
// end of the log.
func (b *boundedLog) DeleteRange(first, last uint64) error {
	b.mu.Lock()
	from, to := b.position(first), b.position(last+1)
	if from == 0 {
		b.first += uint64(to)
	} else {
		to = len(b.slots)
	}
	b.slots = slices.Delete(b.slots, from, to)
	b.changed()
	b.mu.Unlock()

	return b.LogStore.DeleteRange(first, last)
}

// setBudget changes the size limit of the log. If the log is too large for the new limit, it requests a snapshot.
func (b *boundedLog) setBudget(budget int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.budget = budget
	b.changed()
}

// setScale changes the factor for the limits on the number of entries. It does nothing until adjustLimits has been
// called.
func (b *boundedLog) setScale(scale uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if scale != b.scale && b.onChange != nil {
		b.scale = scale
		b.onChange(b.reported)
	}
}

// scaleOf returns the factor by which a snapshot of the given size multiplies two limits: the number of entries that
// trigger the next snapshot, and the number of entries that are kept for lagging followers.
func scaleOf(snapshot int64) uint64 { return uint64(max(snapshot/scaleUnit, 1)) }

// detached returns shallow copies of log entries, for a store that keeps them in memory.
//
// On the leader, the raft library passes a pointer into the future of each proposal. That pointer would keep the whole
// future alive, including the command's result. The result of a keyed allocation can be much larger than its entry.
func detached(logs []*raft.Log) []*raft.Log {
	copies := make([]*raft.Log, len(logs))
	for i, l := range logs {
		copies[i] = new(*l)
	}
	return copies
}

// NeedsSnapshot reports whether a snapshot of the state machine would now free more than the budget.
func (l *Log) NeedsSnapshot() bool {
	b := l.bounded
	applied := l.readAhead.fsm.Applied()

	b.mu.Lock()
	defer b.mu.Unlock()
	return b.overBudget(applied)
}

// adjustLimits makes the log adjust Raft's limits from now on. It takes the limits that r has now as those for a small
// state and small entries.
func (l *Log) adjustLimits(r Raft) {
	b := l.bounded
	config := r.ReloadableConfig()
	kept := config.TrailingLogs
	threshold := config.SnapshotThreshold

	b.mu.Lock()
	defer b.mu.Unlock()

	b.onChange = func(trailing uint64) {
		config.SnapshotThreshold = threshold * b.scale
		config.TrailingLogs = kept * b.scale
		if trailing > 0 {
			config.TrailingLogs = min(config.TrailingLogs, trailing)
		}
		_ = r.ReloadConfig(config) // This cannot fail, because every value of these fields is valid.
	}

	b.changed()
}

// AdaptToSnapshot sets the limits of the log from the size of the newest snapshot. If there is none, or the snapshots
// cannot be listed, it uses a size of 0.
func (l *Log) AdaptToSnapshot() {
	var size int64
	if list, err := l.snapshots.List(); err == nil && len(list) > 0 {
		size = list[0].Size
	}

	l.bounded.setBudget(max(l.leastBudget, size))
	l.bounded.setScale(scaleOf(size))
}
