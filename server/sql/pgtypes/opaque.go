package pgtypes

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// IsOpaque reports whether seqd stores the values of a type as text and cannot compute with them.
// Input is normalized, but equal values can still have different texts, and stored text can be invalid (see
// Style.Verbatim). Opaque values must therefore never be compared, sorted or hashed.
func IsOpaque(typ OID) bool {
	switch typ {
	case point, lseg, path, Box, polygon, line, circle, tsvector, tsquery, jsonpath,
		3904, 3906, 3908, 3910, 3912, 3926, // ranges
		4451, 4532, 4533, 4534, 4535, 4536, // multiranges
		macaddr, macaddr8, Money, XML, Hstore:
		return true
	}

	return false
}

// parseOpaque returns the text that PostgreSQL would output for a value of an opaque type other than a range. It fails
// with PostgreSQL's error, or with ErrUnsupportedInput if it cannot tell what PostgreSQL would do.
func (st *Style) parseOpaque(m *meter.Meter, typ OID, s string) (v Value, err error) {
	switch {
	case typ == Hstore:
		return parseHstore(m, s)
	case st.Verbatim:
	case typ == XML:
		err = checkXML(m, s)
	case typ == tsvector:
		s, err = normalizeTSVector(m, s)
	case isGeometric(typ):
		s, err = formatGeometry(m, Default, typ, s)
	case len(s) > meter.MaxUnmetered:
		err = meter.TooLong("input for type "+Format(typ), len(s))
	case typ == tsquery:
		s, err = normalizeTSQuery(m, s)
	case typ == jsonpath:
		s, err = normalizeJSONPath(m, s)
	case typ == Money:
		s, err = normalizeMoney(s)
	default:
		s, err = normalizeMacaddr(typ, s)
	}

	if IsRejectedInput(err) && !errors.Is(err, ErrOpaqueInput) {
		rejected := *sqlstate.From(err)
		rejected.Cause = ErrOpaqueInput
		err = &rejected
	}
	if err != nil {
		return Null(), err
	}

	return NewText(s), nil
}

// HasOtherSpellings reports whether parsing the text of a stored value, or of an array of them, can change the value,
// because Style.Verbatim has kept it from being normalized.
func HasOtherSpellings(typ OID) bool {
	switch typ = OpaqueIn(typ); typ {
	case tsvector, tsquery, jsonpath, macaddr, macaddr8, Money:
		return true
	}
	return isGeometric(typ)
}

// ErrOpaqueInput is the cause of the error for a text that only Style.Verbatim accepts.
var ErrOpaqueInput = errors.New("rejected input")

// maxNesting is the deepest nesting in a tsquery, a jsonpath or an xml value that seqd accepts.
const maxNesting = 256

// ErrUnsupportedInput is the cause of the error for a text that may be a valid value of an opaque type.
var ErrUnsupportedInput = fmt.Errorf("unsupported: %w", ErrOpaqueInput)

func unsupportedInput(typ OID, s, hint string) error {
	err := sqlstate.Errorf(sqlstate.FeatureNotSupported, `invalid or unsupported input for type %s: "%s"`,
		Format(typ), meter.Excerpt(s)).WithHint("%s", hint)
	err.Cause = ErrUnsupportedInput
	return err
}

// IsRejectedInput reports whether an error of ParseText is about the text, and not about a cancellation or a lack of
// memory.
func IsRejectedInput(err error) bool {
	if err == nil {
		return false
	}

	code := sqlstate.CodeOf(err)
	return strings.HasPrefix(string(code), "22") || code == sqlstate.SyntaxError ||
		code == sqlstate.ProgramLimitExceeded || code == sqlstate.FeatureNotSupported
}

// ordered returns those of the flags that occur in written, once each and in the order of flags.
func ordered(flags, written string) string {
	return strings.Map(func(flag rune) rune {
		if strings.ContainsRune(written, flag) {
			return flag
		}
		return -1
	}, flags)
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
		return appendEncoded(m, enc, dst, xmlOutput(s, enc))
	case Hstore:
		return appendHstoreBinary(m, enc, dst, s)
	case macaddr, macaddr8:
		b, err := macaddrBytes(typ, s)
		return append(dst, b...), err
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
