package wire

import (
	"io"
	"sync"

	"seqd/protocol/eventloop"
)

// maxShortReads is the number of consecutive small reads after which a connection switches from its large input
// buffer back to a small one.
const maxShortReads = 8

var (
	smallBuffers = bufferPool(smallBuffer)
	largeBuffers = bufferPool(largeBuffer)
)

func bufferPool(size int) *sync.Pool {
	return &sync.Pool{New: func() any {
		b := make([]byte, size)
		return &b
	}}
}

// input buffers bytes that have been received but not yet consumed. It starts with a small buffer, and borrows a
// large one from a pool when needed. If a message does not fit in the large buffer either, the buffer doubles each
// time it fills up. Memory thus grows only as data arrives, so a false length in a header cannot exhaust it.
//
// An idle connection holds no buffer if it uses the event loop, and a small one otherwise.
type input struct {
	src  io.Reader
	loop *eventloop.Conn // the socket beneath src (or src itself without TLS); nil without an event loop
	buf  []byte          // buf[r:w] holds the unconsumed bytes
	// The pointer that sync.Pool.Get returned for buf, kept for Put; nil if buf is not from a pool.
	lent   *[]byte
	from   *sync.Pool
	r, w   int
	small  []byte // permanently owned small buffer; nil with an event loop
	failed error  // pending I/O error, returned by the next call of the fill method

	filledUp   bool // the last read filled the buffer, so more input is probably available
	crowded    bool // the client recently sent more than fits in a small buffer
	shortReads int  // number of consecutive reads that would have fit in a small buffer
}

// newInput returns an input that reads from src.
func newInput(src io.Reader, loop *eventloop.Conn) input {
	in := input{src: src, loop: loop}
	if loop == nil {
		in.small = make([]byte, smallBuffer)
		in.buf = in.small
	}
	return in
}

func (in *input) buffered() int { return in.w - in.r }

// bytes returns the unconsumed bytes. The result is valid until more input is read.
func (in *input) bytes() []byte { return in.buf[in.r:in.w] }

func (in *input) discard(n int) { in.r += n }

// fill reads until at least n bytes are buffered. On error, the bytes received so far stay in the buffer, so the
// next call can resume after a timeout.
func (in *input) fill(n int) error {
	for empty := 0; in.buffered() < n; {
		if err := in.failed; err != nil {
			in.failed = nil
			return err
		}

		if in.r == in.w && in.loop != nil {
			err := in.tryRead()
			if err == eventloop.ErrWouldBlock {
				err = in.loop.Await()
			}
			if err != nil {
				return err
			}

			empty = 0
			continue
		}

		in.makeRoom(n)
		m, err := in.src.Read(in.buf[in.w:])
		in.arrived(m)

		if in.buffered() >= n {
			return nil
		}
		if err != nil {
			return err
		}

		if m > 0 {
			empty = 0
		} else {
			empty++
			if empty == 100 {
				return io.ErrNoProgress
			}
		}
	}

	return nil
}

// tryRead reads the available input into a pooled buffer without blocking. If there is none, it returns
// eventloop.ErrWouldBlock and holds no buffer. It requires an event loop and an empty buffer.
func (in *input) tryRead() error {
	in.dropBuffer()
	pool := in.pool()
	lent := pool.Get().(*[]byte)
	in.loop.SetNonblocking(true)
	n, err := in.src.Read(*lent)
	in.loop.SetNonblocking(false)

	if n == 0 {
		pool.Put(lent)
		if err == nil { // TLS consumed a record that has no application data
			err = eventloop.ErrWouldBlock
		}
		return err
	}

	in.buf = *lent
	in.lent = lent
	in.from = pool
	in.arrived(n)
	in.failed = err
	return nil
}

// dropBuffer releases the buffer, which must be empty.
func (in *input) dropBuffer() {
	in.r = 0
	in.w = 0
	in.buf = nil
	in.returnToPool()
}

// pool returns the buffer pool to use for the next read, based on the size of recent reads.
func (in *input) pool() *sync.Pool {
	in.crowded = (in.crowded && in.shortReads <= maxShortReads) || in.filledUp
	if in.crowded {
		return largeBuffers
	}
	return smallBuffers
}

// makeRoom ensures that buf has at least one free byte. n is the size of the message being read.
func (in *input) makeRoom(n int) {
	if in.r == in.w {
		in.r = 0
		in.w = 0
		if len(in.buf) > largeBuffer || in.shortReads > maxShortReads {
			in.use(in.small, nil, nil)
		}
		if !in.filledUp {
			return
		}
	} else if in.w < len(in.buf) {
		return
	}

	switch {
	case len(in.buf) < largeBuffer: // the small buffer is full, so more input is likely
		large := largeBuffers.Get().(*[]byte)
		in.use(*large, large, largeBuffers)
		in.crowded = true
	case in.r > 0:
		in.w = copy(in.buf, in.buf[in.r:in.w])
		in.r = 0
	case in.w == len(in.buf):
		in.use(make([]byte, min(2*len(in.buf), max(n, largeBuffer))), nil, nil)
	}
}

// use copies the unconsumed bytes to buf and makes buf the current buffer. If buf came from a sync.Pool, the last
// two arguments are the pointer that the pool returned and the pool itself. Otherwise both are nil.
func (in *input) use(buf []byte, lent *[]byte, from *sync.Pool) {
	if &buf[0] == &in.buf[0] {
		return
	}

	in.w = copy(buf, in.buf[in.r:in.w])
	in.r = 0
	in.buf = buf
	in.returnToPool()
	in.lent = lent
	in.from = from
	in.shortReads = 0
	in.filledUp = false
}

func (in *input) returnToPool() {
	if in.lent != nil {
		in.from.Put(in.lent)
		in.lent = nil
	}
}

// arrived records that a read has appended n bytes to buf.
func (in *input) arrived(n int) {
	in.w += n
	in.filledUp = in.w == len(in.buf)

	if n < smallBuffer {
		in.shortReads++
	} else {
		in.shortReads = 0
	}
}

// release returns any borrowed buffer to its pool. The input cannot be used afterward.
func (in *input) release() {
	in.dropBuffer()
	in.buf = in.small
}
