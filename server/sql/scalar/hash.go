package scalar

import (
	"encoding/binary"
	"math"
	"math/bits"
	"strings"

	"github.com/cockroachdb/apd/v3"

	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// hashes holds PostgreSQL's hash functions, keyed by the name of the variant that takes a seed. The variant without a
// seed returns the lower half of the hash for seed 0.
//
// Clients use these hashes to derive advisory lock keys and to choose partitions, so the results must match PostgreSQL
// on a little-endian machine.
var hashes = map[string]func(v Value, seed uint64) uint64{
	"hashcharextended":        hashChar,
	"hashint2extended":        hashInt4,
	"hashint4extended":        hashInt4,
	"hashint8extended":        hashInt8,
	"hashoidextended":         hashInt4,
	"hashfloat4extended":      hashFloat,
	"hashfloat8extended":      hashFloat,
	"hash_numeric_extended":   hashNumeric,
	"time_hash_extended":      hashInt8,
	"timetz_hash_extended":    hashTimetz,
	"timestamp_hash_extended": hashInt8,
	"interval_hash_extended":  hashInterval,
	"pg_lsn_hash_extended":    hashInt8,
	"hashinetextended": func(v Value, seed uint64) uint64 {
		i := v.Inet()
		return hashBytes(nil, string(append([]byte{i.Family(), byte(i.Bits)}, i.Addr...)), seed)
	},
}

func init() {
	list := map[string]Func{}
	for name, hash := range hashes {
		list[name] = func(a []Value) (Value, error) {
			return pgtypes.NewInt(int64(hash(a[0], uint64(a[1].Int())))), nil
		}
		plain := strings.TrimSuffix(strings.TrimSuffix(name, "extended"), "_")
		list[plain] = func(a []Value) (Value, error) { return pgtypes.NewInt(int64(int32(hash(a[0], 0)))), nil }
	}

	add(list)

	for _, name := range []string{"hashname", "hashtext", "hashbpchar", "uuid_hash_"} {
		hash := func(m *meter.Meter, s string, seed uint64) uint64 {
			if name == "hashbpchar" { // The padding is ignored in comparisons.
				s = m.TrimPadding(s)
			}
			return hashBytes(m, s, seed)
		}

		addMetered(map[string]MeteredFunc{
			name + "extended": func(m *meter.Meter, a []Value) (Value, error) {
				return pgtypes.NewInt(int64(hash(m, a[0].Text(), uint64(a[1].Int())))), nil
			},
			strings.TrimSuffix(name, "_"): func(m *meter.Meter, a []Value) (Value, error) {
				return pgtypes.NewInt(int64(int32(hash(m, a[0].Text(), 0)))), nil
			},
		})
	}
}

// hashChar treats the byte as a C signed char. The empty value is a zero byte.
func hashChar(v Value, seed uint64) uint64 {
	c := byte(0)
	if s := v.Text(); s != "" {
		c = s[0]
	}
	return hashWord(uint32(int8(c)), seed)
}

func hashInt4(v Value, seed uint64) uint64 { return hashWord(uint32(v.Int()), seed) }

// hashInt8 hashes an int8. A value that fits in int4 has the same hash as that int4.
func hashInt8(v Value, seed uint64) uint64 {
	low, high := uint32(v.Int()), uint32(v.Int()>>32)
	if v.Int() < 0 {
		high = ^high
	}
	return hashWord(low^high, seed)
}

// hashFloat hashes a float. 0 and -0 have the same hash.
func hashFloat(v Value, seed uint64) uint64 {
	if v.Float() == 0 {
		return seed
	}
	return hashBytes(nil, string(binary.LittleEndian.AppendUint64(nil, math.Float64bits(v.Float()))), seed)
}

func hashTimetz(v Value, seed uint64) uint64 {
	t := v.Timetz()
	return hashInt8(pgtypes.NewInt(t.Micros), seed) ^ hashWord(uint32(t.Zone), seed)
}

// hashInterval treats a month as 30 days, as comparisons do.
func hashInterval(v Value, seed uint64) uint64 {
	i := v.Interval()
	days := int64(i.Months)*30 + int64(i.Days)
	return hashInt8(pgtypes.NewInt(i.Micros+days*24*3600*1e6), seed)
}

// hashNumeric hashes the base-10000 digits that PostgreSQL stores, without leading or trailing zeros, and their weight.
// It ignores the sign and the scale.
func hashNumeric(v Value, seed uint64) uint64 {
	d := v.Numeric()
	if d.Form != apd.Finite {
		return seed
	}
	if d.IsZero() {
		return seed - 1
	}

	digits, weight := pgtypes.NumericDigits(d)
	var b []byte
	for _, digit := range digits {
		b = binary.LittleEndian.AppendUint16(b, digit)
	}

	return hashBytes(nil, string(b), seed) ^ uint64(weight)
}

// hashState is the state of Bob Jenkins' hash function lookup3.
type hashState struct{ a, b, c uint32 }

// newHash returns the initial state for an input of size bytes.
func newHash(size int, seed uint64) *hashState {
	start := 0x9e3779b9 + uint32(size) + 3923095
	h := &hashState{start, start, start}
	if seed != 0 {
		h.a += uint32(seed >> 32)
		h.b += uint32(seed)
		h.mix()
	}

	return h
}

func hashWord(k uint32, seed uint64) uint64 {
	h := newHash(4, seed)
	h.a += k
	return h.sum()
}

// hashBytes consumes 12 bytes per round. The last round leaves the lowest byte of c unused.
func hashBytes(m *meter.Meter, s string, seed uint64) uint64 {
	h := newHash(len(s), seed)
	for ; len(s) >= 12; s = s[12:] {
		m.Tick(12)
		h.add([]byte(s[:12]))
		h.mix()
	}

	var last [12]byte
	copy(last[:8], s)
	if len(s) > 8 {
		copy(last[9:], s[8:])
	}

	h.add(last[:])
	return h.sum()
}

func (h *hashState) add(b []byte) {
	h.a += binary.LittleEndian.Uint32(b)
	h.b += binary.LittleEndian.Uint32(b[4:])
	h.c += binary.LittleEndian.Uint32(b[8:])
}

func (h *hashState) mix() {
	a, b, c := h.a, h.b, h.c
	a = (a - c) ^ bits.RotateLeft32(c, 4)
	c += b
	b = (b - a) ^ bits.RotateLeft32(a, 6)
	a += c
	c = (c - b) ^ bits.RotateLeft32(b, 8)
	b += a
	a = (a - c) ^ bits.RotateLeft32(c, 16)
	c += b
	b = (b - a) ^ bits.RotateLeft32(a, 19)
	a += c
	c = (c - b) ^ bits.RotateLeft32(b, 4)
	b += a
	h.a = a
	h.b = b
	h.c = c
}

// sum finalizes the hash. The lower half of the result is the 32-bit hash.
func (h *hashState) sum() uint64 {
	a, b, c := h.a, h.b, h.c
	c = (c ^ b) - bits.RotateLeft32(b, 14)
	a = (a ^ c) - bits.RotateLeft32(c, 11)
	b = (b ^ a) - bits.RotateLeft32(a, 25)
	c = (c ^ b) - bits.RotateLeft32(b, 16)
	a = (a ^ c) - bits.RotateLeft32(c, 4)
	b = (b ^ a) - bits.RotateLeft32(a, 14)
	c = (c ^ b) - bits.RotateLeft32(b, 24)

	return uint64(b)<<32 | uint64(c)
}
