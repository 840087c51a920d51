package copyformat

import (
	"encoding/binary"
	"slices"
	"strings"

	"seqd/server/sql/meter"
)

// maxRetained is the largest buffer, in bytes, that a Writer keeps for the next row.
const maxRetained = 64 << 10

// Writer encodes the data of COPY TO. Call Start once. Then, for each row, call Field or Null for every column, and
// call EndRow. Finally call Finish.
type Writer struct {
	// Meter counts the work for long fields. It may be nil.
	Meter *meter.Meter

	options *Options
	send    func([]byte)
	null    string // The NULL marker in the encoding of the data.
	column  int    // Index of the next field.
	row     []byte
	encoded []byte // The current field in the encoding of the data.
}

// NewWriter returns a Writer that calls send once for each row. The function send must not retain its argument.
func NewWriter(o *Options, send func([]byte)) *Writer { return &Writer{options: o, send: send} }

// Start writes the file header of the binary format, or the line of the HEADER option.
func (w *Writer) Start() (err error) {
	o := w.options
	if o.Binary {
		w.row = append(w.row, signature...)
		w.row = binary.BigEndian.AppendUint64(w.row, 0) // No flags and no header extension.
		return nil
	}

	if w.null, err = o.Encoding.EncodeString(o.null); err != nil || !o.header {
		return err
	}

	for _, name := range o.columns {
		if err := w.text([]byte(name), false); err != nil {
			return err
		}
	}

	w.EndRow()
	return nil
}

// Null writes a NULL field.
func (w *Writer) Null() {
	w.startField()
	if w.options.Binary {
		w.row = binary.BigEndian.AppendUint32(w.row, 0xffffffff)
	} else {
		w.row = append(w.row, w.null...)
	}
}

// Field writes a field. The data is UTF-8 text, or a value in binary format.
func (w *Writer) Field(data []byte) error {
	const framing = 8 // Room for a length, or for a delimiter, quotes and a newline.
	w.row = slices.Grow(w.row, len(data)+framing)
	if !w.options.Binary {
		return w.text(data, w.options.forceQuote.applies[w.column])
	}

	w.startField()
	w.row = binary.BigEndian.AppendUint32(w.row, uint32(len(data)))
	w.row = append(w.row, data...)
	return nil
}

// EndRow completes the current row and sends it.
func (w *Writer) EndRow() {
	if !w.options.Binary {
		w.row = append(w.row, '\n')
	} else if w.column == 0 {
		w.startField() // A row without columns still has a field count.
	}

	w.send(w.row)
	w.row = w.row[:0]
	w.column = 0
	if cap(w.row) > maxRetained {
		w.row = nil
		w.encoded = nil
	}
}

// Finish writes the trailer of the binary format.
func (w *Writer) Finish() {
	if w.options.Binary {
		w.send(binary.BigEndian.AppendUint16(w.row, 0xffff))
	}
}

// startField writes the bytes before a field: the delimiter, or the field count of a binary row.
func (w *Writer) startField() {
	switch o := w.options; {
	case o.Binary && w.column == 0:
		w.row = binary.BigEndian.AppendUint16(w.row, uint16(len(o.columns)))
	case !o.Binary && w.column > 0:
		w.row = append(w.row, o.delimiter...)
	}

	w.column++
}

// text writes a field in text or CSV format. It converts the field before it escapes it, because a conversion can
// produce a special character. For example, the yen sign becomes a backslash in SJIS.
func (w *Writer) text(data []byte, forceQuote bool) (err error) {
	defer meter.Catch(&err)

	o := w.options
	w.startField()
	forceQuote = forceQuote || string(data) == o.null

	if !o.Encoding.Plain() && len(data) > 0 {
		if w.encoded, err = o.Encoding.Encode(w.encoded[:0], data); err != nil {
			return err
		}
		data = w.encoded
	}

	switch {
	case !o.CSV:
		w.appendEscaped(data)
	case forceQuote || w.needsQuotes(data):
		w.appendQuoted(data)
	default:
		w.row = append(w.row, data...)
	}

	return nil
}

// characterLength returns the number of bytes at the start of data that must be written together. Only client-only
// encodings have multibyte characters that contain ASCII bytes.
func (w *Writer) characterLength(data []byte) int {
	if e := w.options.Encoding; e.ClientOnly() {
		return e.CharacterLength(data)
	}
	return 1
}

func (w *Writer) appendEscaped(data []byte) {
	for n := 0; len(data) > 0; data = data[n:] {
		w.Meter.Tick(1)
		n = w.characterLength(data)

		c := data[0]
		if c < ' ' {
			if i := strings.IndexByte(controlCharacters, c); i >= 0 {
				w.row = append(w.row, '\\', controlLetters[i])
				continue
			}
		}

		if c == '\\' || c == w.options.delimiter[0] {
			w.row = append(w.row, '\\')
		}

		w.row = append(w.row, data[:n]...)
	}
}

// needsQuotes reports whether a CSV field contains a special character or could be mistaken for the end marker.
func (w *Writer) needsQuotes(data []byte) bool {
	o := w.options
	if len(o.columns) == 1 && string(data) == `\.` {
		return true
	}

	for ; len(data) > 0; data = data[w.characterLength(data):] {
		w.Meter.Tick(1)
		if c := data[0]; c == o.delimiter[0] || c == o.quote[0] || c == '\n' || c == '\r' {
			return true
		}
	}

	return false
}

func (w *Writer) appendQuoted(data []byte) {
	quote := w.options.quote[0]
	escape := w.options.escape[0]
	w.row = append(w.row, quote)
	for n := 0; len(data) > 0; data = data[n:] {
		w.Meter.Tick(1)
		n = w.characterLength(data)
		if data[0] == quote || data[0] == escape {
			w.row = append(w.row, escape)
		}
		w.row = append(w.row, data[:n]...)
	}

	w.row = append(w.row, quote)
}
