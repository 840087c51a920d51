package proc

import (
	"os/exec"
	"syscall"
)

// DiesWithParent makes the kernel send sig to the child when this process exits.
func DiesWithParent(cmd *exec.Cmd, sig syscall.Signal) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = sig
}
