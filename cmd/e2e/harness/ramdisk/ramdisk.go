// Package ramdisk keeps the temporary files of tests in memory, because syncs take most of their time on a disk. The
// tests of syncs intercept the system calls (see package synctrace), so they need no disk either.
package ramdisk

import (
	"os"

	"golang.org/x/sys/unix"
)

// Dir is the file system in memory that Linux provides.
const Dir = "/dev/shm"

// noExec is the mount flag ST_NOEXEC, which package unix defines only for Linux.
const noExec = 0x8

// UseForData sets TMPDIR to Dir if it is unset, and if Dir has room for the data of one package's tests.
func UseForData() { use(Dir, 1<<30, 0) }

// UseForPrograms is like UseForData, for a command that builds and runs many tests. They need more room, and a file
// system that allows programs.
func UseForPrograms() { use(Dir, 8<<30, noExec) }

func use(dir string, bytes, unwantedFlags uint64) {
	var fs unix.Statfs_t
	if os.Getenv("TMPDIR") != "" || unix.Statfs(dir, &fs) != nil {
		return
	}

	hasRoom := fs.Bavail*uint64(fs.Bsize) >= bytes
	allowed := uint64(fs.Flags)&unwantedFlags == 0 && unix.Access(dir, unix.W_OK) == nil
	if hasRoom && allowed {
		_ = os.Setenv("TMPDIR", dir) // On failure, the tests use the disk.
	}
}
