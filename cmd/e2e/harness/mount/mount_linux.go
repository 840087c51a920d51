package mount

import (
	"fmt"
	"syscall"
)

// Tmpfs mounts a tmpfs on dir, with options such as "size=3m".
func Tmpfs(dir, options string) error {
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, options); err != nil {
		return fmt.Errorf("cannot mount a tmpfs on %s, which needs root with CAP_SYS_ADMIN: %w", dir, err)
	}

	return nil
}

// Remount changes the options of the tmpfs on dir.
func Remount(dir, options string) error {
	return syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_REMOUNT, options)
}

// Bind makes the directory source appear at dir.
func Bind(source, dir string) error { return syscall.Mount(source, dir, "", syscall.MS_BIND, "") }

// Detach unmounts dir, even if it is in use.
func Detach(dir string) error { return syscall.Unmount(dir, syscall.MNT_DETACH) }
