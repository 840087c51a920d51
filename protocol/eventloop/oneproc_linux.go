package eventloop

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"seqd/protocol/oneproc"
)

// turnMax is how long a poller keeps finding events on the only P before other goroutines get a turn.
const turnMax = 500 * time.Microsecond

// nestedWait waits for the event loop's epoll instance in Go's network poller. While the process has one P, the first
// poller must wait there, because a blocking epoll_wait would keep the P until the runtime took it away.
type nestedWait struct {
	file *os.File // A duplicate of the epoll descriptor; nil while the process has all Ps.
	raw  syscall.RawConn
	try  func(uintptr) bool // The method value poller.tryNested, cached to avoid an allocation.

	turn  time.Time // When the poller last returned from the network poller; zero while it waits there.
	found int
}

// waitNested fetches the next batch of events if the process has one P. Otherwise it returns 0.
func (p *poller) waitNested() int {
	w := &p.nested
	if p != pollers[0] {
		oneproc.Leave() // The load needs several pollers.
		return 0
	}

	if !oneproc.Active() {
		if w.file != nil { // Otherwise every event would also wake the thread that waits in the network poller.
			_ = w.file.Close()
			*w = nestedWait{}
		}
		return 0
	}

	if w.file == nil && !p.openNested() {
		oneproc.Leave()
		return 0
	}

	w.found = 0
	p.idle.Store(true)
	err := w.raw.Read(w.try)
	p.idle.Store(false)

	if err != nil {
		oneproc.Leave()
	}

	startWatchdog()
	return w.found
}

func (p *poller) openNested() bool {
	fd, err := unix.FcntlInt(uintptr(epoll), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return false
	}

	_ = unix.SetNonblock(fd, true) // If it fails, waitNested gets an error. The flag has no effect on epoll_wait.
	file := os.NewFile(uintptr(fd), "epoll")
	raw, _ := file.SyscallConn() // It fails only for a nil file.
	p.nested = nestedWait{file: file, raw: raw, try: p.tryNested}

	return true
}

// tryNested polls without blocking. If it returns false, the poller waits in the network poller for the next event.
func (p *poller) tryNested(uintptr) bool {
	w := &p.nested
	if w.turn.IsZero() {
		w.turn = time.Now()
	} else if time.Since(w.turn) > turnMax {
		// Go polls the network only if no goroutine can run, so yielding would not let replies from the disk and from
		// other nodes through. The poller waits instead, and raises an event that ends the wait.
		w.turn = time.Time{}
		signalResumed()
		return false
	}

	w.found = p.poll()
	if w.found == 0 {
		w.turn = time.Time{}
	}

	return w.found > 0
}
