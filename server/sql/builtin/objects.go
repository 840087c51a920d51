package builtin

import (
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// Row returns the named catalog and its first row whose column equals oid. The row is nil if there is no match.
func Row(catalog, column string, oid uint32) (*Relation, []pgtypes.Value) {
	r, _ := FindRelation("", catalog)
	at := r.ColumnAt(column)
	for _, row := range r.Rows() {
		if row[at].OID() == oid {
			return r, row
		}
	}

	return r, nil
}

// ObjectName returns the name of an object, quoted if necessary, or "" if the catalog has no such object. The
// catalog's first two columns must be the OID and the name.
func ObjectName(catalog string, oid uint32) string {
	r, ok := FindRelation("", catalog)
	if !ok {
		return ""
	}

	for _, row := range r.Rows() {
		if row[0].OID() == oid {
			return parser.QuoteIdent(row[1].Text())
		}
	}

	return ""
}

// ObjectByName returns the OID of the named object. The catalog's first two columns must be the OID and the name.
func ObjectByName(catalog, name string) (oid uint32, ok bool) {
	r, ok := FindRelation("", catalog)
	if !ok {
		return 0, false
	}

	for _, row := range r.Rows() {
		if row[1].Text() == name {
			return row[0].OID(), true
		}
	}

	return 0, false
}
