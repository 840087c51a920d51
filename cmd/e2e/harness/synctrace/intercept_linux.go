package synctrace

import (
	"fmt"
	"os"
	"runtime"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
)

// These types mirror seccomp_notif and seccomp_notif_resp from seccomp_unotify(2). Unused fields are blank.
type (
	notification struct {
		id   uint64
		_    [3]uint64
		args [6]uint64
	}
	response struct {
		id, _ uint64
		errno int32
		_     uint32
	}
)

// intercept runs an operation, and calls onSync in place of each of its syncs.
func intercept(t *testing.T, operation func() error, onSync func(path string) syscall.Errno) error {
	t.Helper()

	var listener int
	ready := make(chan error)
	done := make(chan error, 1)
	go func() {
		// The thread is never unlocked, so no other goroutine runs on it, and no thread inherits its filter.
		runtime.LockOSThread()
		var err error
		listener, err = filterThread()
		ready <- err
		if err == nil {
			done <- operation()
		}
	}()

	if err := <-ready; err != nil {
		testskip.Missing(t, testskip.Seccomp, fmt.Errorf("cannot intercept syncs with seccomp: %w", err))
	}
	defer unix.Close(listener)

	for deadline := time.Now().Add(time.Minute); len(done) == 0; {
		if time.Now().After(deadline) {
			t.Fatal("the operation has not returned within a minute")
		}

		fds := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		if _, err := unix.Poll(fds, 10); err != nil || fds[0].Revents&unix.POLLIN == 0 {
			continue
		}

		var n notification
		must.OK(t, ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&n)))
		path, err := os.Readlink(fmt.Sprint("/proc/self/fd/", n.args[0]))
		must.OK(t, err)
		r := response{id: n.id, errno: -int32(onSync(path))}
		must.OK(t, ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&r)))
	}

	return <-done
}

// filterThread makes each sync of the calling thread wait for a response on the returned descriptor.
func filterThread() (listener int, err error) {
	// A signal would restart a waiting sync, which would then be reported twice.
	var signals unix.Sigset_t
	signals.Val[0] = 1<<(unix.SIGURG-1) | 1<<(unix.SIGCHLD-1) | 1<<(unix.SIGPROF-1) |
		1<<(unix.SIGWINCH-1) | 1<<(unix.SIGPIPE-1)
	if err := unix.PthreadSigmask(unix.SIG_BLOCK, &signals, nil); err != nil {
		return 0, err
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}

	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // Load the number of the system call.
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}

	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER,
		unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}

	return int(fd), nil
}

func ioctl(fd int, request uintptr, arg unsafe.Pointer) error {
	for {
		switch _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(arg)); errno {
		case 0:
			return nil
		case unix.EINTR:
		default:
			return os.NewSyscallError("ioctl", errno)
		}
	}
}
