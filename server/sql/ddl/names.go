package ddl

import (
	"strconv"
	"unicode/utf8"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
)

// maxName is NAMEDATALEN - 1.
const maxName = 63

// objectName corresponds to PostgreSQL's makeObjectName. It returns name1_name2_label, and shortens the longer of the
// two names until the result fits in maxName bytes.
func objectName(name1, name2, label string) string {
	overhead := 0
	if name2 != "" {
		overhead++
	}
	if label != "" {
		overhead += len(label) + 1
	}

	n1 := len(name1)
	n2 := len(name2)
	for n1+n2 > maxName-overhead {
		if n1 > n2 {
			n1--
		} else {
			n2--
		}
	}

	name := clip(name1, n1)
	if name2 != "" {
		name += "_" + clip(name2, n2)
	}
	if label != "" {
		name += "_" + label
	}

	return name
}

// clip truncates s to at most n bytes, without splitting a character.
func clip(s string, n int) string {
	for n > 0 && n < len(s) && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// numbered returns the label for an attempt to choose an unused name. Every attempt except the first appends a number.
func numbered(label string, pass int) string {
	if pass == 0 {
		return label
	}
	return label + strconv.Itoa(pass)
}

// rejectSystemSchema rejects creating a relation in a system schema (PostgreSQL's heap_create).
func rejectSystemSchema(schema engine.OID, name string) error {
	system := map[engine.OID]string{
		engine.PgCatalogNamespace: "pg_catalog",
		engine.PgToastNamespace:   "pg_toast",
	}[schema]
	if system == "" {
		return nil
	}
	return sqlstate.Errorf(sqlstate.InsufficientPrivilege, "permission denied to create \"%s.%s\"", system, name).
		WithDetail("System catalog modifications are currently disallowed.")
}

func isOf(r engine.Relation, object parser.ObjectType) bool {
	return namespace.KindName(r.Kind()) == string(object)
}

// notOf returns the error for a relation that is not of the kind that the statement names.
func notOf(r engine.Relation, object parser.ObjectType) *sqlstate.Error {
	_, name := r.Where()
	return sqlstate.Errorf(sqlstate.WrongObjectType, "\"%s\" is not %s", name, withArticle(string(object)))
}
