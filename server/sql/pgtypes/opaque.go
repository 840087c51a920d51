package pgtypes

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// IsOpaque reports whether seqd stores the values of a type as text and cannot compute with them.
// Different texts can denote the same value, so opaque values must never be compared, sorted or hashed.
func IsOpaque(typ OID) bool {
	switch typ {
	case 600, 601, 602, Box, 604, 628, 718, // point, lseg, path, box, polygon, line, circle
		3614, 3615, 4072, // tsvector, tsquery, jsonpath
		3904, 3906, 3908, 3910, 3912, 3926, // ranges
		4451, 4532, 4533, 4534, 4535, 4536, // multiranges
		macaddr, macaddr8, Money, XML, Hstore:
		return true
	}

	return false
}

// opaqueShapes holds a pattern for each family of opaque types. Every valid value matches its pattern, but some
// invalid values match too.
var opaqueShapes = sync.OnceValue(func() map[string]*regexp.Regexp {
	const number = `[-+]?(\.?\d[\w.+-]*|nan|inf|infinity)`
	shape := func(pattern string) *regexp.Regexp { return regexp.MustCompile(`(?is)^(` + pattern + `)$`) }
	return map[string]*regexp.Regexp{
		"geometry": shape(`[(\[{<\s]*` + number + `([()\[\]{}<>\s,]+` + number + `)+[)\]}>\s,]*`),
		"macaddr":  shape(`[\da-fx:.+\s-]{11,}`),
	}
})

// parseOpaque returns the text unchanged, unless it clearly cannot be a value of the type. Only an hstore is
// parsed completely and normalized.
func parseOpaque(m *meter.Meter, typ OID, s string) (Value, error) {
	if typ == Hstore {
		return parseHstore(m, s)
	}

	t, _ := TypeByOID(typ)
	matches := func(family string) bool {
		return opaqueShapes()[family].MatchReader(m.Reader(trimSpaces(m, s), meter.Step))
	}
	switch {
	case t.Category == 'G' && !matches("geometry"), strings.HasPrefix(t.Name, "macaddr") && !matches("macaddr"):
		return Null(), invalidSyntax(t.Name, s)
	}

	return NewText(s), nil
}

// OpaqueIn returns typ if it is opaque, or its element type if that is opaque. Otherwise it returns 0.
func OpaqueIn(typ OID) OID {
	if IsOpaque(typ) {
		return typ
	}
	if elem := ElemOf(typ); IsOpaque(elem) {
		return elem
	}

	return 0
}

// OpaqueError returns the error for an operation, such as "sorting", that needs to interpret an opaque value.
func OpaqueError(operation string, typ OID) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support %s for type %s",
		operation, Format(typ)).
		WithHint("seqd stores values of this type as text and does not interpret them. Cast the value to text.")
}

func errBinaryFormat(typ OID) error {
	return OpaqueError("the binary format", typ).WithHint("Use the text format, or cast the value to or from text.")
}

// appendOpaqueBinary converts the text of an opaque value to the binary format, which only some types support.
func appendOpaqueBinary(m *meter.Meter, enc *charset.Encoding, dst []byte, typ OID, s string) ([]byte, error) {
	switch typ {
	case XML:
		return appendEncoded(m, enc, dst, xmlOutput(s))
	case Hstore:
		return appendHstoreBinary(m, enc, dst, s)
	case macaddr, macaddr8:
		return appendMacaddrBinary(dst, typ, s)
	}

	return nil, errBinaryFormat(typ)
}

// incomparable reports whether the values of a type must not be compared by their text. PostgreSQL defines no
// comparison for xml, so comparing its text cannot give a different result. Earlier releases compared it in arrays
// and row values.
func incomparable(typ OID) bool { return IsOpaque(typ) && typ != XML }

// IncomparableIn returns the type of the opaque value that prevents v from being compared, or 0 if there is none. v
// must not be a row value.
func IncomparableIn(typ OID, v Value) OID {
	if a := v.Array(); a != nil {
		if incomparable(a.Elem) && slices.ContainsFunc(a.Elems, func(e Value) bool { return !e.IsNull() }) {
			return a.Elem
		}
	} else if !v.IsNull() && incomparable(typ) {
		return typ
	}

	return 0
}

func mustBeComparable(typ OID) {
	if incomparable(typ) {
		ThrowOpaque("comparison", typ)
	}
}

// ThrowOpaque panics with an OpaqueError. It is for functions that cannot return an error, such as the comparison
// function of a sort. CatchOpaque converts the panic back to an error.
//
// The check cannot be made when a statement is analyzed. The type of a row value does not identify its fields, and
// the views of earlier releases can sort and group by opaque columns that contain only NULL.
func ThrowOpaque(operation string, typ OID) { meter.Throw(OpaqueError(operation, typ)) }

// CatchOpaque is meter.Catch. It recovers from ThrowOpaque, and from a Meter that ends the statement.
func CatchOpaque(err *error) {
	if p := recover(); p != nil {
		*err = meter.Thrown(p)
	}
}
