package namespace

import (
	"errors"
	"regexp"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

// ErrUndeclared is the Cause of an error about a collation or an operator that PostgreSQL has and seqd's catalog lacks.
// Unlike other unsupported features, such a name is not accepted in a constraint or an index.
var ErrUndeclared = errors.New("the object is not in seqd's catalog")

// postgresCollation matches the collations that PostgreSQL provides, or imports from the C library and from ICU.
var postgresCollation = regexp.MustCompile(`^(pg_c_utf8|pg_unicode_fast|unicode|C\.(?i:utf-?8)|` +
	`[a-z]{2,3}_[A-Z]{2}(\.[\w-]+)?(@[a-z]+)?|[a-z]{2,3}(-[A-Za-z0-9]+)*-x-icu)$`)

// NoCollation returns the error for a collation that seqd does not have.
func NoCollation(s Session, names []string) *sqlstate.Error {
	name := names[len(names)-1]
	if len(names) > 2 || (len(names) == 2 && names[0] != "pg_catalog") || !postgresCollation.MatchString(name) {
		return sqlstate.Errorf(sqlstate.UndefinedObject, `collation "%s" for encoding "UTF8" does not exist`,
			strings.Join(names, "."))
	}

	hint := "Omit COLLATE to sort by code point. For Unicode case conversion, create the database with LOCALE 'C.UTF-8'."
	if s.Database().UnicodeCase() {
		hint = `Use COLLATE "default". In this database, it sorts by code point, ` +
			"and converts the case of all Unicode letters."
	}

	err := sqlstate.Errorf(sqlstate.FeatureNotSupported, `seqd does not support the collation "%s"`, name).
		WithHint("%s", hint)
	err.Cause = ErrUndeclared
	return err
}

// ResolveCollation resolves the name in a COLLATE clause on a value of type typ. It returns 0 if the collation is
// the type's default.
func ResolveCollation(names []string, typ pgtypes.OID, s Session) (engine.OID, *sqlstate.Error) {
	if err := checkSchema(s, names); err != nil {
		return 0, sqlstate.From(err)
	}

	own := syscat.TypeCollation(typ)
	name := names[len(names)-1]
	oid, ok := builtin.ObjectByName("pg_collation", name)
	switch {
	case !ok || (len(names) == 2 && names[0] != "pg_catalog") || len(names) > 2:
		return 0, NoCollation(s, names)
	case own == 0:
		return 0, sqlstate.Errorf(sqlstate.DatatypeMismatch, "collations are not supported by type %s",
			pgtypes.Format(typ))
	case engine.OID(oid) == own:
		return 0, nil
	}

	return engine.OID(oid), nil
}

// ResolveOpClass resolves the name of an operator class for an index method and a key type. It returns the name in the
// form that an index stores, and reports whether the class is the type's default.
func ResolveOpClass(
	s Session, names []string, method string, typ pgtypes.OID,
) (stored string, isDefault bool, err *sqlstate.Error) {
	am, _ := builtin.ObjectByName("pg_am", method)
	c, ok := builtin.FindOpClass(am, names[len(names)-1])
	if !ok || (c.Extension != "" && !memberVisible(s, names, c.OID)) {
		return "", false, sqlstate.Errorf(sqlstate.UndefinedObject,
			`operator class "%s" does not exist for access method "%s"`,
			strings.Join(names, "."), method)
	}
	if !c.IsFor(typ) && !builtin.BinaryCoercible(typ, c.Takes) {
		return "", false, sqlstate.Errorf(sqlstate.DatatypeMismatch, `operator class "%s" does not accept data type %s`,
			c.Name, pgtypes.Format(typ))
	}

	stored = parser.QuoteIdent(c.Name)
	if c.Extension != "" {
		stored = pgtypes.Mark(c.OID)
	}

	return stored, builtin.DefaultOpClass(am, typ).OID == c.OID, nil
}

// installedOpClass returns the operator class of an installed extension that has the given OID, or whose family has
// it. It returns nil if there is none.
func installedOpClass(s Session, oid uint32) *builtin.OpClass {
	for x := range s.Database().Extensions {
		for c := range builtin.OpClassesOf(x.Name) {
			if c.OID == oid || c.Family == oid {
				return c
			}
		}
	}

	return nil
}

// OpClassVisible reports whether the search path finds an operator class or family of an extension, and whether the
// database has it.
func OpClassVisible(s Session, oid uint32) (is, exists bool) {
	c := installedOpClass(s, oid)
	return c != nil && memberVisible(s, []string{c.Name}, c.OID), c != nil
}

// DescribeOpClass describes an operator class or family of an installed extension. It returns "" for any other OID.
func DescribeOpClass(s Session, oid uint32) string {
	c := installedOpClass(s, oid)
	kind := "class "
	if c == nil {
		return ""
	}
	if oid == c.Family {
		kind = "family "
	}

	return "operator " + kind + NameTypes(s, pgtypes.Mark(c.OID)) +
		" for access method " + builtin.ObjectName("pg_am", c.Method)
}
