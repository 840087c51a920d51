package storage

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// birthTime returns the time at which a file was created, or "" if that is unknown. It trusts only file systems that
// are known to keep the time, because another one could report a different time after a mount.
func birthTime(path string) string {
	var system unix.Statfs_t
	if unix.Statfs(path, &system) != nil {
		return ""
	}

	switch uint32(system.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC,
		unix.OVERLAYFS_SUPER_MAGIC:
	default:
		return ""
	}

	var file unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &file)
	if err != nil || file.Mask&unix.STATX_BTIME == 0 || file.Btime.Sec == 0 {
		return ""
	}

	return fmt.Sprintf("%d.%09d", file.Btime.Sec, file.Btime.Nsec)
}
