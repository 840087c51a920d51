//go:build !linux

package proc

import (
	"os/exec"
	"syscall"
)

// DiesWithParent does nothing on this platform, which has no parent-death signal.
func DiesWithParent(*exec.Cmd, syscall.Signal) {}
