package pgtypes

import (
	"math"
	"strconv"
	"strings"
)

// User-defined types are stored in a database's catalog, which this package cannot access. Their OIDs encode everything
// that is needed to process their values, so the catalog is needed only for names. engine/type.go has the same numbers.
//
// A value never has a domain as its type. It has the domain's base type instead.
const (
	enumTypes   OID = 0x80000000
	domainTypes OID = 0xa0000000
	arrayTypes  OID = 0x10000000 // Offset from a type's OID to the OID of its array type.
)

// IsEnum reports whether a type is an enum.
func IsEnum(oid OID) bool { return oid&^(arrayTypes-1) == enumTypes }

// IsDomain reports whether a type is a domain, or an array of a user-defined domain.
func IsDomain(oid OID) bool {
	if isDefined(oid) {
		return oid >= domainTypes
	}
	t, ok := TypeByOID(oid)
	return ok && t.Kind == 'd'
}

// isDefined reports whether oid is a user-defined enum or domain, or an array of one.
func isDefined(oid OID) bool { return oid >= enumTypes && oid < domainTypes+2*arrayTypes }

// defined returns the properties of a type for which isDefined is true.
func defined(oid OID) *Type {
	base := oid &^ arrayTypes
	t := &Type{
		OID:        oid,
		Kind:       'e',
		Category:   'E',
		Len:        4,
		ByVal:      true,
		Align:      'i',
		Storage:    'p',
		Delim:      ',',
		BaseTypmod: -1,
		Format:     Mark(base),
	}
	if base >= domainTypes {
		t.Kind = 'd'
		t.Category = 'U'
	}

	if oid != base {
		t.Kind = 'b'
		t.Category = 'A'
		t.Len = -1
		t.ByVal = false
		t.Storage = 'x'
		t.Elem = base
		t.IsArray = true
		t.Format += "[]"
	} else {
		t.Array = oid | arrayTypes
	}

	t.Name = t.Format
	return t
}

// typeMark encloses a type's OID in a text. If the byte does not enclose a number, it is ordinary text.
const typeMark = "\x03"

// Mark returns a placeholder for the name of a user-defined type, for use in messages and stored expressions. Code
// that displays or parses the text calls ReplaceMarks first. The result therefore has the type's current name,
// qualified as the reader's search path requires.
func Mark(oid OID) string { return typeMark + strconv.FormatUint(uint64(oid), 10) + typeMark }

// ReplaceMarks replaces each placeholder in text (see Mark) with the result of name.
func ReplaceMarks(text string, name func(OID) string) string {
	if !strings.Contains(text, typeMark) {
		return text
	}

	var b strings.Builder
	for {
		before, after, found := strings.Cut(text, typeMark)
		b.WriteString(before)
		if !found {
			return b.String()
		}

		number, rest, closed := strings.Cut(after, typeMark)
		if oid, err := strconv.ParseUint(number, 10, 32); closed && err == nil {
			b.WriteString(name(OID(oid)))
			text = rest
		} else {
			b.WriteString(typeMark)
			text = after
		}
	}
}

// NewEnum returns an enum value. label is the OID of its label, and sort is the label's sort order
// (pg_enum.enumsortorder).
func NewEnum(label OID, sort float32, name string) Value {
	place := int32(math.Float32bits(sort))
	if place < 0 {
		place ^= math.MaxInt32 // Make the integers sort in the same order as the floats.
	}
	return newScalar(int64(place)<<32|int64(label), name)
}
