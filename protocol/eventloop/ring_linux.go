package eventloop

import (
	"slices"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ring is an io_uring instance that reads from or writes to many sockets in one system call. Every operation is
// nonblocking and completes before ring.transfer returns. Between calls, the kernel therefore holds no reference to a
// socket or to Go memory.
type ring struct {
	fd                   int
	mapped               [][]byte
	submitted, completed queue
	submissions          *[eventsMax]submission
	completions          *[2 * eventsMax]completion
}

// queue holds the head and tail counters of a ring buffer that is shared with the kernel.
type queue struct{ head, tail *atomic.Uint32 }

// These types mirror io_uring_sqe, io_uring_cqe and io_uring_params from io_uring(7). Unused fields are blank.
type (
	submission struct {
		opcode           uint8
		_                [3]byte
		fd               int32
		_, address       uint64
		length, msgFlags uint32
		userData         uint64
		_                [3]uint64
	}
	completion struct {
		userData  uint64
		result, _ int32
	}
	ringParameters struct {
		_, _, flags uint32
		_           [7]uint32
		submitted   struct{ head, tail, _, _, _, _, array, _, _, _ uint32 }
		completed   struct{ head, tail, _, _, _, entries, _, _, _, _ uint32 }
	}
)

const (
	setupSubmitAll    = 1 << 7 // requires Linux 5.18, which also has all other io_uring features used here
	enterGetEvents    = 1
	opSend            = 26
	opReceive         = 27
	submissionsOffset = 0x10000000
)

// newRing creates a ring. It returns nil if io_uring is unavailable or forbidden, as it is in most containers.
func newRing() *ring {
	p := ringParameters{flags: setupSubmitAll}
	fd, _, errno := unix.Syscall(unix.SYS_IO_URING_SETUP, eventsMax, uintptr(unsafe.Pointer(&p)), 0)
	if errno != 0 {
		return nil
	}

	r := &ring{fd: int(fd)}
	if !r.mapQueues(&p) || !r.works() {
		r.close()
		return nil
	}

	ringMade.Store(true)
	return r
}

// mapQueues maps the submission and completion queues into memory and reports whether it succeeded.
func (r *ring) mapQueues(p *ringParameters) bool {
	mmap := func(offset int64, size uintptr) unsafe.Pointer {
		b, err := unix.Mmap(r.fd, offset, int(size), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		if err != nil {
			return nil
		}
		r.mapped = append(r.mapped, b)
		return unsafe.Pointer(&b[0])
	}

	queues := mmap(0,
		max(uintptr(p.submitted.array)+4*eventsMax, uintptr(p.completed.entries)+unsafe.Sizeof(*r.completions)))
	r.submissions = (*[eventsMax]submission)(mmap(submissionsOffset, unsafe.Sizeof(*r.submissions)))
	if queues == nil || r.submissions == nil {
		return false
	}

	word := func(at uint32) *atomic.Uint32 { return (*atomic.Uint32)(unsafe.Add(queues, at)) }
	r.submitted = queue{word(p.submitted.head), word(p.submitted.tail)}
	r.completed = queue{word(p.completed.head), word(p.completed.tail)}
	r.completions = (*[2 * eventsMax]completion)(unsafe.Add(queues, p.completed.entries))

	for i := range uint32(eventsMax) {
		word(p.submitted.array + 4*i).Store(i)
	}

	return true
}

// probe is the data that ring.works sends to test io_uring. The kernel is given its address, so it must not move in
// memory. It is therefore global: a local variable could be on a goroutine stack, which the runtime may move.
var probe = []byte{0}

// works reports whether a test send succeeds. A sandbox may allow creating a ring but forbid using it.
func (r *ring) works() bool {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer func() {
		_ = unix.Close(pair[0])
		_ = unix.Close(pair[1])
	}()

	one := []message{{conn: &Conn{fd: pair[0]}, bytes: probe}}
	r.transfer(opSend, one)
	return one[0].done == 1
}

func (r *ring) close() {
	for _, b := range r.mapped {
		_ = unix.Munmap(b)
	}
	_ = unix.Close(r.fd)
}

// message is one read or write of a batch.
type message struct {
	conn *Conn
	// The bytes must not be on a goroutine stack, because a stack could move while the kernel is using it.
	bytes []byte
	done  int // the number of bytes that were transferred; 0 after an error
}

// transfer sends or receives as much of each message as possible, and sets message.done.
func (r *ring) transfer(opcode uint8, messages []message) {
	for chunk := range slices.Chunk(messages, eventsMax) {
		r.submit(opcode, chunk)
	}
}

// submit is like transfer, for at most eventsMax messages.
func (r *ring) submit(opcode uint8, messages []message) {
	first := r.submitted.tail.Load()
	for i, m := range messages {
		r.submissions[(first+uint32(i))%eventsMax] = submission{
			opcode:   opcode,
			fd:       int32(m.conn.fd),
			msgFlags: unix.MSG_DONTWAIT | unix.MSG_NOSIGNAL,
			userData: uint64(i),
			address:  uint64(uintptr(unsafe.Pointer(unsafe.SliceData(m.bytes)))),
			length:   uint32(len(m.bytes)),
		}
	}

	r.submitted.tail.Store(first + uint32(len(messages)))
	_, _, _ = syscall.RawSyscall6(unix.SYS_IO_URING_ENTER, uintptr(r.fd), uintptr(len(messages)), 0, 0, 0, 0)
	taken := r.submitted.head.Load() - first

	// Withdraw the submissions that the kernel did not accept, so that it cannot run them later.
	r.submitted.tail.Store(first + taken)

	at := r.completed.head.Load()

	// Wait for all completions. Linux normally completes these operations immediately, but does not guarantee it.
	for r.completed.tail.Load()-at < taken {
		_, _, _ = unix.Syscall6(unix.SYS_IO_URING_ENTER, uintptr(r.fd), 0, uintptr(taken), enterGetEvents, 0, 0)
	}

	for i := range taken {
		c := &r.completions[(at+i)%uint32(len(r.completions))]
		messages[c.userData].done = max(int(c.result), 0)
	}

	r.completed.head.Store(at + taken)
}
