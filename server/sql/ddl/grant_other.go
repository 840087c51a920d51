package ddl

import (
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// grantOnOther implements GRANT and REVOKE for kinds of objects that seqd cannot create. If the object does not
// exist, it returns PostgreSQL's error. All other cases are unsupported.
func (s *executor) grantOnOther(g *parser.GrantStmt) error {
	for _, name := range g.Objects {
		if err := s.missingOther(g.Object, name); err != nil {
			return err
		}
	}

	if kind, ok := grantKinds[g.Object]; ok {
		if _, err := grantedPrivileges(g); err != nil || kind == 0 {
			return err
		}
	}

	return Unsupported("GRANT ON " + strings.ToUpper(string(g.Object)))
}

// missingOther returns a "does not exist" error for an object, or nil if the object exists.
func (s *executor) missingOther(kind parser.ObjectType, name parser.RangeVar) error {
	missing := func(what string) error {
		return sqlstate.Errorf(sqlstate.UndefinedObject, "%s \"%s\" does not exist", what, name.Name)
	}

	catalogs := map[parser.ObjectType]string{
		parser.ObjectLanguage:   "pg_language",
		parser.ObjectTablespace: "pg_tablespace",
	}
	switch kind {
	case parser.ObjectLanguage, parser.ObjectTablespace:
		if !query.Recorded(catalogs[kind], name.Name) {
			return missing(string(kind))
		}
	case parser.ObjectServer:
		return missing("server")
	case parser.ObjectWrapper:
		return missing("foreign-data wrapper")
	case parser.ObjectLarge:
		return sqlstate.Errorf(sqlstate.UndefinedObject, "large object %s does not exist", name.Name)
	case parser.ObjectOfType, parser.ObjectDomain:
		text := parser.QuoteIdent(name.Name)
		if name.Schema != "" {
			text = parser.QuoteIdent(name.Schema) + "." + text
		}
		_, err := namespace.InputText(s.Evaluator(), pgtypes.Regtype, text)
		return err
	}

	return nil
}
