package scalar

import (
	"unicode/utf8"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

func init() {
	addMetered(map[string]MeteredFunc{
		"pg_convert": func(m *meter.Meter, a []Value) (Value, error) {
			return convert(m, a[0], a[1].Text(), a[2].Text())
		},
		"pg_convert_to": func(m *meter.Meter, a []Value) (Value, error) {
			return convert(m, a[0], "UTF8", a[1].Text())
		},
		"pg_convert_from": func(m *meter.Meter, a []Value) (Value, error) {
			return convert(m, a[0], a[1].Text(), "UTF8")
		},
		"length_in_encoding": func(m *meter.Meter, a []Value) (Value, error) {
			e := charset.Find(meter.Bounded(a[1].Text()))
			if e == nil {
				return Value{}, sqlstate.Errorf(sqlstate.InvalidParameterValue,
					"invalid encoding name \"%s\"", a[1].Text())
			}
			text, err := recode(m, a[0].Text(), e, charset.UTF8)
			return pgtypes.NewInt(int64(m.RuneCount(text))), err
		},
	})
}

// convert implements pg_convert. PostgreSQL can also convert directly between a few Cyrillic or Chinese encodings. seqd
// omits these conversions, because a sequence server is unlikely to need them.
func convert(m *meter.Meter, bytes Value, source, destination string) (Value, error) {
	from := charset.Find(meter.Bounded(source))
	to := charset.Find(meter.Bounded(destination))
	switch {
	case from == nil:
		return Value{}, sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid source encoding name \"%s\"", source)
	case to == nil:
		return Value{}, sqlstate.Errorf(sqlstate.InvalidParameterValue,
			"invalid destination encoding name \"%s\"", destination)
	case !from.Plain() && !to.Plain() && from != to:
		return Value{}, charset.NoConversion(from, to)
	}

	if from == to && from != charset.UTF8 && from.Plain() {
		return bytes, nil // SQL_ASCII has no invalid bytes
	}

	target := to
	if from == to {
		target = charset.UTF8 // The text is only validated.
	}

	text, err := recode(m, bytes.Text(), from, target)
	if err != nil || from == to {
		return bytes, err
	}

	return pgtypes.NewText(text), nil
}

// recode converts s from one encoding to another, one chunk at a time.
func recode(m *meter.Meter, s string, from, to *charset.Encoding) (string, error) {
	out := meter.Reserve[byte](m, nil, len(s))
	for rest := meter.Bytes(s); len(rest) > 0; {
		n := len(rest)
		if n > meter.ChunkSize {
			for n = 0; n < meter.ChunkSize; {
				n += characterLength(from, rest[n:])
			}
			n = min(n, len(rest))
		}

		m.Tick(4 * n)
		chunk, err := from.Decode(nil, rest[:n])
		if err == nil {
			chunk, err = to.Encode(nil, chunk)
		}
		if err != nil {
			return "", err
		}

		out = m.Write(out, meter.String(chunk))
		rest = rest[n:]
	}

	return meter.String(out), nil
}

func characterLength(e *charset.Encoding, text []byte) int {
	if e.Plain() || !e.Supported() {
		_, n := utf8.DecodeRune(text)
		return n
	}
	return e.CharacterLength(text)
}
