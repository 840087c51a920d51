package query

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/cockroachdb/apd/v3"

	"seqd/engine"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// An index key is the concatenation of its columns, encoded so that bytewise order is the order of the index. No
// encoded column is a prefix of another. Keys exist only in memory, so the encoding can change between releases.

// The first byte of an encoded column.
const (
	tagNullFirst = "\x00"
	tagValue     = "\x01"
	tagNullLast  = "\x02"
	tagFailed    = "\x03" // The key could not be computed (see tableIndex.incomplete).
)

// afterPrefix, appended to some key columns, sorts after all index entries that start with those columns.
const afterPrefix = "\xff\xff\xff\xff\xff"

// keyFamily returns the type that represents a group of types whose values have the same keys, like a B-tree
// operator family in PostgreSQL. It returns 0 if indexes and hashed lists do not support the type.
func keyFamily(t pgtypes.OID) pgtypes.OID {
	switch t {
	case pgtypes.Int2, pgtypes.Int4, pgtypes.Int8:
		return pgtypes.Int8
	case pgtypes.Text, pgtypes.Varchar, pgtypes.Name:
		return pgtypes.Text
	case pgtypes.Float4, pgtypes.Float8:
		return pgtypes.Float8
	case pgtypes.Bool, pgtypes.Oid, pgtypes.Date, pgtypes.Time, pgtypes.Timestamp, pgtypes.Timestamptz, pgtypes.Numeric,
		pgtypes.BPChar, pgtypes.Bytea, pgtypes.UUID, pgtypes.Char, pgtypes.Interval, pgtypes.Inet, pgtypes.JSONB:
		return t
	}

	switch {
	case pgtypes.IsReg(t):
		return pgtypes.Oid
	case pgtypes.IsCitext(t), pgtypes.IsEnum(t):
		return t
	}

	return 0
}

// keepsOrder reports whether the keys of a family sort like its values. Other keys support only equality.
func keepsOrder(family pgtypes.OID) bool {
	switch family {
	case 0, pgtypes.Char, pgtypes.Interval, pgtypes.Inet, pgtypes.JSONB:
		return false
	}
	return !pgtypes.IsEnum(family)
}

// columnEncoder returns the function that encodes v as a column of an index.
func columnEncoder(c *engine.IndexColumn, v value) keyEncoder {
	switch {
	case v.IsNull() && c.NullsFirst:
		return func(_ *meter.Meter, key []byte, _ pgtypes.OID, _ value) []byte { return append(key, tagNullFirst...) }
	case v.IsNull():
		return func(_ *meter.Meter, key []byte, _ pgtypes.OID, _ value) []byte { return append(key, tagNullLast...) }
	case c.Desc:
		return appendDescending
	}

	return appendAscending
}

func appendAscending(m *meter.Meter, key []byte, t pgtypes.OID, v value) []byte {
	return appendKeyValue(m, append(key, tagValue...), t, v)
}

func appendDescending(m *meter.Meter, key []byte, t pgtypes.OID, v value) []byte {
	start := len(key) + len(tagValue)
	key = appendAscending(m, key, t, v)
	for chunk := range slices.Chunk(key[start:], meter.ChunkSize) {
		m.Tick(len(chunk))
		invert(chunk)
	}

	return key
}

func invert(b []byte) {
	for i := range b {
		b[i] = ^b[i]
	}
}

// appendKeyValue encodes a value that is not NULL. Two encodings are equal if and only if the values are equal.
func appendKeyValue(m *meter.Meter, key []byte, t pgtypes.OID, v value) []byte {
	switch family := keyFamily(t); family {
	case pgtypes.Int8, pgtypes.Bool, pgtypes.Oid, pgtypes.Date, pgtypes.Time, pgtypes.Timestamp, pgtypes.Timestamptz:
		return appendIntKey(key, v.Int())
	case pgtypes.Text, pgtypes.Bytea, pgtypes.UUID:
		return appendStringKey(m, key, v.Text())
	case pgtypes.BPChar:
		return appendStringKey(m, key, m.TrimPadding(v.Text()))
	case pgtypes.Citext, pgtypes.CitextUnicode:
		for chunk := range m.Chunks(v.Text()) {
			key = appendEscaped(key, pgtypes.FoldCitext(family, chunk))
		}
		return append(key, endOfString...)
	case pgtypes.Float8:
		return appendFloatKey(key, v.Float())
	case pgtypes.Numeric:
		return appendNumericKey(key, v.Numeric())
	}

	return pgtypes.AppendKeyMetered(m, key, t, v)
}

func appendIntKey(key []byte, n int64) []byte {
	return binary.BigEndian.AppendUint64(key, uint64(n)^1<<63)
}

// endOfString terminates a string in a key.
const endOfString = "\x00\x00"

// appendStringKey appends s with its zero bytes escaped, followed by endOfString.
func appendStringKey(m *meter.Meter, key []byte, s string) []byte {
	for len(s) > meter.ChunkSize {
		m.Tick(meter.ChunkSize)
		key = appendEscaped(key, s[:meter.ChunkSize])
		s = s[meter.ChunkSize:]
	}
	return append(appendEscaped(key, s), endOfString...)
}

func appendEscaped(key []byte, s string) []byte {
	for {
		before, after, found := strings.Cut(s, "\x00")
		key = append(key, before...)
		if !found {
			return key
		}
		key = append(key, 0, 1)
		s = after
	}
}

func appendFloatKey(key []byte, f float64) []byte {
	switch {
	case math.IsNaN(f):
		return appendIntKey(key, math.MaxInt64)
	case f < 0:
		return appendIntKey(key, -int64(math.Float64bits(-f)))
	}

	return appendIntKey(key, int64(math.Float64bits(math.Abs(f)))) // -0 equals 0.
}

// appendNumericKey encodes the sign, the position of the decimal point and the significant digits.
func appendNumericKey(key []byte, d *apd.Decimal) []byte {
	const minusInfinity, negative, zero, positive, infinity, nan = 0, 1, 2, 3, 4, 5
	switch {
	case d.Form == apd.NaN:
		return append(key, nan)
	case d.Form == apd.Infinite && d.Negative:
		return append(key, minusInfinity)
	case d.Form == apd.Infinite:
		return append(key, infinity)
	case d.IsZero():
		return append(key, zero)
	}

	start := len(key)
	digits := d.Coeff.Append(nil, 10)
	key = binary.BigEndian.AppendUint32(append(key, positive), uint32(int32(len(digits))+d.Exponent)^1<<31)
	key = append(append(key, bytes.TrimRight(digits, "0")...), 0)
	if d.Negative {
		invert(key[start:])
		key[start] = negative
	}

	return key
}

// appendLockKey encodes a value for the lock on a unique key. Nodes of different releases must lock the same key for
// the same value, so this encoding must never change.
func appendLockKey(m *meter.Meter, key []byte, t pgtypes.OID, v value) []byte {
	if !v.IsNull() && (isInteger(t) || t == pgtypes.Timestamp || t == pgtypes.Timestamptz) {
		return binary.BigEndian.AppendUint64(append(key, 1), uint64(v.Int())^1<<63)
	}
	return pgtypes.AppendKeyMetered(m, key, t, v)
}
