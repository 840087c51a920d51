package node

import (
	"cmp"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// hashicorp/raft limits its log by the number of entries, but an entry can have any size. This file adds limits in
// bytes, based on a budget. The budget is logBudget or the size of the newest snapshot, whichever is larger, so
// that writing snapshots never costs much more than writing the log.
//
//   - After a snapshot, the log keeps only the newest entries that fit in the budget.
//   - A snapshot is taken when the applied entries that it would remove exceed the budget.
//
// The log therefore holds at most twice the budget, plus the entries written during a snapshot.
const (
	logBudget       = 32 << 20 // bytes
	logCacheBytes   = 16 << 20
	logCacheEntries = 1024

	// While snapshots keep failing, the delay between attempts doubles from compactDelayMin to compactDelayMax.
	compactDelayMin = 10 * time.Millisecond
	compactDelayMax = 10 * time.Second
)

// boundedLog is a log store that knows the size of its entries and caches the newest ones.
type boundedLog struct {
	raft.LogStore
	// onChange is called with mu held when the result of trailing changes. It is nil until Raft has started.
	onChange func(trailing uint64)
	full     chan struct{} // Signals that the log may need a snapshot.

	mu       sync.Mutex
	first    uint64    // Log index of slots[0].
	slots    []logSlot // One slot for each of the newest consecutive log entries.
	budget   int64     // bytes
	reported uint64    // The value last passed to onChange.
}

type logSlot struct {
	start, end int64     // Byte offsets of the entry within the concatenation of all entries.
	cached     *raft.Log // The entry, or nil if it is not cached.
}

// newBoundedLog wraps a log store. sizes lists the sizes in bytes of the store's newest entries, ending at index
// last.
func newBoundedLog(store raft.LogStore, budget int64, last uint64, sizes []int) *boundedLog {
	b := &boundedLog{LogStore: store, full: make(chan struct{}, 1), budget: budget, first: last + 1 - uint64(len(sizes))}
	for _, size := range sizes {
		b.add(size, nil)
	}
	return b
}

func (b *boundedLog) add(size int, l *raft.Log) {
	var start int64
	if n := len(b.slots); n > 0 {
		start = b.slots[n-1].end
	}
	b.slots = append(b.slots, logSlot{start, start + int64(size), l})
}

// position returns the number of slots that precede the given log index.
func (b *boundedLog) position(index uint64) int {
	return int(min(max(index, b.first)-b.first, uint64(len(b.slots))))
}

// older returns the number of old slots that must be dropped for the rest to fit in limit bytes. The newest slot is
// always kept, because raft reads that entry for every message that it sends.
func (b *boundedLog) older(limit int64) int {
	last := len(b.slots) - 1
	return sort.Search(max(last, 0), func(i int) bool { return b.slots[last].end-b.slots[i].start <= limit })
}

// trailing returns the number of entries that a snapshot may leave in the log, or 0 if all of them fit.
func (b *boundedLog) trailing() uint64 {
	if n := b.older(b.budget); n > 0 {
		return uint64(len(b.slots) - n)
	}
	return 0
}

// overBudget reports whether a snapshot at index would remove more bytes from the log than the budget.
func (b *boundedLog) overBudget(index uint64) bool {
	n := min(b.older(b.budget), b.position(index+1))
	return n > 0 && b.slots[n-1].end-b.slots[0].start > b.budget
}

// changed must be called, with mu held, after every change to slots or budget.
func (b *boundedLog) changed() {
	if n := b.trailing(); n != b.reported && b.onChange != nil {
		b.reported = n
		b.onChange(n)
	}
	if b.overBudget(b.first + uint64(len(b.slots))) {
		select {
		case b.full <- struct{}{}:
		default:
		}
	}
}

// StoreLog implements raft.LogStore.
func (b *boundedLog) StoreLog(l *raft.Log) error { return b.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (b *boundedLog) StoreLogs(logs []*raft.Log) error {
	if err := b.LogStore.StoreLogs(logs); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, l := range logs {
		if l.Index != b.first+uint64(len(b.slots)) { // The log resumes after a gap left by a snapshot from the leader.
			b.first, b.slots = l.Index, nil
		}
		b.add(len(l.Data), l)
	}
	// The cached entries are always the newest ones, so eviction can stop at the first uncached slot.
	for i := max(b.older(logCacheBytes), len(b.slots)-logCacheEntries) - 1; i >= 0 && b.slots[i].cached != nil; i-- {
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
		return b.LogStore.GetLog(index, l)
	}
	*l = *cached
	return nil
}

// DeleteRange implements raft.LogStore. raft deletes only at the start or at the end of the log.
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

// setBudget changes the budget. If the log still exceeds it, full is signaled again.
func (b *boundedLog) setBudget(budget int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.budget = budget
	b.changed()
}

// needsSnapshot reports whether a snapshot is due, given the index of the last applied entry.
func (b *boundedLog) needsSnapshot(applied uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.overBudget(applied)
}

// boundLog makes raft keep the log within its budget until the node stops.
func (n *Node) boundLog() {
	b, config := n.bounded, n.raft.ReloadableConfig()
	most := config.TrailingLogs
	b.mu.Lock()
	b.onChange = func(trailing uint64) {
		config.TrailingLogs = most
		if trailing > 0 {
			config.TrailingLogs = min(most, trailing)
		}
		_ = n.raft.ReloadConfig(config) // Every value of TrailingLogs is valid.
	}
	b.changed()
	b.mu.Unlock()
	go n.compactWhenFull()
}

func (n *Node) compactWhenFull() {
	var delay time.Duration
	for {
		select {
		case <-n.bounded.full:
		case <-n.down:
			return
		}
		if n.compactLog() {
			delay = compactDelayMin
		} else {
			delay = min(max(2*delay, compactDelayMin), compactDelayMax)
		}
		select {
		case <-time.After(delay):
		case <-n.down:
			return
		}
	}
}

// compactLog takes a snapshot if the log needs one, and returns false if that did not shorten the log.
func (n *Node) compactLog() bool {
	b := n.bounded
	b.setBudget(n.logBudget())
	if !b.needsSnapshot(n.fsm.Applied()) {
		return true
	}
	before, _ := b.FirstIndex()
	_ = n.snapshot()           // raft logs the error.
	b.setBudget(n.logBudget()) // The new snapshot may have another size.
	after, _ := b.FirstIndex()
	return after != before
}

// logBudget returns the current budget in bytes.
func (n *Node) logBudget() int64 {
	budget := n.config.leastLogBudget()
	if list, err := n.snapshots.List(); err == nil && len(list) > 0 {
		budget = max(budget, list[0].Size)
	}
	return budget
}

func (c *Config) leastLogBudget() int64 { return cmp.Or(c.logBudget, logBudget) }
