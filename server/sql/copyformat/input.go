package copyformat

import (
	"io"
	"unicode/utf8"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
)

// MaxLength is the maximum length of a line, or of a row in binary format, in bytes. PostgreSQL's limit is 1 GB.
const MaxLength = 64 << 20

// chunkSize is the maximum number of bytes that are buffered and converted at a time.
const chunkSize = 64 << 10

// Source provides a Reader with data and memory.
type Source interface {
	// Receive returns the next part of the data, or io.EOF after the last part. The data may be split at any
	// byte. A part must stay valid until the next call.
	Receive() ([]byte, error)
	// Reserve is called when the Reader needs more memory. It returns an error if the memory is not available.
	Reserve(bytes int) error
}

// input buffers the data of a Source. It converts text to UTF-8 before the text is split into lines, because a byte
// of a multibyte character can look like a backslash or a delimiter.
type input struct {
	source   Source
	encoding *charset.Encoding // nil for binary data.
	part     []byte            // The unread rest of the Source's last part.
	raw      []byte            // Bytes that have not been converted yet.
	eof      bool              // Whether the Source has returned io.EOF.
	buf      []byte            // Converted data. The current row begins at buf[start].
	start    int
	reserved int // Length in bytes of the longest row for which memory was reserved.
}

// has reports whether there are at least n bytes from the start of the current row. It reads more data if
// necessary. Invalid text causes an error only when it is needed, so that the error names the correct line.
func (in *input) has(n int) (bool, error) {
	for len(in.buf)-in.start < n {
		if more, err := in.fill(); !more {
			return false, err
		}
	}
	return true, nil
}

// peek returns the byte at offset i of the current row, or 0 at the end of the data. Valid text has no zero bytes.
func (in *input) peek(i int) (byte, error) {
	if in.start+i >= len(in.buf) {
		if ok, err := in.has(i + 1); !ok {
			return 0, err
		}
	}
	return in.buf[in.start+i], nil
}

// consume returns the next n bytes, which must be buffered, and starts a new row after them. The result is valid
// until more data is read.
func (in *input) consume(n int) []byte {
	in.start += n
	return in.buf[in.start-n : in.start]
}

// fill appends at least one byte to the buffer. It returns false at the end of the data or after an error.
func (in *input) fill() (bool, error) {
	if in.start > 0 {
		in.buf = in.buf[:copy(in.buf, in.buf[in.start:])]
		in.start = 0
	}

	length := len(in.buf)
	if length > MaxLength {
		return false, sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"COPY line exceeds the maximum length of %d bytes", MaxLength).
			WithHint("Check that the data has the format and line endings that the COPY options specify.")
	}

	if length > in.reserved {
		// A row is held twice: as it arrived, and split into fields.
		if err := in.source.Reserve(2 * (length - in.reserved)); err != nil {
			return false, err
		}
		in.reserved = length
	}

	for {
		err := in.convert()
		switch {
		case len(in.buf) > length:
			return true, nil
		case in.eof, len(in.raw) >= utf8.UTFMax: // A shorter sequence may be the start of a valid character.
			return false, err
		}

		if err := in.receive(); err != nil {
			return false, err
		}

		n := min(len(in.part), chunkSize)
		in.raw = append(in.raw, in.part[:n]...)
		in.part = in.part[n:]
	}
}

// convert moves all valid characters from the start of raw to the buffer. The error describes the rest of raw.
func (in *input) convert() (err error) {
	n := len(in.raw)
	switch {
	case n == 0:
	case in.encoding == nil:
		in.buf = append(in.buf, in.raw...)
	default:
		in.buf, n, err = in.encoding.DecodePrefix(in.buf, in.raw)
	}

	in.raw = in.raw[:copy(in.raw, in.raw[n:])]
	return err
}

// receive gets the next part from the Source, unless some of the previous part is still unread.
func (in *input) receive() (err error) {
	if len(in.part) > 0 || in.eof {
		return nil
	}

	in.part, err = in.source.Receive()
	if err == io.EOF {
		in.eof = true
		err = nil
	}

	return err
}

// discardRest reads and discards all data that follows the buffered data, and the buffered data from offset n of
// the current row.
func (in *input) discardRest(n int) error {
	in.buf = in.buf[:in.start+n]
	in.raw = nil
	for in.part = nil; !in.eof; in.part = nil {
		if err := in.receive(); err != nil {
			return err
		}
	}

	return nil
}
