package session

import (
	"bytes"
	"encoding/binary"
	"io"
	"strings"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
)

// copyReader splits COPY FROM data into rows and fields.
type copyReader struct {
	format copyFormat
	// encoding is the encoding of the data; nil means UTF-8.
	encoding *charset.Encoding
	more     func() ([]byte, error) // Returns the next chunk of data, or io.EOF.
	data     []byte
	ended    bool
	line     int    // Current line number (row number in binary format), starting at 1.
	text     string // Text of the current line, for error messages.
}

// copyField is one field of a COPY row.
type copyField struct {
	text   []byte
	null   bool
	quoted bool
}

// maxCopyLine is the maximum length of a COPY line, in bytes. PostgreSQL's limit is 1 GB.
const maxCopyLine = 64 << 20

// fill appends the next chunk of input to r.data. It returns false at the end of the input.
func (r *copyReader) fill() (bool, error) {
	if r.ended {
		return false, nil
	}
	if len(r.data) > maxCopyLine {
		return false, sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "COPY line exceeds the maximum length of %d bytes", maxCopyLine)
	}
	more, err := r.more()
	if err == io.EOF {
		r.ended = true
		return false, nil
	}
	r.data = append(r.data, more...)
	return err == nil, err
}

// next returns the fields of the next row, or nil at the end of the input.
func (r *copyReader) next() ([]copyField, error) {
	if r.format.binary {
		return r.binaryRow()
	}
	line, ok, err := r.nextLine()
	if err != nil || !ok {
		return nil, err
	}
	if r.encoding != nil {
		if line, err = r.encoding.Decode(nil, line); err != nil {
			return nil, err
		}
	}
	r.text = string(line)
	if r.format.csv {
		return r.csvFields(line)
	}
	if bytes.HasPrefix(line, []byte(`\.`)) { // The end marker has extra characters, such as a space added by an editor.
		return nil, sqlstate.New(sqlstate.BadCopyFileFormat, "end-of-copy marker corrupt")
	}
	return r.textFields(line), nil
}

// nextLine returns the next line without its line terminator. ok is false at the end of the input.
func (r *copyReader) nextLine() (line []byte, ok bool, err error) {
	quoted := false
	for at := 0; ; at++ {
		for at >= len(r.data) {
			more, err := r.fill()
			if err != nil {
				return nil, false, err
			}
			if !more {
				if quoted {
					return nil, false, sqlstate.New(sqlstate.BadCopyFileFormat, "unterminated CSV quoted field")
				}
				line, r.data = r.data, nil
				r.line++
				return line, len(line) > 0 && !r.isEnd(line), nil
			}
		}
		c := r.data[at]
		switch {
		case r.format.csv && c == r.format.quote[0]:
			quoted = !quoted // An escaped quote ("") toggles the flag twice, which leaves it unchanged.
		case r.format.csv && c == r.format.escape[0] && quoted:
			at++
		case !r.format.csv && c == '\\' && (r.encoding == nil || !r.encoding.ClientOnly()):
			// Skip the byte after the backslash, because an escaped newline does not end the line. Client-only
			// encodings such as SJIS are an exception, because their multibyte characters can contain the backslash
			// byte.
			at++
		case c == '\n' && !quoted:
			line, r.data = r.data[:at], r.data[at+1:]
			line = bytes.TrimSuffix(line, []byte("\r"))
			r.line++
			return line, !r.isEnd(line), nil
		}
	}
}

// isEnd reports whether line is the end-of-data marker (\.). If it is, the remaining input is discarded.
func (r *copyReader) isEnd(line []byte) bool {
	if string(line) != `\.` {
		return false
	}
	r.ended, r.data = true, nil
	return true
}

// textFields splits a line in text format into fields, like PostgreSQL's CopyReadAttributesText.
func (r *copyReader) textFields(line []byte) (fields []copyField) {
	delim := r.format.delim[0]
	start, text, changed := 0, []byte(nil), false
	end := func(at int) {
		raw := line[start:at]
		f := copyField{text: raw, null: string(raw) == r.format.null}
		if changed {
			f.text = text
		}
		fields = append(fields, f)
		start, text, changed = at+1, nil, false
	}
	for at := 0; at < len(line); at++ {
		switch c := line[at]; {
		case c == delim:
			end(at)
		case c == '\\' && at+1 < len(line):
			if !changed {
				text, changed = bytes.Clone(line[start:at]), true
			}
			var n int
			text, n = appendEscaped(text, line[at+1:])
			at += n
		case changed:
			text = append(text, c)
		}
	}
	end(len(line))
	return fields
}

// appendEscaped decodes the escape sequence at the start of s, which follows a backslash, and appends the result.
// It also returns the number of bytes consumed.
func appendEscaped(to, s []byte) ([]byte, int) {
	if i := strings.IndexByte("bfnrtv", s[0]); i >= 0 {
		return append(to, "\b\f\n\r\t\v"[i]), 1
	}
	digits := func(base, most int, from []byte) (v, n int) {
		for n < most && n < len(from) {
			d := strings.IndexByte("0123456789abcdef", from[n]|0x20)
			if from[n] < 'A' {
				d = int(from[n]) - '0'
			}
			if d < 0 || d >= base {
				break
			}
			v, n = v*base+d, n+1
		}
		return v, n
	}
	if v, n := digits(8, 3, s); n > 0 {
		return append(to, byte(v)), n
	}
	if s[0] == 'x' {
		if v, n := digits(16, 2, s[1:]); n > 0 {
			return append(to, byte(v)), n + 1
		}
	}
	return append(to, s[0]), 1
}

// csvFields splits a line in CSV format into fields, like PostgreSQL's CopyReadAttributesCSV.
func (r *copyReader) csvFields(line []byte) (fields []copyField, err error) {
	delim, quote, escape := r.format.delim[0], r.format.quote[0], r.format.escape[0]
	var f copyField
	quoted := false
	for at := 0; at < len(line); at++ {
		c := line[at]
		switch {
		case quoted && c == escape && at+1 < len(line) && (line[at+1] == quote || line[at+1] == escape):
			at++
			f.text = append(f.text, line[at])
		case c == quote:
			quoted, f.quoted = !quoted, true
		case c == delim && !quoted:
			fields, f = append(fields, r.csvNull(f)), copyField{}
		default:
			f.text = append(f.text, c)
		}
	}
	return append(fields, r.csvNull(f)), nil
}

func (r *copyReader) csvNull(f copyField) copyField {
	f.null = !f.quoted && string(f.text) == r.format.null
	return f
}

const copySignature = "PGCOPY\n\377\r\n\000"

// binaryRow reads a row in binary format.
func (r *copyReader) binaryRow() (fields []copyField, err error) {
	if r.line == 0 {
		head, err := r.take(len(copySignature) + 8)
		if err != nil || string(head[:len(copySignature)]) != copySignature {
			return nil, sqlstate.New(sqlstate.BadCopyFileFormat, "COPY file signature not recognized")
		}
		if _, err := r.take(int(binary.BigEndian.Uint32(head[len(copySignature)+4:]))); err != nil {
			return nil, err
		}
	}
	r.line++
	for len(r.data) < 2 {
		if more, err := r.fill(); !more {
			return nil, err // PostgreSQL does not require the trailer, and pgx does not send it.
		}
	}
	b, err := r.take(2)
	if err != nil {
		return nil, err
	}
	n := int(int16(binary.BigEndian.Uint16(b)))
	if n == -1 {
		for !r.ended {
			if _, err := r.fill(); err != nil {
				return nil, err
			}
		}
		return nil, nil
	}
	fields = make([]copyField, 0, max(n, 0))
	for range n {
		if b, err = r.take(4); err != nil {
			return nil, err
		}
		size := int32(binary.BigEndian.Uint32(b))
		if size < 0 {
			fields = append(fields, copyField{null: true})
			continue
		}
		if b, err = r.take(int(size)); err != nil {
			return nil, err
		}
		fields = append(fields, copyField{text: bytes.Clone(b)})
	}
	return fields, nil
}

// take consumes and returns the next n bytes of input.
func (r *copyReader) take(n int) ([]byte, error) {
	if n > maxCopyLine {
		return nil, sqlstate.New(sqlstate.BadCopyFileFormat, "invalid field size")
	}
	for len(r.data) < n {
		if more, err := r.fill(); err != nil || !more {
			if err == nil {
				err = sqlstate.New(sqlstate.BadCopyFileFormat, "unexpected EOF in COPY data")
			}
			return nil, err
		}
	}
	b := r.data[:n]
	r.data = r.data[n:]
	return b, nil
}
