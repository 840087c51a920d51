package storage

import (
	"os"

	"golang.org/x/sys/unix"
)

// syncData syncs a file with the system call that the log store uses.
func syncData(f *os.File) error { return unix.Fdatasync(int(f.Fd())) }

// dropCache removes a file from the page cache. Linux caches a large read or write in large folios, and then handles
// and counts a whole folio for each small write. An error is ignored, because it only costs CPU time.
func dropCache(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }
