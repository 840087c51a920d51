package pgtypes

import (
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// The OID of a table's row type is the table's OID plus an offset. engine/row_type.go has the same numbers.
const (
	rowTypes          OID = 0x40000000
	rowArrays         OID = 0x20000000 // Offset from the row type of a permanent table to its array type.
	temporaryRowTypes OID = 0xc0000000 // The offset to their array types is arrayTypes.
)

// rowArrayOffset returns the offset between a row type and its array type, if oid is either. Otherwise it returns 0.
func rowArrayOffset(oid OID) OID {
	switch {
	case oid < rowTypes:
		return 0
	case oid < enumTypes:
		return rowArrays
	case oid >= temporaryRowTypes && oid < temporaryRowTypes+2*arrayTypes:
		return arrayTypes
	}

	return 0
}

// IsTableRow reports whether oid is the row type of a user's table or view.
func IsTableRow(oid OID) bool {
	offset := rowArrayOffset(oid)
	return offset != 0 && oid&offset == 0
}

// tableRow returns the properties of a table's row type, or of its array type.
func tableRow(oid OID) *Type {
	offset := rowArrayOffset(oid)
	row := oid &^ offset
	t := &Type{
		OID:        oid,
		Kind:       'c',
		Category:   'C',
		Len:        -1,
		Align:      'd',
		Storage:    'x',
		Delim:      ',',
		BaseTypmod: -1,
		Format:     Mark(row),
		Array:      row | offset,
	}
	if oid != row {
		t.Kind = 'b'
		t.Category = 'A'
		t.Elem = row
		t.IsArray = true
		t.Array = 0
		t.Format += "[]"
	}

	t.Name = t.Format
	return t
}

// ParseRow splits the text form of a row with n fields. A field is NULL or the text of its value.
func ParseRow(text string, n int) ([]Value, error) {
	if len(text) > meter.MaxUnmetered {
		return nil, meter.TooLong("record literal", len(text))
	}

	malformed := func(detail string) ([]Value, error) {
		return nil, sqlstate.Errorf(sqlstate.InvalidTextRepresentation, "malformed record literal: \"%s\"", text).
			WithDetail("%s", detail)
	}

	const spaces = " \t\n\r\v\f"
	rest, ok := strings.CutPrefix(strings.TrimLeft(text, spaces), "(")
	if !ok {
		return malformed("Missing left parenthesis.")
	}

	fields := make([]Value, n)
	for i := range fields {
		if i > 0 {
			if rest, ok = strings.CutPrefix(rest, ","); !ok {
				return malformed("Too few columns.")
			}
		}

		fields[i], rest = cutRowField(rest)
		if rest == "" {
			return malformed("Unexpected end of input.")
		}
	}

	if rest, ok = strings.CutPrefix(rest, ")"); !ok {
		return malformed("Too many columns.")
	}
	if strings.Trim(rest, spaces) != "" {
		return malformed("Junk after right parenthesis.")
	}

	return fields, nil
}

// cutRowField reads a field up to the comma or parenthesis that ends it. rest is empty if there is no such end.
func cutRowField(text string) (field Value, rest string) {
	var b []byte
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case !quoted && (c == ',' || c == ')'):
			if i > 0 {
				field = NewBytes(b)
			}
			return field, text[i:]
		case i+1 < len(text) && (c == '\\' || (quoted && c == '"' && text[i+1] == '"')):
			i++
			b = append(b, text[i])
		case c == '"':
			quoted = !quoted
		default:
			b = append(b, c)
		}
	}

	return field, ""
}
