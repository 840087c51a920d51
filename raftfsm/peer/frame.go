package peer

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// headerSize is the size of a frame header in bytes. The header consists of the body length (4 bytes), the frame
// type (1), the kind of call (1) and the call ID (8). The body follows it.
const headerSize = 14

type frameType byte

const (
	frameCall      frameType = 1 // A request. The caller chooses the kind of call and the call ID.
	frameCancel    frameType = 2 // The caller has abandoned the call with this ID.
	frameReply     frameType = 3
	frameError     frameType = 4 // The body is an encoded sqlstate.Error.
	framePing      frameType = 5
	framePong      frameType = 6
	frameRetracted frameType = 7 // A call that was canceled while still in the send queue. The receiver ignores it.
)

// typeOffset is the offset of the frame type in a frame header. It lets link.retract overwrite the type of a queued
// frame.
const typeOffset = 4

var errFrame = errors.New("malformed frame")

type frame struct {
	kind byte
	typ  frameType
	id   uint64
	body []byte
}

func appendFrame(b []byte, typ frameType, kind byte, id uint64, body []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(body)))
	b = append(b, byte(typ), kind)
	b = binary.BigEndian.AppendUint64(b, id)
	return append(b, body...)
}

// Small bodies are sliced from a shared chunk, to avoid an allocation per call. Retaining such a body keeps the
// whole chunk in memory.
const (
	chunkSize = 4096
	smallBody = 512
	// growStep is the initial size of the buffer for a large body.
	growStep = 64 << 10
)

// frameReader reads frames. It never modifies a body after returning it.
type frameReader struct {
	r     *bufio.Reader
	chunk []byte
}

func newFrameReader(r io.Reader) *frameReader {
	return &frameReader{r: bufio.NewReaderSize(r, 64<<10)}
}

func (f *frameReader) next() (fr frame, err error) {
	h, err := f.r.Peek(headerSize)
	if err != nil {
		if len(h) > 0 && err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return fr, err
	}

	n := binary.BigEndian.Uint32(h)
	fr.typ, fr.kind, fr.id = frameType(h[4]), h[5], binary.BigEndian.Uint64(h[6:])
	if n > MaxBody {
		return fr, fmt.Errorf("%w: frame body of %d bytes is too large", errFrame, n)
	}
	if fr.typ < frameCall || fr.typ > frameRetracted {
		return fr, fmt.Errorf("%w: unknown frame type %d", errFrame, byte(fr.typ))
	}

	_, _ = f.r.Discard(headerSize) // Cannot fail, because the header is buffered.
	fr.body, err = f.body(int(n))
	return fr, err
}

func (f *frameReader) body(n int) ([]byte, error) {
	if n == 0 {
		return nil, nil
	}

	if n <= smallBody {
		if len(f.chunk) < n {
			f.chunk = make([]byte, chunkSize)
		}
		b := f.chunk[:n:n]
		f.chunk = f.chunk[n:]
		return b, fill(f.r, b)
	}

	// The length in the header could be forged to force a huge allocation, so grow the buffer only as the body
	// arrives.
	b := make([]byte, min(n, growStep))
	for read := 0; ; {
		if err := fill(f.r, b[read:]); err != nil {
			return nil, err
		}

		read = len(b)
		if read == n {
			return b, nil
		}

		grown := make([]byte, min(n, 2*read))
		copy(grown, b)
		b = grown
	}
}
