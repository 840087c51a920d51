package peer

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"seqd/protocol/oneproc"
)

// socket is a TCP connection that makes raw system calls while the process has one P. An ordinary system call in an
// idle process wakes the runtime's sysmon thread, which then polls every 20 µs in case the call blocks. A call on a
// nonblocking socket cannot block.
type socket struct {
	*net.TCPConn
	raw syscall.RawConn
}

// withRawCalls returns a socket if conn is a TCP connection, and otherwise conn.
func withRawCalls(conn net.Conn) net.Conn {
	if tcp, ok := conn.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			return &socket{tcp, raw}
		}
	}
	return conn
}

// Read implements net.Conn.
func (s *socket) Read(b []byte) (int, error) {
	if !oneproc.Active() || len(b) == 0 {
		return s.TCPConn.Read(b)
	}
	return s.readRaw(b)
}

func (s *socket) readRaw(b []byte) (n int, err error) {
	var errno syscall.Errno
	err = s.raw.Read(func(fd uintptr) bool {
		n, errno = transfer(unix.SYS_RECVFROM, fd, b)
		return errno != unix.EAGAIN
	})
	switch {
	case err != nil:
		return 0, err
	case errno != 0:
		return 0, s.failure("read", errno)
	case n == 0:
		return 0, io.EOF
	}

	return n, nil
}

// Write implements net.Conn.
func (s *socket) Write(b []byte) (int, error) {
	if !oneproc.Active() || len(b) == 0 {
		return s.TCPConn.Write(b)
	}
	return s.writeRaw(b)
}

func (s *socket) writeRaw(b []byte) (n int, err error) {
	var errno syscall.Errno
	err = s.raw.Write(func(fd uintptr) bool {
		for errno = 0; errno == 0 && n < len(b); {
			var sent int
			sent, errno = transfer(unix.SYS_SENDTO, fd, b[n:])
			n += sent
		}
		return errno != unix.EAGAIN
	})
	if err == nil && errno != 0 {
		err = s.failure("write", errno)
	}

	return n, err
}

// failure returns the error that net.TCPConn would return.
func (s *socket) failure(op string, errno syscall.Errno) error {
	return &net.OpError{
		Op:     op,
		Net:    "tcp",
		Source: s.LocalAddr(),
		Addr:   s.RemoteAddr(),
		Err:    os.NewSyscallError(op, errno),
	}
}

// transfer makes one recvfrom or sendto system call. The slice must not be empty.
func transfer(trap, fd uintptr, b []byte) (int, syscall.Errno) {
	for {
		n, _, errno := syscall.RawSyscall6(trap, fd, uintptr(unsafe.Pointer(&b[0])),
			uintptr(len(b)), unix.MSG_NOSIGNAL, 0, 0)
		if errno != unix.EINTR {
			return max(int(n), 0), errno
		}
	}
}
