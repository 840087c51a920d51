package pgtypes

import (
	"math"
	"slices"
	"strings"
	"unsafe"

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
//   - Strings and bytea are in the text, which consists of ptr and length.
//   - A reg… value has its OID in num and its display name in the text.
//   - An enum value has its label's OID in the lower half of num, the label's sort order in the upper half, and the
//     label in the text.
//   - Numeric, interval, timetz, array and record values are at ptr. Arrays and records also have their expanded
//     size and their nesting depth in num (see Size).
//
// Every element of an array and every column of a row is a Value, so its size determines how much data fits into a
// statement's memory. Like slog.Value, it therefore uses one untyped pointer instead of a string and an interface.
// Only this file converts that pointer. To compare two values, use Same or Compare, and never reflect.DeepEqual.
type Value struct {
	_   [0]func() // Forbids ==, which would compare the addresses of strings.
	num int64
	ptr unsafe.Pointer
	tag uint64 // The length of the text in bytes, shifted left by kindBits, plus the kind.
}

// kind is the representation of a Value. It determines the type that Value.ptr points to.
type kind uint8

const (
	kindNull   kind = iota
	kindScalar      // A number, a text, or both.
	kindNumeric
	kindInterval
	kindTimetz
	kindArray
	kindRecord

	kindBits = 8
)

func (v Value) kind() kind { return kind(v.tag) }

// newScalar returns a value that consists of a number and a text.
func newScalar(num int64, text string) Value {
	return Value{
		num: num,
		ptr: unsafe.Pointer(unsafe.StringData(text)),
		tag: uint64(len(text))<<kindBits | uint64(kindScalar),
	}
}

// newReference returns a value that points to data. The kind must be the one for type T.
func newReference[T any](k kind, num int64, data *T) Value {
	return Value{num: num, ptr: unsafe.Pointer(data), tag: uint64(k)}
}

// pointer returns the address of the value's data, or nil if the value is of another kind.
func (v Value) pointer(k kind) unsafe.Pointer {
	if v.kind() != k {
		return nil
	}
	return v.ptr
}

// Clone returns an equal value whose strings share no memory with those of v.
func (v Value) Clone() Value {
	cloneAll := func(values []Value) []Value {
		values = slices.Clone(values)
		for i := range values {
			values[i] = values[i].Clone()
		}
		return values
	}

	switch v.kind() {
	case kindScalar:
		return newScalar(v.num, strings.Clone(v.Text()))
	case kindArray:
		a := *v.Array()
		a.Elems = cloneAll(a.Elems)
		return newReference(kindArray, v.num, &a)
	case kindRecord:
		r := *v.Record()
		r.Fields = cloneAll(r.Fields)
		return newReference(kindRecord, v.num, &r)
	}

	return v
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
	// Domains has, for each field, the domain that has already checked the value, or 0. It may be nil.
	Domains []OID
}

// Domain returns the domain of field i, or 0.
func (r *RecordValue) Domain(i int) OID {
	if i < len(r.Domains) {
		return r.Domains[i]
	}
	return 0
}

// SetDomain records that field i is a value of a domain. Types must be complete. A domain of 0 is ignored.
func (r *RecordValue) SetDomain(i int, domain OID) {
	if domain == 0 {
		return
	}
	if r.Domains == nil {
		r.Domains = make([]OID, len(r.Types))
	}

	r.Domains[i] = domain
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
func NewInt(n int64) Value { return Value{num: n, tag: uint64(kindScalar)} }

// NewBool returns a boolean value.
func NewBool(b bool) Value {
	if b {
		return NewInt(1)
	}
	return NewInt(0)
}

// NewText returns a value of any string type.
func NewText(s string) Value { return newScalar(0, s) }

// NewBytes returns a bytea value.
func NewBytes(b []byte) Value { return newScalar(0, string(b)) }

// NewFloat returns a float4 or float8 value.
func NewFloat(f float64) Value {
	if f != f { // Use C's bit pattern for NaN, which is visible in the binary format.
		return NewInt(0x7ff8 << 48)
	}
	return NewInt(int64(math.Float64bits(f)))
}

// NewNumeric returns a numeric value. The caller must not modify d afterward. The exponent of d must be at most 0,
// and determines the display scale (see numeric.go).
func NewNumeric(d *apd.Decimal) Value { return newReference(kindNumeric, 0, d) }

// NewReg returns a value of a reg… type that is displayed as display. If display is empty, the OID is displayed
// instead.
func NewReg(oid OID, display string) Value {
	return newScalar(int64(oid), display)
}

// WithText returns v with its string set to s. reg… values and enums have a string in addition to their number.
// v must not be NULL, and Refers must be false for it.
func (v Value) WithText(s string) Value { return newScalar(v.num, s) }

// NewArray returns an array value. The caller must not modify the elements afterward.
func NewArray(a *Array) Value { return newReference(kindArray, measure(a.Elems), a) }

// NewRecord returns a row value. The caller must not modify the fields afterward.
func NewRecord(r *RecordValue) Value { return newReference(kindRecord, measure(r.Fields), r) }

// NewInterval returns an interval value.
func NewInterval(i IntervalValue) Value { return newReference(kindInterval, 0, &i) }

// NewTimetz returns a value of type time with time zone.
func NewTimetz(t TimetzValue) Value { return newReference(kindTimetz, 0, &t) }

// List returns a one-dimensional array with lower bound 1.
func List(elem OID, elems []Value) Value {
	a := &Array{Elem: elem, Elems: elems}
	if len(elems) > 0 {
		a.Dims = []Dim{{Len: int32(len(elems)), Lower: 1}}
	}
	return NewArray(a)
}

// IsNull reports whether v is NULL.
func (v Value) IsNull() bool { return v.tag == uint64(kindNull) }

// Refers reports whether v points to data other than its string, as an array or a numeric does.
func (v Value) Refers() bool { return v.kind() > kindScalar }

// Int returns the integer, OID, date or timestamp.
func (v Value) Int() int64 { return v.num }

// OID returns the value of an oid or reg… type.
func (v Value) OID() OID { return OID(v.num) }

// Bool returns the boolean; NULL is false.
func (v Value) Bool() bool { return v.num != 0 }

// Text returns the string, or a reg… value's name.
func (v Value) Text() string { return unsafe.String((*byte)(v.ptr), v.tag>>kindBits) }

// Float returns the float.
func (v Value) Float() float64 { return math.Float64frombits(uint64(v.num)) }

// Numeric returns the numeric, or nil if v is not a numeric.
func (v Value) Numeric() *apd.Decimal { return (*apd.Decimal)(v.pointer(kindNumeric)) }

// Array returns the array, or nil if v is not an array.
func (v Value) Array() *Array { return (*Array)(v.pointer(kindArray)) }

// Record returns the row value, or nil if v is not a row value.
func (v Value) Record() *RecordValue { return (*RecordValue)(v.pointer(kindRecord)) }

// Interval returns the interval.
func (v Value) Interval() IntervalValue {
	if i := (*IntervalValue)(v.pointer(kindInterval)); i != nil {
		return *i
	}
	return IntervalValue{}
}

// Timetz returns the time with time zone.
func (v Value) Timetz() TimetzValue {
	if t := (*TimetzValue)(v.pointer(kindTimetz)); t != nil {
		return *t
	}
	return TimetzValue{}
}

// Same reports whether two values of one type have identical representations. Values for which it returns false may
// still be equal in SQL.
func (v Value) Same(w Value) bool {
	if v.tag != w.tag || v.num != w.num || v.Text() != w.Text() {
		return false
	}
	if !v.Refers() || v.ptr == w.ptr {
		return true
	}

	a, b := v.Array(), w.Array()
	return a != nil && b != nil && a.Elem == b.Elem && slices.Equal(a.Dims, b.Dims) &&
		slices.EqualFunc(a.Elems, b.Elems, Value.Same)
}
