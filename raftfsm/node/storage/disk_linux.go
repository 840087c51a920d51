package storage

import "golang.org/x/sys/unix"

// spaceOf converts a file system's available and total blocks to bytes. Linux counts them in units of Frsize, which it
// sets for every file system. Bsize is only the preferred size of a transfer, and can be much larger with FUSE
// or virtiofs.
func spaceOf(st *unix.Statfs_t) (free, total uint64) {
	size := uint64(st.Frsize)
	return st.Bavail * size, st.Blocks * size
}
