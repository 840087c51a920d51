package pgtypes

import (
	"slices"
	"unicode/utf8"
)

// storedAsText reports whether table rows hold a type's text format instead of its binary format.
func storedAsText(typ OID) bool {
	return IsOpaque(typ) || typ == TID || typ == PgSnapshot || typ == TxidSnapshot || typ == pgNodeTree
}

// HasExtendedValues reports whether IsExtended can be true for a value of the type.
func HasExtendedValues(typ OID) bool {
	if elem := ElemOf(typ); elem != 0 && !storedAsText(typ) && typ != Name {
		typ = elem
	}
	return typ == Char || storedAsText(typ) && typ != XML
}

// IsExtended reports whether release 0.3.0 and earlier releases cannot read v from a table row. They fail on the
// types that are stored as text, except for xml. They read a "char" above 127 as an empty string.
func IsExtended(typ OID, v Value) bool {
	if a := v.Array(); a != nil {
		return HasExtendedValues(a.Elem) && slices.ContainsFunc(a.Elems, func(e Value) bool { return IsExtended(a.Elem, e) })
	}
	return !v.IsNull() && (typ == Char && v.Char() >= utf8.RuneSelf || storedAsText(typ) && typ != XML)
}

// AppendStored appends v in the format in which table rows store it. For most types, this is the binary wire
// format.
func AppendStored(dst []byte, typ OID, v Value) ([]byte, error) {
	if storedAsText(typ) {
		return append(dst, v.str...), nil
	}
	if a := v.Array(); a != nil {
		return appendArrayBinary(dst, a, AppendStored)
	}
	return AppendBinary(dst, typ, v)
}

// ParseStored is the inverse of AppendStored.
func ParseStored(typ OID, b []byte) (Value, error) {
	switch {
	case typ == TID:
		return parseTID(string(b))
	case storedAsText(typ), typ == JSON:
		return NewText(string(b)), nil
	case typ == JSONB && len(b) > 0 && b[0] == 1: // The text after the version byte is already normalized.
		return NewText(string(b[1:])), nil
	case fixedSize(typ) == 0 && typ != Text && storedAsText(ElemOf(typ)):
		return parseArrayBinary(nil, ElemOf(typ), b, ParseStored)
	}
	return ParseBinary(typ, b)
}
