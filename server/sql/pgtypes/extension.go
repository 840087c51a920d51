package pgtypes

import "strings"

// OIDs of the types that extensions provide. They are stored in tables and must not change. As for user-defined
// types, the OID of the array type has the bit arrayTypes set. engine/extension.go has the same numbers.
//
// The database's LC_CTYPE determines which letters citext treats as equal. Compare and AppendKey have no access to
// the database, so citext has one OID for each behavior. Each database uses only one of the two.
const (
	Hstore        OID = 0x2ffffff0
	Citext        OID = 0x2ffffff1 // ignores the case of ASCII letters
	CitextUnicode OID = 0x2ffffff2 // ignores the case of all letters
)

// IsCitext reports whether typ is one of the two OIDs of citext.
func IsCitext(typ OID) bool { return typ == Citext || typ == CitextUnicode }

// FoldCitext returns the lowercase string by which a citext value is compared.
func FoldCitext(typ OID, s string) string {
	if typ == CitextUnicode {
		return strings.ToLower(s)
	}

	b := []byte(s)
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			b[i] += 'a' - 'A'
		}
	}

	return string(b)
}

// addExtensionType adds a type and its array type to the table. Their schema depends on the database, so they can
// be found only by OID, and their Format is a placeholder (see Mark).
func (t *typeTable) addExtensionType(oid OID, name string, category byte) {
	base := Type{
		OID:        oid,
		Name:       name,
		Extension:  name,
		Len:        -1,
		Kind:       'b',
		Category:   category,
		Array:      oid | arrayTypes,
		Delim:      ',',
		Align:      'i',
		Storage:    'x',
		Format:     Mark(oid),
		BaseTypmod: -1,
	}
	array := base
	array.OID = base.Array
	array.Name = "_" + name
	array.Format = base.Format + "[]"
	array.Category = 'A'
	array.Elem = oid
	array.Array = 0
	array.IsArray = true
	t.byOID[base.OID] = &base
	t.byOID[array.OID] = &array
}
