package pgtypes

import "seqd/protocol/sqlstate"

// IsOpaque reports whether seqd stores the values of a type as the text that the client sent, without interpreting
// it. Different texts can denote the same value, so opaque values must never be compared, sorted or hashed.
func IsOpaque(typ OID) bool {
	switch typ {
	case 600, 601, 602, Box, 604, 628, 718, // point, lseg, path, box, polygon, line, circle
		774, 829, // macaddr8, macaddr
		3614, 3615, 4072, // tsvector, tsquery, jsonpath
		3904, 3906, 3908, 3910, 3912, 3926, // ranges
		4451, 4532, 4533, 4534, 4535, 4536, // multiranges
		Money, XML, Hstore:
		return true
	}
	return false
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

// checkBinaryFormat rejects the binary wire format for an opaque type. The exception is xml, whose binary format is
// its text.
func checkBinaryFormat(typ OID) error {
	if IsOpaque(typ) && typ != XML {
		return OpaqueError("the binary format", typ).WithHint("Use the text format, or cast the value to or from text.")
	}
	return nil
}
