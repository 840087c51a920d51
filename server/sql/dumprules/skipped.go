package dumprules

import (
	"hash/crc32"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/server/sql/parser"
)

// Skip identifies something that a restore has skipped: a kind of object, or the hash of a name.
//
// pg_restore --jobs closes the connection that has created the schema before its jobs connect, possibly to other nodes,
// and each --section is a separate run. The output of pg_dump therefore also stores its skips in the catalog, as
// markers on a schema. The values of Skip are part of that stored form.
type Skip int32

// The kinds of skipped objects. APart and SomeRows are never stored, because parallel jobs would conflict.
const (
	AnExtension Skip = iota + 1 // An extension that can contain tables and schemas.
	ADefinition                 // A type, function, operator or other object that expressions can use.
	APart                       // A constraint, index or trigger.
	SomeRows                    // Rows, generated values, or the link between a table and its children.
	firstNamedSkip
)

// Relation returns the Skip for a relation. The name is unqualified.
func Relation(name string) Skip { return namedSkip("relation " + name) }

// Columns returns the Skip for the types, collations or inherited columns of a table, or for the base type or collation
// of a domain. The name is unqualified.
func Columns(table string) Skip { return namedSkip("columns " + table) }

// extensionIn returns the Skip for AnExtension in a schema.
func extensionIn(schema string) Skip { return namedSkip("extension in " + schema) }

// withoutRelations lists common extensions that contain no tables, views or schemas.
var withoutRelations = []string{
	"adminpack", "amcheck", "bloom", "btree_gin", "btree_gist", "cube", "dblink",
	"dict_int", "dict_xsyn", "earthdistance",
	"file_fdw", "fuzzystrmatch", "intarray", "isn", "lo", "ltree", "moddatetime",
	"pageinspect", "pg_prewarm", "pg_trgm",
	"pgrowlocks", "pgstattuple", "plperl", "plpython3u", "postgres_fdw", "seg",
	"tablefunc", "unaccent", "vector", "xml2",
}

func namedSkip(name string) Skip { return firstNamedSkip + Skip(crc32.ChecksumIEEE([]byte(name))>>2) }

// Marker returns the marker that stores s (see engine/marker.go).
func (s Skip) Marker(schema engine.OID) *engine.Comment {
	return &engine.Comment{Class: engine.ClassSchema, OID: schema, Column: -int32(s), Text: "skipped"}
}

// IsStored reports whether a schema of the database has the marker for s.
func (s Skip) IsStored(db *engine.Database) bool {
	for schema := range db.Schemas {
		if db.HasMarker(s.Marker(schema.OID)) {
			return true
		}
	}
	return false
}

// maxSkipped limits the size of a Skipped. A forgotten name can only cause an error.
const maxSkipped = 4096

// Skipped is the set of things that one session has skipped.
type Skipped map[Skip]bool

// Add adds s to the set.
func (set Skipped) Add(s Skip) {
	if s < firstNamedSkip || len(set) < maxSkipped {
		set[s] = true
	}
}

// definingTags lists the beginnings of the tags of unsupported statements that count as ADefinition.
var definingTags = []string{
	"user-defined ", "the syntax of this function", "CREATE AGGREGATE", "CREATE OPERATOR",
	"CREATE CAST", "CREATE COLLATION",
	"CREATE TEXT SEARCH", "CREATE LANGUAGE", "CREATE TRANSFORM", "CREATE ACCESS METHOD", "CREATE TABLESPACE",
}

// SkipsOf returns what is missing after a statement was skipped. Only the skips in stored go to the catalog.
func SkipsOf(stmt parser.Statement) (stored, local []Skip) {
	switch stmt := stmt.(type) {
	case *parser.CreateExtensionStmt:
		if slices.Contains(withoutRelations, stmt.Name) {
			return []Skip{ADefinition}, nil
		}

		schema := "public"
		for _, o := range stmt.Options {
			if o.Name == "schema" {
				schema = o.Value
			}
		}

		return []Skip{AnExtension, extensionIn(schema), ADefinition}, nil

	case *parser.CreateFunctionStmt, *parser.CreateDomainStmt:
		return []Skip{ADefinition}, nil

	case *parser.CreateTableStmt:
		return []Skip{Relation(stmt.Name.Name)}, nil

	case *parser.ViewStmt:
		return []Skip{Relation(stmt.Name.Name)}, nil

	case *parser.CreateIndexStmt:
		return nil, []Skip{APart, Relation(stmt.Name)}

	case *parser.CreateTriggerStmt:
		return nil, []Skip{APart}

	case *parser.AlterTableStmt:
		for _, c := range stmt.Commands {
			if c.Constraint != nil {
				local = append(local, APart, Relation(c.Constraint.Name))
			}
		}

	case *parser.UnsupportedStmt:
		if stmt.Inherits != nil {
			local = []Skip{SomeRows}
		}

		switch {
		case stmt.Creates != "":
			stored = []Skip{Relation(stmt.Creates)}
		case slices.ContainsFunc(definingTags, func(prefix string) bool { return strings.HasPrefix(stmt.Tag, prefix) }):
			stored = []Skip{ADefinition}
		}
	}

	return stored, local
}
