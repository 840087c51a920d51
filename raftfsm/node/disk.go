package node

import (
	"sync"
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

// diskGuard rejects writes while the file system is almost full.
type diskGuard struct {
	free func() (free, total uint64, err error)

	mu      sync.Mutex
	checked time.Time
	full    bool
}

// freeSpace returns the bytes available to unprivileged users on the file system of dir, and its total size.
func freeSpace(dir string) (free, total uint64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, err
	}
	size := uint64(st.Bsize)
	return st.Bavail * size, st.Blocks * size, nil
}

// Space returns the free and total bytes of the file system that holds the data directory. The third result is
// false if the node has no data directory or the file system cannot be queried.
func (n *Node) Space() (free, total uint64, ok bool) {
	if n.disk == nil {
		return 0, 0, false
	}
	free, total, err := n.disk.free()
	return free, total, err == nil
}

// check returns SQLSTATE 53100 (disk_full) if too little disk space is free. If the file system cannot be queried,
// it returns nil, so that the write is attempted anyway.
func (g *diskGuard) check() error {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if now := time.Now(); now.Sub(g.checked) >= spaceCheckInterval {
		free, total, err := g.free()
		g.full = err == nil && free < min(reserveBytes, total/reserveFraction)
		g.checked = now
	}
	if g.full {
		return errDiskFull()
	}
	return nil
}

func errDiskFull() *sqlstate.Error {
	return sqlstate.New(sqlstate.DiskFull, "could not write to the Raft log: No space left on device").
		WithHint("Free some space on the file system of the data directory. Until then, nextval can return only values that are already reserved.")
}
