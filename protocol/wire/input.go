package wire

import (
	"io"
	"sync"

	"seqd/protocol/eventloop"
)

// maxShortReads is after how many short reads in a row a connection gives up its large buffer.
const maxShortReads = 8

var (
	smallBuffers = bufferPool(smallBuffer)
	largeBuffers = bufferPool(largeBuffer)
)

func bufferPool(size int) *sync.Pool {
	return &sync.Pool{New: func() any { b := make([]byte, size); return &b }}
}

// input buffers what has arrived and was not consumed yet. It begins with a small buffer, and
// borrows a large one while the client sends more. For a larger message the buffer grows by
// doubling. So it is never larger than twice what has really arrived, whatever length a message
// announces. While nothing has arrived, it has no buffer at all if event loops wait for the client,
// and else a small one.
type input struct {
	src    io.Reader
	loop   *eventloop.Conn // src, or what TLS reads from; nil: there is no event loop
	buf    []byte          // buf[r:w] has arrived and is not consumed
	lent   *[]byte         // buf if it was borrowed from a pool
	from   *sync.Pool
	r, w   int
	small  []byte // a buffer that the input keeps; nil with an event loop
	failed error  // the error that ended the input, which the next fill returns

	filledUp   bool // the last read has filled the buffer, so there is probably more to read
	crowded    bool // the client has recently sent more than fits in a small buffer
	shortReads int  // reads in a row whose result would have fit in a small buffer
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

// bytes returns what has arrived and was not consumed. It is valid until the next fill.
func (in *input) bytes() []byte { return in.buf[in.r:in.w] }

func (in *input) discard(n int) { in.r += n }

// fill reads until n bytes are buffered. After an error, what has arrived stays in the buffer. So
// the next fill can continue after a deadline.
func (in *input) fill(n int) error {
	for empty := 0; in.buffered() < n; {
		if err := in.failed; err != nil {
			in.failed = nil
			return err
		}
		if in.r == in.w && in.loop != nil {
			err := in.take()
			if err == eventloop.ErrNothing {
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
		} else if empty++; empty == 100 {
			return io.ErrNoProgress
		}
	}
	return nil
}

// take reads what has arrived into a borrowed buffer. If there is nothing, it returns
// eventloop.ErrNothing, and leaves no buffer. There must be an event loop, and nothing in the buffer.
func (in *input) take() error {
	in.bare()
	pool := in.pool()
	lent := pool.Get().(*[]byte)
	in.loop.Impatient(true)
	n, err := in.src.Read(*lent)
	in.loop.Impatient(false)
	if n == 0 {
		pool.Put(lent)
		if err == nil { // TLS has read something that is no data
			err = eventloop.ErrNothing
		}
		return err
	}
	in.buf, in.lent, in.from = *lent, lent, pool
	in.arrived(n)
	in.failed = err
	return nil
}

// bare gives up the buffer. There must be nothing in it.
func (in *input) bare() {
	in.r, in.w, in.buf = 0, 0, nil
	in.giveBack()
}

// pool returns the pool with buffers of the right size for the next read.
func (in *input) pool() *sync.Pool {
	if in.crowded = in.crowded && in.shortReads <= maxShortReads || in.filledUp; in.crowded {
		return largeBuffers
	}
	return smallBuffers
}

// makeRoom leaves at least one byte free in buf, for a message of n bytes.
func (in *input) makeRoom(n int) {
	if in.r == in.w {
		in.r, in.w = 0, 0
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
	case len(in.buf) < largeBuffer: // one read has filled a small buffer, so more will come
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

// use makes buf the buffer, and copies what has arrived to it. lent and from are set if buf was
// borrowed from a pool.
func (in *input) use(buf []byte, lent *[]byte, from *sync.Pool) {
	if &buf[0] == &in.buf[0] {
		return
	}
	in.w = copy(buf, in.buf[in.r:in.w])
	in.r = 0
	in.buf = buf
	in.giveBack()
	in.lent, in.from = lent, from
	in.shortReads = 0
	in.filledUp = false
}

func (in *input) giveBack() {
	if in.lent != nil {
		in.from.Put(in.lent)
		in.lent = nil
	}
}

// arrived adds n bytes that a read has put in the free part of buf.
func (in *input) arrived(n int) {
	in.w += n
	in.filledUp = in.w == len(in.buf)
	if n < smallBuffer {
		in.shortReads++
	} else {
		in.shortReads = 0
	}
}

// release returns a borrowed buffer to its pool. Nothing may be read afterwards.
func (in *input) release() {
	in.bare()
	in.buf = in.small
}
