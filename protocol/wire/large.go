package wire

import (
	"encoding/binary"
	"math"

	"github.com/jackc/pgx/v5/pgproto3"
)

// sendLarge sends a large DataRow or CopyData message in chunks, so that the output buffer never holds a copy of the
// whole message. It returns false, and sends nothing, for any other message.
func (o *output) sendLarge(msg pgproto3.BackendMessage) bool {
	be := binary.BigEndian
	switch m := msg.(type) {
	case *pgproto3.CopyData:
		if !streamed(len(m.Data)) {
			return false
		}
		o.buf = be.AppendUint32(append(o.ensureBuffer(), 'd'), uint32(4+len(m.Data)))
		o.stream(m.Data)
		return true

	case *pgproto3.DataRow:
		size := 2 + 4*len(m.Values)
		for _, v := range m.Values {
			size += len(v)
		}

		if !streamed(size) || len(m.Values) > math.MaxUint16 {
			return false
		}

		o.buf = be.AppendUint32(append(o.ensureBuffer(), 'D'), uint32(4+size))
		o.buf = be.AppendUint16(o.buf, uint16(len(m.Values)))
		for _, v := range m.Values {
			length := uint32(len(v))
			if v == nil {
				length = math.MaxUint32 // NULL
			}
			o.buf = be.AppendUint32(o.ensureBuffer(), length)
			o.stream(v)
		}

		return true
	}

	return false
}

// streamed reports whether a message body of the given size is sent in chunks. A body that is too large for the
// protocol is left to pgproto3, which rejects it.
func streamed(size int) bool { return size > flushThreshold && size < 1<<30-1 }

// stream appends data to the output, and flushes whenever the buffer is full.
func (o *output) stream(data []byte) {
	if o.from != largeOutputs {
		o.use(largeOutputs)
	}

	for len(data) > 0 && o.err == nil {
		n := min(len(data), max(0, flushThreshold-len(o.buf)))
		o.buf = append(o.ensureBuffer(), data[:n]...)
		data = data[n:]
		o.afterAppend()
	}
}
