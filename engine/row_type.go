package engine

// Every table and view has a row type and an array of that type. These types are not stored. Their OIDs are the
// table's OID plus an offset that the OID counter never reaches.
const (
	rowTypes       OID = 0x40000000
	rowArrays      OID = 0x20000000 // offset from the row type of a permanent table to its array type
	temporaryTypes OID = 0xc0000000 // row types of temporary tables; ArrayTypes is the offset to their array types
)

// RowType returns the pg_class.reltype of a user table or view, or InvalidOID if it has none.
func RowType(table OID) OID {
	switch {
	case IsTemporary(table):
		return temporaryTypes + (table - FirstTemporaryOID)
	case table >= rowArrays:
		return InvalidOID
	}

	return rowTypes + table
}

// RowArrayType returns the array type of a table's row type, or InvalidOID if it has none.
func RowArrayType(table OID) OID {
	switch row := RowType(table); {
	case row == InvalidOID:
		return InvalidOID
	case IsTemporary(table):
		return row + ArrayTypes
	default:
		return row + rowArrays
	}
}

// TypedTable returns the table whose row type is typ, or InvalidOID if there is none. array is set if typ is the
// array type of that row type.
func TypedTable(typ OID) (table OID, array bool) {
	switch {
	case typ >= rowTypes && typ < EnumTypes:
		return typ & (rowArrays - 1), typ&rowArrays != 0
	case typ >= temporaryTypes && typ < firstExtensionOID:
		return FirstTemporaryOID + typ&typeNumbers, typ&ArrayTypes != 0
	}

	return InvalidOID, false
}

// droppableElement returns typ, or its element type if typ is an array. The result is InvalidOID for a built-in type.
func droppableElement(typ OID) OID {
	if table, _ := TypedTable(typ); table != InvalidOID {
		return RowType(table)
	}
	if IsDefinedType(typ) || IsExtensionType(typ) {
		return typ &^ ArrayTypes
	}

	return InvalidOID
}
