package storage

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"seqd/protocol/sqlstate"
)

// Compacting the Raft log and writing a snapshot both need disk space, so ordinary log writes must leave some space
// free. That space is reserveBytes or 1/reserveFraction of the file system, whichever is smaller.
const (
	reserveBytes       = 64 << 20
	reserveFraction    = 20 // 5%
	spaceCheckInterval = 100 * time.Millisecond
)

// Disk watches the file system that holds a node's data. It tells the node when to reject writes because space is
// running out, and how long the disk has not responded. Without a data directory, the disk is never full.
type Disk struct {
	dir  *Dir                                   // Nil without a data directory.
	free func() (free, total uint64, err error) // Nil without a data directory.

	mu      sync.Mutex // Held while the file system is queried.
	checked time.Time  // End of the latest query.
	slow    bool       // That query took at least spaceCheckInterval.
	full    atomic.Bool

	meter          *syncMeter
	writes         *busy // Writes to the Raft log.
	queries, syncs busy  // The operations of Check, and of SyncIfIdle and Measure.
}

// Space returns the free and total bytes of the file system. The third result is false if the node has no data
// directory or the file system cannot be queried.
func (d *Disk) Space() (free, total uint64, ok bool) {
	if d.dir == nil {
		return 0, 0, false
	}
	free, total, err := d.free()
	return free, total, err == nil
}

// freeSpace returns the bytes available to unprivileged users on the file system of dir, and its total size.
func freeSpace(dir string) (free, total uint64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, err
	}

	free, total = spaceOf(&st)
	return free, total, nil
}

// Check returns SQLSTATE 53100 (disk_full) if too little disk space is free. If the file system cannot be queried,
// it returns nil, so that the write is attempted anyway. While one call queries the file system, which can hang, other
// calls use the previous result. So does every call while queries are slow, because each proposal would wait for one.
func (d *Disk) Check() error {
	if d.dir == nil {
		return nil
	}

	if d.mu.TryLock() {
		switch {
		case time.Since(d.checked) < spaceCheckInterval:
			d.mu.Unlock()
		case d.slow:
			go d.queryAndUnlock()
		default:
			d.queryAndUnlock()
		}
	}

	if d.WasFull() {
		return DiskFullError()
	}

	return nil
}

func (d *Disk) queryAndUnlock() {
	defer d.mu.Unlock()

	began := time.Now()
	d.queries.run(d.query)

	d.checked = time.Now()
	d.slow = d.checked.Sub(began) >= spaceCheckInterval
}

// query asks the file system whether it is full, and stores the result.
func (d *Disk) query() {
	free, total, err := d.free()
	d.full.Store(err == nil && free < min(reserveBytes, total/reserveFraction))
}

// WasFull reports whether the latest check found too little free space.
func (d *Disk) WasFull() bool { return d.full.Load() }

// DiskFullError returns the error for a request that needs the Raft log while the disk is full.
func DiskFullError() *sqlstate.Error {
	return sqlstate.New(sqlstate.DiskFull, "could not write to the Raft log: No space left on device").
		WithHint("Free some space on the file system of the data directory. Until then, nextval can return only values that are already reserved.")
}

// BlockedFor returns how long the node has been waiting for the disk, or 0 if it is not waiting.
func (d *Disk) BlockedFor() time.Duration {
	sinceSync, _ := d.meter.running.duration() // A write can take several syncs, and each one is progress.
	return max(min(d.writes.blockedFor(), sinceSync), d.queries.blockedFor(), d.syncs.blockedFor())
}

// SyncIfIdle starts a sync in the background if nothing has been written or synced for the given time. BlockedFor then
// reveals a hung disk even on an idle node.
func (d *Disk) SyncIfIdle(after time.Duration) {
	written, _ := d.writes.duration()
	if synced, idle := d.syncs.duration(); d.dir != nil && idle && min(written, synced) > after {
		inBackground(&d.syncs, d.dir.syncLogFile)
	}
}

// busy measures how long disk operations have been running without any of them finishing.
type busy struct {
	mu      sync.Mutex
	running int
	since   time.Time
}

// run calls f, which accesses the disk.
func (b *busy) run(f func()) {
	b.add(1)
	defer b.add(-1)
	f()
}

// inBackground calls b.run on a new goroutine. It is a variable so that tests can trace the syncs of f.
var inBackground = func(b *busy, f func()) { go b.run(f) }

func (b *busy) add(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if n < 0 || b.running == 0 {
		b.since = time.Now()
	}
	b.running += n
}

// duration returns the time since an operation last finished or the disk stopped being idle, and whether it is idle.
func (b *busy) duration() (d time.Duration, idle bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Since(b.since), b.running == 0
}

// blockedFor returns how long the running operations have made no progress, or 0 if there are none.
func (b *busy) blockedFor() time.Duration {
	if d, idle := b.duration(); !idle {
		return d
	}
	return 0
}
