//go:build !linux

package proc

import (
	"os/exec"
	"syscall"
)

// DiesWithParent does nothing: only Linux can tie a child's life to its parent's.
func DiesWithParent(*exec.Cmd, syscall.Signal) {}
