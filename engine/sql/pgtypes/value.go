package pgtypes

import (
	"math"
	"slices"

	"github.com/cockroachdb/apd/v3"
)

// Value is a datum. It does not record its type, so the holder must know the type. The zero Value is NULL. A Value
// can be copied freely, because the data that it points to is immutable.
//
// The representation depends on the type:
//
//   - Integers, OIDs, bool, date (days since 2000-01-01), time and timestamps (microseconds since 2000-01-01) are
//     in num.
//   - Floats are in num, as their bit pattern.
//   - Strings and bytea are in str.
//   - A reg… value has its OID in num and its display name in str.
//   - An enum value has its label's OID in the lower half of num, the label's sort order in the upper half, and the
//     label in str.
//   - Numeric, interval, timetz, array and record values are in ref. Arrays and records also have their expanded
//     size and their nesting depth in num (see Size).
type Value struct {
	num   int64
	str   string
	ref   any
	valid bool
}

// Array is an array's contents. Dims is empty for the empty array.
type Array struct {
	Elem  OID
	Dims  []Dim
	Elems []Value
}

// Dim is one dimension of an array.
type Dim struct{ Len, Lower int32 }

// RecordValue is a row value. Unlike other values, it records the types of its fields.
type RecordValue struct {
	Types  []OID
	Fields []Value
	Names  []string // Field names; nil means f1, f2 and so on.
	// Untyped marks the fields that were written as literals without a type. They are treated as text, but the
	// binary format reports the type unknown, as in PostgreSQL. It may be nil.
	Untyped []bool
}

// IntervalValue is an interval in PostgreSQL's internal representation.
type IntervalValue struct {
	Micros       int64
	Days, Months int32
}

// TimetzValue is a time of day with its zone, in seconds west of UTC.
type TimetzValue struct {
	Micros int64
	Zone   int32
}

// Null returns the SQL NULL value.
func Null() Value { return Value{} }

// NewInt returns an integer, OID or date/time value.
func NewInt(n int64) Value { return Value{num: n, valid: true} }

// NewBool returns a boolean value.
func NewBool(b bool) Value {
	if b {
		return Value{num: 1, valid: true}
	}
	return Value{valid: true}
}

// NewText returns a value of any string type.
func NewText(s string) Value { return Value{str: s, valid: true} }

// NewBytes returns a bytea value.
func NewBytes(b []byte) Value { return Value{str: string(b), valid: true} }

// NewFloat returns a float4 or float8 value.
func NewFloat(f float64) Value {
	if f != f { // Use C's bit pattern for NaN, which is visible in the binary format.
		return Value{num: 0x7ff8 << 48, valid: true}
	}
	return Value{num: int64(math.Float64bits(f)), valid: true}
}

// NewNumeric returns a numeric value. The caller must not modify d afterward. The exponent of d must be at most 0,
// and determines the display scale (see numeric.go).
func NewNumeric(d *apd.Decimal) Value { return Value{ref: d, valid: true} }

// NewReg returns a value of a reg… type that is displayed as display. If display is empty, the OID is displayed
// instead.
func NewReg(oid OID, display string) Value {
	return Value{num: int64(oid), str: display, valid: true}
}

// WithText returns v with its string set to s. reg… values and enums have a string in addition to their number.
func (v Value) WithText(s string) Value { v.str = s; return v }

// NewArray returns an array value. The caller must not modify the elements afterward.
func NewArray(a *Array) Value { return Value{num: measure(a.Elems), ref: a, valid: true} }

// NewRecord returns a row value. The caller must not modify the fields afterward.
func NewRecord(r *RecordValue) Value { return Value{num: measure(r.Fields), ref: r, valid: true} }

// NewInterval returns an interval value.
func NewInterval(i IntervalValue) Value { return Value{ref: &i, valid: true} }

// NewTimetz returns a value of type time with time zone.
func NewTimetz(t TimetzValue) Value { return Value{ref: &t, valid: true} }

// List returns a one-dimensional array with lower bound 1.
func List(elem OID, elems []Value) Value {
	a := &Array{Elem: elem, Elems: elems}
	if len(elems) > 0 {
		a.Dims = []Dim{{Len: int32(len(elems)), Lower: 1}}
	}
	return NewArray(a)
}

// IsNull reports whether v is NULL.
func (v Value) IsNull() bool { return !v.valid }

// Refers reports whether v points to data other than its string, as an array or a numeric does.
func (v Value) Refers() bool { return v.ref != nil }

// Int returns the integer, OID, date or timestamp.
func (v Value) Int() int64 { return v.num }

// OID returns the value of an oid or reg… type.
func (v Value) OID() OID { return OID(v.num) }

// Bool returns the boolean; NULL is false.
func (v Value) Bool() bool { return v.valid && v.num != 0 }

// Text returns the string, or a reg… value's name.
func (v Value) Text() string { return v.str }

// Float returns the float.
func (v Value) Float() float64 { return math.Float64frombits(uint64(v.num)) }

// Numeric returns the numeric, or nil if v is not a numeric.
func (v Value) Numeric() *apd.Decimal { d, _ := v.ref.(*apd.Decimal); return d }

// Array returns the array, or nil if v is not an array.
func (v Value) Array() *Array { a, _ := v.ref.(*Array); return a }

// Record returns the row value, or nil if v is not a row value.
func (v Value) Record() *RecordValue { r, _ := v.ref.(*RecordValue); return r }

// Interval returns the interval.
func (v Value) Interval() IntervalValue {
	if i, ok := v.ref.(*IntervalValue); ok {
		return *i
	}
	return IntervalValue{}
}

// Timetz returns the time with time zone.
func (v Value) Timetz() TimetzValue {
	if t, ok := v.ref.(*TimetzValue); ok {
		return *t
	}
	return TimetzValue{}
}

// Same reports whether two values of one type have identical representations. Values for which it returns false may
// still be equal in SQL.
func (v Value) Same(w Value) bool {
	if v.valid != w.valid || v.num != w.num || v.str != w.str {
		return false
	}
	if v.ref == w.ref {
		return true
	}
	a, b := v.Array(), w.Array()
	return a != nil && b != nil && a.Elem == b.Elem && slices.Equal(a.Dims, b.Dims) && slices.EqualFunc(a.Elems, b.Elems, Value.Same)
}
