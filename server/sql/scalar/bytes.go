package scalar

import (
	"encoding/base64"
	"encoding/hex"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

func init() {
	addAnySize(map[string]Func{
		"byteaGetByte": getBits(8),
		"byteaGetBit":  getBits(1),
		"bytea_substr": func(a []Value) (Value, error) {
			return byteSubstr(a[0].Text(), a[1].Int(), a[2].Int(), true)
		},
		"bytea_substr_no_len": func(a []Value) (Value, error) { return byteSubstr(a[0].Text(), a[1].Int(), 0, false) },
	})

	addMetered(map[string]MeteredFunc{
		"binary_encode": encode,
		"binary_decode": decode,
		"byteaSetByte":  setBits(8),
		"byteaSetBit":   setBits(1),
		"byteaoverlay": func(m *meter.Meter, a []Value) (Value, error) {
			return overlayBytes(m, a[0].Text(), a[1].Text(), a[2].Int(), a[3].Int())
		},
		"byteaoverlay_no_len": func(m *meter.Meter, a []Value) (Value, error) {
			return overlayBytes(m, a[0].Text(), a[1].Text(), a[2].Int(), int64(len(a[1].Text())))
		},
	})
}

// overlayBytes replaces n bytes of s, beginning at the 1-based position start.
func overlayBytes(m *meter.Meter, s, with string, start, n int64) (Value, error) {
	before, err := byteSubstr(s, 1, start-1, true)
	if err != nil {
		return before, err
	}

	end := start + n
	if end != int64(int32(end)) {
		return Value{}, outOfRange("integer")
	}

	return text(m.Join(before.Text(), with, s[min(max(end-1, 0), int64(len(s))):]))
}

func encode(m *meter.Meter, a []Value) (Value, error) {
	s := a[0].Text()
	switch strings.ToLower(meter.Bounded(a[1].Text())) {
	case "hex":
		out := meter.Reserve[byte](m, nil, 2*len(s))
		for chunk := range m.Chunks(s) {
			out = hex.AppendEncode(out, meter.Bytes(chunk))
		}
		return text(meter.String(out))
	case "base64":
		const line = 57 // Bytes in a line of 76 characters, as in MIME.
		out := meter.Reserve[byte](m, nil, base64.StdEncoding.EncodedLen(len(s))+len(s)/line)
		for ; len(s) > line; s = s[line:] {
			m.Tick(line)
			out = append(base64.StdEncoding.AppendEncode(out, meter.Bytes(s[:line])), '\n')
		}
		return text(meter.String(base64.StdEncoding.AppendEncode(out, meter.Bytes(s))))
	case "escape":
		return text(m.Map(s, escapeBytes))
	}

	return Value{}, unknownEncoding(a[1].Text())
}

func escapeBytes(s string) string {
	out := make([]byte, 0, len(s))
	for _, c := range meter.Bytes(s) {
		switch {
		case c == 0 || c >= 0x80:
			out = append(out, '\\', '0'+c>>6, '0'+c>>3&7, '0'+c&7)
		case c == '\\':
			out = append(out, `\\`...)
		default:
			out = append(out, c)
		}
	}

	return meter.String(out)
}

func unknownEncoding(name string) error {
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, `unrecognized encoding: "%s"`, name)
}

func decode(m *meter.Meter, a []Value) (Value, error) {
	s := a[0].Text()
	switch strings.ToLower(meter.Bounded(a[1].Text())) {
	case "hex":
		return pgtypes.ParseHex(m, s)
	case "base64":
		return decodeBase64(m, m.Map(s, base64Spaces.Replace))
	case "escape":
		return pgtypes.ParseBytea(m, s)
	}

	return Value{}, unknownEncoding(a[1].Text())
}

var base64Spaces = strings.NewReplacer("\n", "", "\r", "", " ", "", "\t", "")

func decodeBase64(m *meter.Meter, s string) (Value, error) {
	out := meter.Reserve[byte](m, nil, base64.StdEncoding.DecodedLen(len(s)))
	for s != "" {
		chunk := s[:min(len(s), meter.ChunkSize)] // The chunk size is a multiple of 4.
		m.Tick(len(chunk))
		var err error
		out, err = base64.StdEncoding.AppendDecode(out, meter.Bytes(chunk))

		s = s[len(chunk):]
		if err != nil || (s != "" && strings.HasSuffix(chunk, "=")) {
			return Value{}, sqlstate.New(sqlstate.InvalidParameterValue, "invalid base64 end sequence").
				WithHint("Input data is missing padding, is truncated, or is otherwise corrupted.")
		}
	}

	return text(meter.String(out))
}

func byteSubstr(s string, start, n int64, limited bool) (Value, error) {
	end := int64(len(s)) + 1
	if limited {
		if n < 0 {
			return Value{}, sqlstate.New(sqlstate.SubstringError, "negative substring length not allowed")
		}
		end = min(end, start+n)
	}

	start = max(start, 1)
	if end <= start || start > int64(len(s)) {
		return text("")
	}

	return text(s[start-1 : end-1])
}

// locateBits finds the byte (width 8) or bit (width 1) with index n in a bytea. Bits are numbered from the least
// significant bit of each byte.
func locateBits(s string, n, width int64) (at int64, shift, mask byte, err error) {
	if count := int64(len(s)) * 8 / width; n < 0 || n >= count {
		return 0, 0, 0, sqlstate.Errorf(sqlstate.ArraySubscriptError, "index %d out of valid range, 0..%d", n, count-1)
	}
	shift = byte(n * width % 8)
	return n * width / 8, shift, byte(int(1)<<width-1) << shift, nil
}

// getBits returns the implementation of get_byte (width 8) or get_bit (width 1).
func getBits(width int64) Func {
	return func(a []Value) (Value, error) {
		at, shift, mask, err := locateBits(a[0].Text(), a[1].Int(), width)
		if err != nil {
			return Value{}, err
		}
		return integer(int(a[0].Text()[at] & mask >> shift))
	}
}

// setBits returns the implementation of set_byte (width 8) or set_bit (width 1).
func setBits(width int64) MeteredFunc {
	return func(m *meter.Meter, a []Value) (Value, error) {
		at, shift, mask, err := locateBits(a[0].Text(), a[1].Int(), width)
		if err != nil {
			return Value{}, err
		}
		if width == 1 && a[2].Int()&^1 != 0 {
			return Value{}, sqlstate.New(sqlstate.InvalidParameterValue, "new bit must be 0 or 1")
		}

		b := m.Write(nil, a[0].Text())
		b[at] = b[at]&^mask | byte(a[2].Int())<<shift
		return text(meter.String(b))
	}
}
