//go:build !linux

package storage

import "os"

// syncData syncs a file with the system call that the log store uses.
func syncData(f *os.File) error { return f.Sync() }

// dropCache does nothing on this system.
func dropCache(*os.File) {}
