package eventloop

import (
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// All connections are in one epoll instance, and all leaders wait for it. So whoever is free takes
// the next event, and no connection has to move from one to another.
var (
	epoll   int
	leaders []*leader // there is one for each processor, but not all lead
	begin   sync.Once
	begun   bool
)

// start makes the epoll instance and the first leader, once.
func start() bool {
	begin.Do(func() {
		fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
		if err != nil {
			return
		}
		epoll = fd
		// A leader that waits keeps its place in Go's scheduler. Were there no more places than processors,
		// the scheduler would take the place away every 20 µs, and give it back at the next event: that
		// took a tenth of all processor time.
		runtime.GOMAXPROCS(Processors() + 1)
		for range Processors() {
			leaders = append(leaders, new(leader))
		}
		leaders[0].call()
		begun = true
	})
	return begun
}

// eventsMax is how many events a leader takes at once. The others can't help with these.
const eventsMax = 64

// leader is the place of one leading goroutine. Another goroutine can take it.
type leader struct {
	// turn is odd while the leader serves a connection, and has another value each time. Whoever
	// changes it from the value of a connection's turn decides who leads on.
	turn    atomic.Uint64
	idle    atomic.Bool // it waits for events
	wanted  atomic.Bool // it is to go on when it has nothing to do
	running atomic.Bool
	yield   atomic.Bool // the watch asks it to, see wait

	// These fields belong to the goroutine that leads.
	events  [eventsMax]unix.EpollEvent
	next, n int      // events[next:n] are to be looked at
	crowded bool     // the last look has found several events
	answers []answer // see SendBack
	output  []byte
	ring    *ring // nil: each answer takes a system call
}

// lead serves connections until another goroutine takes the place, or it is not wanted any more.
func (l *leader) lead() {
	turn := l.turn.Load()
	for {
		for l.next < l.n {
			e := &l.events[l.next]
			l.next++
			c := conns.get(e.Fd)
			if c == nil || !c.event(e.Events) {
				continue
			}
			turn++
			l.turn.Store(turn)
			c.leads, c.turn = l, turn
			c.serve() // afterwards c may belong to somebody else
			if !l.turn.CompareAndSwap(turn, turn+1) {
				return
			}
			turn++
		}
		l.send()
		if !l.wanted.Load() && l.rest() {
			return
		}
		l.next, l.n = 0, l.wait()
	}
}

// replace has another goroutine lead, if the turn is still that one.
func (l *leader) replace(turn uint64) {
	if l.turn.CompareAndSwap(turn, turn+1) {
		l.fill()
	}
}

// rest ends a leader that is not wanted. It returns false if it was called back meanwhile.
func (l *leader) rest() bool {
	l.running.Store(false)
	return !l.wanted.Load() || !l.running.CompareAndSwap(false, true)
}

// call makes a leader that rests go on.
func (l *leader) call() {
	l.wanted.Store(true)
	if l.running.CompareAndSwap(false, true) {
		if l.ring == nil && !ringless.Load() {
			l.ring = newRing()
		}
		l.fill()
	}
}

// wait returns the number of new events. While there is much to do, the next event is often there
// already, and a look at it costs less than a wait.
func (l *leader) wait() int {
	// Go's monitor interrupts a goroutine that has not yielded for 10 ms, and then looks every 20 µs for a
	// while. To yield before that costs much less.
	if l.yield.Load() {
		l.yield.Store(false)
		runtime.Gosched()
	}
	if l.crowded {
		n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(epoll), uintptr(unsafe.Pointer(&l.events[0])), eventsMax, 0, 0, 0)
		if errno == 0 && n > 0 {
			l.crowded = n > 1
			return int(n)
		}
	}
	l.idle.Store(true)
	n, _ := unix.EpollWait(epoll, l.events[:], -1) // an error can only be a signal that came
	l.idle.Store(false)
	watch()
	l.crowded = n > 1
	return max(n, 0)
}

// table finds connections by their descriptors. It has two levels, so that it is small as long as
// there are few, and nobody waits while it grows.
type table [4096]atomic.Pointer[page]

type page [1024]atomic.Pointer[Conn]

var conns table

func (t *table) get(fd int32) *Conn {
	if p := t[fd>>10].Load(); p != nil {
		return p[fd&1023].Load()
	}
	return nil
}

func (t *table) add(c *Conn) bool {
	if c.fd>>10 >= len(t) {
		return false
	}
	at := &t[c.fd>>10]
	if at.Load() == nil {
		at.CompareAndSwap(nil, new(page))
	}
	at.Load()[c.fd&1023].Store(c)
	return true
}

func (t *table) remove(c *Conn) { t[c.fd>>10].Load()[c.fd&1023].Store(nil) }
