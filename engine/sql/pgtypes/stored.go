package pgtypes

// storedAsText reports whether table rows hold a type's text format instead of its binary format.
func storedAsText(typ OID) bool {
	return IsOpaque(typ) || typ == TID || typ == PgSnapshot || typ == TxidSnapshot || typ == pgNodeTree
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
	case storedAsText(typ):
		return NewText(string(b)), nil
	case fixedSize(typ) == 0 && typ != Text && storedAsText(ElemOf(typ)):
		return parseArrayBinary(ElemOf(typ), b, ParseStored)
	}
	return ParseBinary(typ, b)
}
