package pgtypes

import (
	_ "embed"
	"strconv"
	"strings"
	"sync"
)

// Type describes a built-in type, as pg_type does.
type Type struct {
	OID       OID
	Name      string
	Len       int16 // typlen: -1 varlena, -2 cstring
	Kind      byte  // typtype: b base, c composite, d domain, p pseudo, r range, m multirange
	Category  byte
	Preferred bool
	Elem      OID // Element type of an array, or of a subscriptable type such as name.
	Array     OID // Corresponding array type; 0 if there is none.
	Delim     byte
	ByVal     bool
	Align     byte
	Storage   byte
	Format    string // Name as format_type prints it.
	// IsArray distinguishes a true array type from a type that is merely subscriptable.
	IsArray bool
	Schema  string
	// Base and BaseTypmod are the base type of a domain. Relation is the relation whose row type a composite type
	// is.
	Base       OID
	BaseTypmod int32
	Relation   OID
	Extension  string // Name of the extension that provides the type; "" for a type that initdb creates.
}

// typesTSV holds the rows of pg_type in PostgreSQL 15 after initdb. TestTypesTable checks that they are consistent.
// With -rewrite, it records them again from a server.
//
//go:embed types.tsv
var typesTSV string

type typeTable struct {
	byOID  map[OID]*Type
	byName map[string]*Type
	all    []*Type
}

var typesOnce = sync.OnceValue(func() *typeTable {
	t := &typeTable{byOID: map[OID]*Type{}, byName: map[string]*Type{}}
	for line := range strings.Lines(typesTSV) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		typ := &Type{
			OID:        atoi(f[0]),
			Name:       f[1],
			Len:        int16(int32(atoi(f[2]))),
			Kind:       f[3][0],
			Category:   f[4][0],
			Preferred:  f[5] == "t",
			Elem:       atoi(f[6]),
			Array:      atoi(f[7]),
			Delim:      f[8][0],
			ByVal:      f[9] == "t",
			Align:      f[10][0],
			Storage:    f[11][0],
			IsArray:    f[12] == "t",
			Format:     f[13],
			Schema:     f[14],
			Base:       atoi(f[15]),
			BaseTypmod: int32(atoi(f[16])),
			Relation:   atoi(f[17]),
		}

		t.byOID[typ.OID] = typ
		t.byName[typ.Schema+"."+typ.Name] = typ
		t.all = append(t.all, typ)
	}

	t.addExtensionType(Hstore, "hstore", 'U')
	t.addExtensionType(Citext, "citext", 'S')
	t.addExtensionType(CitextUnicode, "citext", 'S')
	return t
})

// atoi reads a number of the recorded table, -1 and -2 included.
func atoi(s string) uint32 {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		panic("pgtypes: types.tsv: " + err.Error())
	}
	return uint32(n)
}

// TypeByOID returns a built-in type. For a user-defined type, it returns the properties that can be derived from
// the OID.
func TypeByOID(oid OID) (*Type, bool) {
	if isDefined(oid) {
		return defined(oid), true
	}
	if rowArrayOffset(oid) != 0 {
		return tableRow(oid), true
	}

	t, ok := typesOnce().byOID[oid]
	return t, ok
}

// IsPseudo reports whether oid is a pseudo-type, such as record, void or anyelement.
func IsPseudo(oid OID) bool {
	t, ok := TypeByOID(oid)
	return ok && t.Kind == 'p'
}

// TypeByName returns the built-in type with the given internal name, such as int4 or _text.
func TypeByName(name string) (*Type, bool) { return TypeIn("pg_catalog", name) }

// TypeIn returns the built-in type with the given schema and name.
func TypeIn(schema, name string) (*Type, bool) {
	t, ok := typesOnce().byName[schema+"."+name]
	return t, ok
}

// BaseOf returns the base type and type modifier of a built-in domain. Any other type is returned unchanged.
func BaseOf(oid OID) (base OID, typmod int32) {
	if t, ok := TypeByOID(oid); ok && t.Base != 0 {
		return t.Base, t.BaseTypmod
	}
	return oid, -1
}

// Types returns all built-in types in OID order.
func Types() []*Type { return typesOnce().all }

// Format returns the SQL name of a type for use in messages, as format_type(oid, NULL) does.
func Format(oid OID) string {
	if oid == 0 {
		return "-"
	}
	if t, ok := TypeByOID(oid); ok {
		return t.Format
	}

	return "???"
}

// ElemOf returns the element type of an array type, or 0 if oid is not an array type.
func ElemOf(oid OID) OID {
	if isDefined(oid) {
		if oid&arrayTypes == 0 {
			return 0
		}
		return oid &^ arrayTypes
	}

	if t, ok := TypeByOID(oid); ok && t.IsArray {
		return t.Elem
	}

	return 0
}

// ArrayOf returns the array type whose elements have type oid, or 0 if there is none.
func ArrayOf(oid OID) OID {
	if t, ok := TypeByOID(oid); ok {
		return t.Array
	}
	return 0
}

// Size returns a type's typlen, for RowDescription.
func Size(oid OID) int16 {
	if t, ok := TypeByOID(oid); ok {
		return t.Len
	}
	return -1
}

// IsPolymorphic reports whether oid is a polymorphic type, such as anyelement.
func IsPolymorphic(oid OID) bool {
	switch oid {
	case AnyElement, AnyArray, AnyNonArray, AnyEnum, AnyRange, AnyMultirange,
		AnyCompatible, AnyCompatibleArray, AnyCompatibleNonArray, AnyCompatibleRange, AnyCompatibleMultirange:
		return true
	}
	return false
}

// IsReg reports whether oid is one of the reg… types, whose input and output require the catalog.
func IsReg(oid OID) bool {
	switch oid {
	case Regproc, Regprocedure, Regoper, Regoperator, Regclass, Regtype, Regrole, Regnamespace,
		Regconfig, Regdictionary, Regcollation:
		return true
	}
	return false
}

// FormatTypmod returns the SQL name of a type with its modifier, as format_type(oid, typmod) does.
func FormatTypmod(oid OID, typmod int32) string {
	base := oid
	suffix := ""
	if e := ElemOf(oid); e != 0 && oid != Int2Vector && oid != OidVector {
		base = e
		suffix = "[]"
	}

	name := Format(base)
	if typmod < 0 {
		// In SQL, these types default to length 1, so use the alternative names that imply no length.
		switch base {
		case BPChar:
			name = "bpchar"
		case Bit:
			name = `"bit"`
		}
		return name + suffix
	}

	mod := int(typmod)
	switch base {
	case Varchar, BPChar:
		if mod >= 4 {
			name += "(" + strconv.Itoa(mod-4) + ")"
		}
		if base == BPChar && mod < 4 {
			name = "bpchar"
		}

	case Numeric:
		p, s := NumericTypmod(typmod)
		name += "(" + strconv.Itoa(p) + "," + strconv.Itoa(s) + ")"

	case Time, Timestamp:
		name = strings.Replace(name, " without", "("+strconv.Itoa(mod)+") without", 1)

	case Timetz, Timestamptz:
		name = strings.Replace(name, " with", "("+strconv.Itoa(mod)+") with", 1)

	case Interval:
		if fields, _ := IntervalRange(typmod >> 16 & fullRange); fields != "" {
			name += " " + fields
		}
		if precision := typmod & fullPrecision; precision != fullPrecision {
			name += "(" + strconv.Itoa(int(precision)) + ")"
		}

	case Bit, Varbit:
		name += "(" + strconv.Itoa(mod) + ")"
	}

	return name + suffix
}
