package scalar

import (
	"encoding/base64"
	"encoding/hex"
	"strings"

	"seqd/engine/sql/pgtypes"
	"seqd/protocol/sqlstate"
)

func init() {
	add(map[string]Func{
		"binary_encode": encode,
		"binary_decode": decode,
		"byteaGetByte":  getBits(8),
		"byteaGetBit":   getBits(1),
		"byteaSetByte":  setBits(8),
		"byteaSetBit":   setBits(1),
		"bytea_substr": func(a []Value) (Value, error) {
			return byteSubstr(a[0].Text(), a[1].Int(), a[2].Int(), true)
		},
		"bytea_substr_no_len": func(a []Value) (Value, error) { return byteSubstr(a[0].Text(), a[1].Int(), 0, false) },
	})
}

func encode(a []Value) (Value, error) {
	b := []byte(a[0].Text())
	switch strings.ToLower(a[1].Text()) {
	case "hex":
		return text(hex.EncodeToString(b))
	case "base64":
		s := base64.StdEncoding.EncodeToString(b)
		var out strings.Builder
		for len(s) > 76 { // lines of 76 characters, as in MIME
			out.WriteString(s[:76] + "\n")
			s = s[76:]
		}
		return text(out.String() + s)
	case "escape":
		var out strings.Builder
		for _, c := range b {
			switch {
			case c == 0 || c >= 0x80:
				out.WriteString(`\` + string([]byte{'0' + c>>6, '0' + c>>3&7, '0' + c&7}))
			case c == '\\':
				out.WriteString(`\\`)
			default:
				out.WriteByte(c)
			}
		}
		return text(out.String())
	}
	return Value{}, unknownEncoding(a[1].Text())
}

func unknownEncoding(name string) error {
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, `unrecognized encoding: "%s"`, name)
}

func decode(a []Value) (Value, error) {
	s := a[0].Text()
	switch strings.ToLower(a[1].Text()) {
	case "hex":
		return pgtypes.ParseText(pgtypes.Bytea, `\x`+s)
	case "base64":
		b, err := base64.StdEncoding.DecodeString(strings.NewReplacer("\n", "", "\r", "", " ", "", "\t", "").Replace(s))
		if err != nil {
			return Value{}, sqlstate.New(sqlstate.InvalidParameterValue, "invalid base64 end sequence").
				WithHint("Input data is missing padding, is truncated, or is otherwise corrupted.")
		}
		return pgtypes.NewBytes(b), nil
	case "escape":
		return pgtypes.ParseText(pgtypes.Bytea, s)
	}
	return Value{}, unknownEncoding(a[1].Text())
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
func setBits(width int64) Func {
	return func(a []Value) (Value, error) {
		at, shift, mask, err := locateBits(a[0].Text(), a[1].Int(), width)
		if err != nil {
			return Value{}, err
		}
		if width == 1 && a[2].Int()&^1 != 0 {
			return Value{}, sqlstate.New(sqlstate.InvalidParameterValue, "new bit must be 0 or 1")
		}
		b := []byte(a[0].Text())
		b[at] = b[at]&^mask | byte(a[2].Int())<<shift
		return pgtypes.NewBytes(b), nil
	}
}
