//go:build !linux

package mount

import "errors"

var errNotLinux = errors.New("the tests can mount file systems only on Linux")

// Tmpfs always fails on this platform.
func Tmpfs(_, _ string) error { return errNotLinux }

// Remount always fails on this platform.
func Remount(_, _ string) error { return errNotLinux }

// Bind always fails on this platform.
func Bind(_, _ string) error { return errNotLinux }

// Detach always fails on this platform.
func Detach(string) error { return errNotLinux }
