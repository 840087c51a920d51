//go:build !linux

package storage

import "golang.org/x/sys/unix"

// spaceOf converts a file system's available and total blocks to bytes. macOS counts them in units of Bsize.
func spaceOf(st *unix.Statfs_t) (free, total uint64) {
	size := uint64(st.Bsize)
	return st.Bavail * size, st.Blocks * size
}
