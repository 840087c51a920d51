package scalar

import (
	"encoding/binary"
	"hash/crc32"
	"strconv"

	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// These functions of PostgreSQL 17 and 18 convert between integers, digits and bytes.
func init() {
	add(map[string]Func{
		"to_bin32":   inBase(2, 32),
		"to_bin64":   inBase(2, 64),
		"to_oct32":   inBase(8, 32),
		"to_oct64":   inBase(8, 64),
		"int2_bytea": integerToBytes(2),
		"int4_bytea": integerToBytes(4),
		"int8_bytea": integerToBytes(8),
		"bytea_int2": bytesToInteger(2, "smallint"),
		"bytea_int4": bytesToInteger(4, "integer"),
		"bytea_int8": bytesToInteger(8, "bigint"),
	})

	addMetered(map[string]MeteredFunc{
		"crc32_bytea": checksum(crc32.IEEE), "crc32c_bytea": checksum(crc32.Castagnoli),
		"bytea_reverse": func(m *meter.Meter, a []Value) (Value, error) {
			s := a[0].Text()
			return text(fillBytes(m, len(s), func(i int) byte { return s[len(s)-1-i] }))
		},
	})
}

// inBase returns a function that formats an integer of the given width in two's complement.
func inBase(base, bits int) Func {
	return func(a []Value) (Value, error) {
		return text(strconv.FormatUint(uint64(a[0].Int())<<(64-bits)>>(64-bits), base))
	}
}

// integerToBytes returns the cast from an integer of size bytes to bytea. The result is big-endian.
func integerToBytes(size int) Func {
	return func(a []Value) (Value, error) {
		return pgtypes.NewBytes(binary.BigEndian.AppendUint64(nil, uint64(a[0].Int()))[8-size:]), nil
	}
}

// bytesToInteger returns the inverse of integerToBytes. Shorter input is padded with leading zeros.
func bytesToInteger(size int, typ string) Func {
	return func(a []Value) (Value, error) {
		in := a[0].Text()
		if len(in) > size {
			return Value{}, outOfRange(typ)
		}

		var n int64
		for i := range len(in) {
			n = n<<8 | int64(in[i])
		}

		unused := 64 - 8*size
		return pgtypes.NewInt(n << unused >> unused), nil
	}
}

func checksum(polynomial uint32) MeteredFunc {
	return func(m *meter.Meter, a []Value) (Value, error) {
		sum := uint32(0)
		table := crc32.MakeTable(polynomial)
		for chunk := range m.Chunks(a[0].Text()) {
			sum = crc32.Update(sum, table, meter.Bytes(chunk))
		}
		return pgtypes.NewInt(int64(sum)), nil
	}
}

// fillBytes returns a string of n bytes, each of which it gets from the at function.
func fillBytes(m *meter.Meter, n int, at func(i int) byte) string {
	out := meter.Reserve[byte](m, nil, n)[:n]
	for i := range out {
		m.Tick(1)
		out[i] = at(i)
	}
	return meter.String(out)
}
