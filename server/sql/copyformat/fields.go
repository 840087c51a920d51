package copyformat

import (
	"slices"
	"strings"

	"seqd/protocol/charset"
)

// split splits the current line into fields.
func (r *Reader) split() error {
	o := r.options
	r.fields = r.fields[:0]
	r.count = 0

	if len(o.columns) == 0 {
		if len(r.line) > 0 {
			return errExtraData()
		}
		return nil
	}

	// No field is longer than its source, so the storage does not move while the fields are appended.
	r.unquoted = slices.Grow(r.unquoted[:0], len(r.line))
	for rest, more := r.line, true; more; r.count++ {
		r.Meter.Tick(1)
		start := len(r.unquoted)
		var raw []byte
		var err error
		if o.CSV {
			raw, err = r.csvField(rest)
		} else {
			raw = r.textField(rest)
		}

		if err != nil {
			return err
		}

		more = len(raw) < len(rest) && rest[len(raw)] == o.delimiter[0]
		if more {
			rest = rest[len(raw)+1:]
		}

		f, err := r.classify(raw, r.unquoted[start:])
		if err != nil {
			return err
		}
		if r.count < len(o.columns) {
			r.fields = append(r.fields, f)
		}
	}

	return nil
}

// classify returns the next field. The markers for NULL and DEFAULT are compared with the raw field, so a quoted or
// escaped marker is ordinary data.
func (r *Reader) classify(raw, data []byte) (Field, error) {
	o := r.options
	switch {
	case string(raw) == o.null:
		return Field{Null: true}, nil
	case o.HasDefault && r.count < len(o.columns) && string(raw) == o.defaultMarker:
		if !r.HasDefault[r.count] {
			return Field{}, badFormat("unexpected default marker in COPY data").
				WithDetail("Column \"%s\" has no default value.", o.columns[r.count])
		}
		return Field{Data: data, Default: true}, nil
	case !o.CSV && len(data) != len(raw): // An escape sequence can produce any byte.
		if _, err := charset.ValidUTF8Prefix(data); err != nil {
			return Field{}, err
		}
	}

	return Field{Data: data}, nil
}

// textField appends the data of the first field of line, in text format, to r.unquoted. It returns the raw field.
func (r *Reader) textField(line []byte) (raw []byte) {
	delimiter := r.options.delimiter[0]
	for i := 0; i < len(line); i++ {
		r.Meter.Tick(1)
		c := line[i]
		if c == delimiter || (c == '\\' && i+1 == len(line)) { // A backslash at the end of the data is dropped.
			return line[:i]
		}

		if c == '\\' {
			var n int
			c, n = unescape(line[i+1:])
			i += n
		}

		r.unquoted = append(r.unquoted, c)
	}

	return line
}

// In text format, each of these control characters is written as a backslash and the corresponding letter.
const controlCharacters, controlLetters = "\b\f\n\r\t\v", "bfnrtv"

// unescape decodes the escape sequence at the start of s, which follows a backslash. It returns the decoded byte
// and the length of the sequence.
func unescape(s []byte) (byte, int) {
	if i := strings.IndexByte(controlLetters, s[0]); i >= 0 {
		return controlCharacters[i], 1
	}
	if c, n := parseDigits(s, 8, 3); n > 0 {
		return c, n
	}

	if s[0] == 'x' {
		if c, n := parseDigits(s[1:], 16, 2); n > 0 {
			return c, n + 1
		}
	}

	return s[0], 1
}

// parseDigits parses up to limit digits at the start of s. It returns their value modulo 256 and their number.
func parseDigits(s []byte, base, limit int) (value byte, n int) {
	for ; n < limit && n < len(s); n++ {
		digit := max(strings.IndexByte("0123456789abcdef", s[n]), strings.IndexByte("0123456789ABCDEF", s[n]))
		if digit < 0 || digit >= base {
			break
		}
		value = value*byte(base) + byte(digit)
	}

	return value, n
}

// csvField appends the data of the first field of line, in CSV format, to r.unquoted. It returns the raw field.
func (r *Reader) csvField(line []byte) (raw []byte, err error) {
	delimiter := r.options.delimiter[0]
	quote := r.options.quote[0]
	escape := r.options.escape[0]
	quoted := false
	for i := 0; i < len(line); i++ {
		r.Meter.Tick(1)
		switch c := line[i]; {
		case quoted && c == escape && i+1 < len(line) && (line[i+1] == quote || line[i+1] == escape):
			i++
			r.unquoted = append(r.unquoted, line[i])
		case c == quote:
			quoted = !quoted
		case c == delimiter && !quoted:
			return line[:i], nil
		default:
			r.unquoted = append(r.unquoted, c)
		}
	}

	if quoted {
		return nil, badFormat("unterminated CSV quoted field")
	}

	return line, nil
}
