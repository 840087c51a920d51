package storage

import (
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// asyncSyncer runs fdatasync through Linux AIO, and waits for it in Go's network poller. It is for a process that has
// one P. A blocking sync would keep that P until the runtime had taken it away and woken another thread.
//
// The write before the sync must remain an ordinary system call. Even an AIO write with O_DIRECT blocks on a frozen
// file system, and a raw call would then stop the whole process. Submitting a sync only queues work for the kernel.
type asyncSyncer struct {
	context uintptr
	eventfd *os.File // Becomes readable when a sync completes. It is edge-triggered, so it never needs to be read.
	raw     syscall.RawConn

	request iocb
	list    [1]*iocb
	event   struct{ _, _, result, _ int64 } // struct io_event
	noWait  unix.Timespec
}

// iocb is the kernel's struct iocb.
type iocb struct {
	_, _           uint64
	opcode, _      uint16
	fd             uint32
	_, size, _, _  uint64 // A sync requires zeros.
	flags, eventfd uint32
}

const (
	iocbCmdFdsync = 3
	iocbFlagResfd = 1
)

// newAsyncSyncer returns nil if AIO is not available. The file must stay open until the result is closed.
func newAsyncSyncer(file *os.File) *asyncSyncer {
	eventfd, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return nil
	}

	a := &asyncSyncer{eventfd: os.NewFile(uintptr(eventfd), "eventfd")}
	a.raw, _ = a.eventfd.SyscallConn() // It fails only for a nil file.
	a.request = iocb{opcode: iocbCmdFdsync, fd: uint32(file.Fd()), flags: iocbFlagResfd, eventfd: uint32(eventfd)}
	a.list[0] = &a.request

	_, _, errno := unix.Syscall(unix.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&a.context)), 0)
	// Only a file in the network poller accepts a deadline.
	if errno != 0 || a.eventfd.SetDeadline(time.Time{}) != nil {
		a.close()
		return nil
	}

	return a
}

// sync is like syncData. If submitted is false, it has done nothing; Linux before 4.18 rejects the request.
func (a *asyncSyncer) sync() (submitted bool, err error) {
	var errno syscall.Errno
	err = a.raw.Read(func(uintptr) bool {
		var n uintptr
		if !submitted {
			n, _, _ = unix.RawSyscall(unix.SYS_IO_SUBMIT, a.context, 1, uintptr(unsafe.Pointer(&a.list)))
			submitted = n == 1
			return !submitted
		}

		for errno = unix.EINTR; errno == unix.EINTR; {
			n, _, errno = unix.RawSyscall6(unix.SYS_IO_GETEVENTS, a.context, 0, 1,
				uintptr(unsafe.Pointer(&a.event)), uintptr(unsafe.Pointer(&a.noWait)), 0)
		}

		return n != 0
	})

	switch {
	case !submitted, err != nil:
		return submitted, err
	case errno != 0:
		return true, errno
	case a.event.result != 0:
		return true, syscall.Errno(-a.event.result)
	}

	return true, nil
}

// close waits for a sync in progress, and frees all resources. No data depends on it, so it ignores errors.
func (a *asyncSyncer) close() {
	if a.context != 0 {
		_, _, _ = unix.Syscall(unix.SYS_IO_DESTROY, a.context, 0, 0)
	}
	_ = a.eventfd.Close()
}
