package pgtypes

import (
	"regexp"
	"strings"
	"sync"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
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
func parseOpaque(typ OID, s string) (Value, error) {
	if typ == Hstore {
		return parseHstore(s)
	}
	t, _ := TypeByOID(typ)
	matches := func(family string) bool { return opaqueShapes()[family].MatchString(strings.Trim(s, spaces)) }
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
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support %s for type %s", operation, Format(typ)).
		WithHint("seqd stores values of this type as text and does not interpret them. Cast the value to text.")
}

func errBinaryFormat(typ OID) error {
	return OpaqueError("the binary format", typ).WithHint("Use the text format, or cast the value to or from text.")
}

// appendOpaqueBinary converts the text of an opaque value to the binary format, which only some types support.
func appendOpaqueBinary(enc *charset.Encoding, dst []byte, typ OID, s string) ([]byte, error) {
	switch typ {
	case XML:
		return appendEncoded(enc, dst, xmlOutput(s))
	case Hstore:
		return appendHstoreBinary(enc, dst, s)
	case macaddr, macaddr8:
		return appendMacaddrBinary(dst, typ, s)
	}
	return nil, errBinaryFormat(typ)
}
