package datarow

import (
	"strconv"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/charset"
	"seqd/server/sql/budget"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// Conn is the connection to the client.
type Conn interface {
	// Send encodes a message. It does not keep the message.
	Send(pgproto3.BackendMessage)
}

// Statement is the statement whose rows are sent.
type Statement interface {
	// TimeSlice limits the statement's CPU time. It is called only for a large row.
	TimeSlice() *budget.TimeSlice
}

// Writer sends the results of a session's statements without allocating for each row.
type Writer struct {
	statement Statement
	memory    budget.Account // Memory charged for a large row until it has been written.

	buf    []byte
	values [][]byte
	tag    []byte
	row    pgproto3.DataRow
}

// NewWriter returns a Writer that charges large rows to the given account.
func NewWriter(statement Statement, memory *budget.SessionAccount) *Writer {
	w := &Writer{statement: statement}
	w.memory.Reset(memory)
	return w
}

// Charged returns the number of bytes that are charged for the row that is being sent.
func (w *Writer) Charged() int64 { return w.memory.Charged() }

// MaxScratch is the size in bytes of the largest buffer that is kept for the next row.
const MaxScratch = 64 << 10

// Send sends a DataRow message.
func (w *Writer) Send(c Conn, l *Layout, row []pgtypes.Value) error {
	if cap(w.buf) == 0 {
		w.buf = make([]byte, 0, 64) // Must not be nil, or an empty string would be sent as NULL.
	}

	if size := budget.EncodedSize(row); size >= budget.Long {
		defer w.memory.Close()
		defer func() { clear(w.values) }() // Do not keep the row alive.
		if err := w.reserve(l, row, size); err != nil {
			return err
		}
	}

	w.buf = w.buf[:0]
	w.values = w.values[:0]
	for i, v := range row {
		data, err := w.field(l, i, v)
		if err != nil {
			return err
		}
		w.values = append(w.values, data)
	}

	w.row.Values = w.values
	c.Send(&w.row)
	if cap(w.buf) > MaxScratch {
		w.buf = nil
		w.values = nil
		w.row.Values = nil
	}

	return nil
}

// Complete sends CommandComplete. If counted is true, the number of rows follows the tag.
func (w *Writer) Complete(c Conn, tag string, counted bool, rows uint64) {
	w.tag = append(w.tag[:0], tag...)
	if counted {
		w.tag = strconv.AppendUint(append(w.tag, ' '), rows, 10)
	}
	c.Send(&pgproto3.CommandComplete{CommandTag: w.tag})
}

// reserve charges the session for the copies that Send makes of a large row of the given size, except for the
// metered values.
func (w *Writer) reserve(l *Layout, row []pgtypes.Value, size int) error {
	w.statement.TimeSlice().BeforeCopy(size)
	for i, v := range row {
		typ := l.Columns[i].Type
		if metered(typ, v, l.Encoding) || Verbatim(typ, v, l.Formats.Binary(i), l.Encoding) != nil {
			size -= budget.EncodedSize(row[i : i+1])
		}
	}

	return w.memory.Take(CopiesSent * size)
}

// field returns the encoded value of column i, or nil for NULL.
func (w *Writer) field(l *Layout, i int, v pgtypes.Value) (data []byte, err error) {
	if v.IsNull() {
		return nil, nil
	}

	typ, binary := l.Columns[i].Type, l.Formats.Binary(i)
	if data := Verbatim(typ, v, binary, l.Encoding); data != nil {
		return data, nil
	}

	if metered(typ, v, l.Encoding) { // The value gets a buffer of its own.
		data, err = l.appendValue(nil, typ, v, binary)
		if err != nil {
			return nil, err
		}
		return data, w.memory.Take(cap(data))
	}

	from := len(w.buf)
	w.buf, err = l.appendValue(w.buf, typ, v, binary)
	if err != nil {
		return nil, err
	}

	// Appending a later column may move w.buf to a new array. This slice stays valid, because it still points
	// to the old array, which is never modified again.
	return w.buf[from:len(w.buf):len(w.buf)], nil
}

// appendValue appends a value that is not NULL.
func (l *Layout) appendValue(b []byte, typ pgtypes.OID, v pgtypes.Value, binary bool) ([]byte, error) {
	if binary {
		return l.Style.AppendBinary(l.Encoding, b, typ, v)
	}
	return l.encode(l.Style.AppendText(b, typ, v), len(b))
}

// metered reports whether the output function of a value charges for its buffer before it allocates the buffer.
func metered(typ pgtypes.OID, v pgtypes.Value, client *charset.Encoding) bool {
	return client == nil && v.Size() >= meter.ChunkSize && (typ == pgtypes.Bytea || v.Depth() > 0)
}

// CopiesSent is the number of copies of a large row that are charged to the memory budget while the row is sent. The
// text of a value can be twice as large as the value, and growing the buffer makes another copy.
const CopiesSent = 3

// Verbatim returns the text of a large value without copying it, if the wire format equals that text. Otherwise it
// returns nil. The caller must not modify the result.
func Verbatim(typ pgtypes.OID, v pgtypes.Value, binary bool, client *charset.Encoding) []byte {
	if len(v.Text()) < budget.Long || client != nil {
		return nil
	}

	switch typ {
	case pgtypes.Text, pgtypes.Varchar, pgtypes.BPChar, pgtypes.JSON:
	case pgtypes.JSONB, pgtypes.Bytea:
		if binary != (typ == pgtypes.Bytea) {
			return nil
		}
	default:
		return nil
	}

	return meter.Bytes(v.Text())
}
