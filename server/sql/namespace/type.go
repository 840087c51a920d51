package namespace

import (
	"cmp"
	"strconv"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

// Declared is the result of resolving a type name in a statement.
type Declared struct {
	Type   pgtypes.OID
	Typmod int32
	// Domain is set if the name refers to a domain or an array of a domain. Type is then the base type, because
	// seqd's expressions never have a domain type.
	Domain pgtypes.OID
}

// ResolveType resolves a type name to the type of its values and its type modifier.
func ResolveType(s Session, t *parser.TypeName) (pgtypes.OID, int32, error) {
	d, err := Resolve(s, t)
	return d.Type, d.Typmod, err
}

// Resolve resolves the type name of a column or a domain. It rejects the row types of tables.
func Resolve(s Session, t *parser.TypeName) (Declared, error) {
	d, err := ResolveAny(s, t)
	if rejection := RejectRowType(s, d.Type); rejection != nil {
		return Declared{Typmod: -1}, rejection.At(int(t.Pos))
	}
	return d, err
}

// ResolveAny resolves a type name to a type and its modifier (typenameTypeIdAndMod).
func ResolveAny(s Session, t *parser.TypeName) (Declared, error) {
	none := Declared{Typmod: -1}
	typ, err := lookupType(s, t)
	if err != nil {
		return none, err
	}

	d := ResolveOID(s, typ.OID)
	oid := d.Type
	mod, err := typmodOf(t, oid)
	if err != nil {
		return none, err
	}
	if mod < 0 {
		mod = d.Typmod
	}

	if t.ArrayDims > 0 && !typ.IsArray {
		arr := pgtypes.ArrayOf(oid)
		switch {
		case arr == 0 && d.Domain != 0:
			return none, sqlstate.New(sqlstate.FeatureNotSupported,
				"seqd does not support arrays of domains over array types").At(int(t.Pos))
		case arr == 0:
			return none, noType(t)
		case d.Domain != 0:
			d.Domain = pgtypes.ArrayOf(d.Domain)
		}

		oid = arr
	}

	d.Type = oid
	d.Typmod = mod
	return d, nil
}

// ResolveOID returns the base type and the modifier of a domain. It returns any other type unchanged.
func ResolveOID(s Session, typ pgtypes.OID) Declared {
	oid, mod := pgtypes.BaseOf(typ)
	made, ok := s.Database().TypeByOID(engine.OID(oid))
	if !ok || made.Domain == nil {
		return Declared{Type: oid, Typmod: mod}
	}

	d := Declared{Type: pgtypes.OID(made.Domain.Type), Typmod: made.Domain.Typmod, Domain: oid}
	if pgtypes.ElemOf(oid) != 0 {
		d.Type = pgtypes.ArrayOf(d.Type)
	}

	return d
}

// IsDomain reports whether a type name refers to a domain.
func IsDomain(s Session, t *parser.TypeName) bool {
	typ, err := lookupType(s, t)
	if err != nil {
		return false
	}
	base, _ := pgtypes.BaseOf(typ.OID)
	return base != typ.OID || typ.Kind == 'd'
}

func lookupType(s Session, t *parser.TypeName) (*pgtypes.Type, error) {
	if t.PercentType {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "%TYPE is not supported").At(int(t.Pos))
	}
	if b := bindingsOf(s); b != nil {
		return b.lookupType(s, t)
	}

	names := t.Names
	if len(names) == 3 {
		if !NamesDatabase(names[0], s.Database()) {
			return nil, ErrOtherDatabase(strings.Join(names, ".")).At(int(t.Pos))
		}
		names = names[1:]
	}

	if len(names) > 2 {
		return nil, sqlstate.Errorf(sqlstate.SyntaxError, "improper qualified name (too many dotted names): %s",
			strings.Join(names, ".")).At(int(t.Pos))
	}

	schema := "pg_catalog"
	if len(names) == 2 {
		schema = names[0]
		if schema != "pg_catalog" {
			if _, ok := Schema(s, schema); !ok {
				return nil, NoSchema(schema).At(int(t.Pos))
			}
		}
	}

	name := names[len(names)-1]
	if len(names) == 2 {
		if typ, ok := pgtypes.TypeIn(schema, name); ok {
			return typ, nil
		}

		in, _ := Schema(s, schema)
		typ, ok := userTypeIn(s, in, name)
		switch {
		case !ok:
			return nil, noType(t)
		case !s.MayUse(in):
			return nil, DeniedSchema(schema).At(int(t.Pos))
		}

		return typ, nil
	}

	for _, in := range s.SearchPath() {
		if in == engine.PgCatalogNamespace {
			if typ, ok := pgtypes.TypeIn(schema, name); ok {
				return typ, nil
			}
		} else if typ, ok := userTypeIn(s, in, name); ok {
			return typ, nil
		}
	}

	return nil, noType(t)
}

func noType(t *parser.TypeName) error {
	name := strings.Join(t.Names, ".")
	if t.ArrayDims > 0 {
		name += "[]"
	}
	return sqlstate.Errorf(sqlstate.UndefinedObject, `type "%s" does not exist`, name).At(int(t.Pos))
}

// typmodOf returns the modifier of a type such as varchar(3), encoded as the type's typmodin function encodes it
// (typenameTypeMod).
func typmodOf(t *parser.TypeName, oid pgtypes.OID) (int32, error) {
	if len(t.Typmods) == 0 {
		return -1, nil
	}

	mods := make([]int, len(t.Typmods))
	for i, m := range t.Typmods {
		c, ok := m.(*parser.Const)
		if !ok || c.Kind == parser.ConstNull {
			return -1, sqlstate.New(sqlstate.SyntaxError, "type modifiers must be simple constants or identifiers").
				At(int(t.Pos))
		}

		n, err := strconv.ParseInt(c.Text, 10, 32)
		if err != nil {
			_, err := pgtypes.ParseText(pgtypes.Int4, c.Text)
			return -1, sqlstate.CopyAt(err, int(t.Pos))
		}

		mods[i] = int(n)
	}

	mod, err := typmodIn(oid, mods)
	if err != nil {
		return -1, sqlstate.CopyAt(err, int(t.Pos))
	}
	if mod == -2 {
		return -1, sqlstate.Errorf(sqlstate.SyntaxError, `type modifier is not allowed for type "%s"`,
			strings.Join(lastName(t.Names), ".")).At(int(t.Pos))
	}

	return mod, nil
}

func lastName(names []string) []string {
	if len(names) > 1 && names[0] == "pg_catalog" {
		return names[1:]
	}
	return names
}

func invalidModifier(format string, args ...any) error {
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, format, args...)
}

// maxBitLength is the maximum declared length of a bit string type.
const maxBitLength = 83886080

// typmodIn encodes a type modifier. It returns -2 if the type accepts no modifier.
func typmodIn(oid pgtypes.OID, m []int) (int32, error) {
	switch oid {
	case pgtypes.Varchar, pgtypes.BPChar:
		name := "varchar"
		if oid == pgtypes.BPChar {
			name = "char"
		}

		switch {
		case len(m) != 1:
			return -1, invalidModifier("invalid type modifier")
		case m[0] < 1:
			return -1, invalidModifier("length for type %s must be at least 1", name)
		case m[0] > 10485760:
			return -1, invalidModifier("length for type %s cannot exceed %d", name, 10485760)
		}

		return int32(m[0]) + 4, nil

	case pgtypes.Numeric:
		return numericTypmod(m)

	case pgtypes.Time, pgtypes.Timetz, pgtypes.Timestamp, pgtypes.Timestamptz:
		name := strings.ToUpper(strings.Fields(pgtypes.Format(oid))[0])
		tz := ""
		if oid == pgtypes.Timetz || oid == pgtypes.Timestamptz {
			tz = " WITH TIME ZONE"
		}
		if len(m) != 1 {
			return -1, invalidModifier("invalid type modifier")
		}
		if m[0] < 0 {
			return -1, invalidModifier("%s(%d)%s precision must not be negative", name, m[0], tz)
		}

		return int32(min(m[0], 6)), nil

	case pgtypes.Interval:
		// As in INTERVAL_TYPMOD, the upper 16 bits hold the range of fields and the lower 16 bits hold the precision.
		if len(m) > 0 {
			if _, ok := pgtypes.IntervalRange(int32(m[0])); !ok {
				return -1, invalidModifier("invalid INTERVAL type modifier")
			}
		}

		switch {
		case len(m) == 1 && m[0] == pgtypes.IntervalFullRange:
			return -1, nil
		case len(m) == 1:
			return int32(m[0])<<16 | 0xffff, nil
		case len(m) == 2 && m[1] < 0:
			return -1, invalidModifier("INTERVAL(%d) precision must not be negative", m[1])
		case len(m) == 2:
			return int32(m[0])<<16 | int32(min(m[1], 6)), nil
		}

		return -1, invalidModifier("invalid INTERVAL type modifier")

	case pgtypes.Bit, pgtypes.Varbit:
		if len(m) != 1 {
			return -1, invalidModifier("invalid type modifier")
		}

		name := map[pgtypes.OID]string{pgtypes.Bit: "bit", pgtypes.Varbit: "varbit"}[oid]
		if m[0] < 1 {
			return -1, invalidModifier("length for type %s must be at least 1", name)
		}
		if m[0] > maxBitLength {
			return -1, invalidModifier("length for type %s cannot exceed %d", name, maxBitLength)
		}

		return int32(m[0]), nil
	}

	return -2, nil
}

func numericTypmod(m []int) (int32, error) {
	if len(m) < 1 || len(m) > 2 {
		return -1, invalidModifier("invalid NUMERIC type modifier")
	}
	if m[0] < 1 || m[0] > 1000 {
		return -1, invalidModifier("NUMERIC precision %d must be between 1 and %d", m[0], 1000)
	}

	scale := 0
	if len(m) == 2 {
		scale = m[1]
		if scale < -1000 || scale > 1000 {
			return -1, invalidModifier("NUMERIC scale %d must be between %d and %d", scale, -1000, 1000)
		}
	}

	return pgtypes.MakeNumericTypmod(m[0], scale), nil
}

// ParseType returns the OID of the type that text names, as the input function of regtype does.
func ParseType(s Session, text string) (uint32, error) {
	t, err := parser.ParseTypeName(text)
	if err != nil {
		return 0, err
	}

	d, err := ResolveAny(s, &t)
	if err != nil {
		return 0, sqlstate.CopyAt(err, 0)
	}

	// Resolve replaces a domain of information_schema with its base type.
	if named, err := lookupType(s, &t); err == nil && named.Base != 0 {
		if t.ArrayDims > 0 {
			return named.Array, nil
		}
		return named.OID, nil
	}

	return cmp.Or(d.Domain, d.Type), nil
}

// TableTypeName returns the name of a user table's row type, or of the corresponding array type. It returns "" for
// any other type.
func TableTypeName(s Session, oid uint32) string {
	table, array := syscat.TypedTable(engine.OID(oid))
	name := RelationName(s, table)
	if array && name != "" {
		name += "[]"
	}
	return name
}
