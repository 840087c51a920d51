package ddl

import (
	"strings"

	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// resolveCitextAgain updates the check constraints and indexes of a table after a citext column has changed its
// type. A stored expression identifies the operators and functions of citext by OID, so it would not find those of
// the new type.
func (m *tableMaker) resolveCitextAgain() error {
	ev := m.s.Evaluator()
	// Like PostgreSQL, seqd looks a name up again only if the extension is in the search path.
	if len(namespace.ExtensionOperators(ev, []string{"="})) == 0 {
		return nil
	}

	resolve := func(text string, key bool) string {
		byName := pgtypes.ReplaceMarks(text, citextMemberName)
		if byName == text {
			return text
		}

		x, err := query.ParseStored(ev, byName)
		if err != nil {
			return text
		}

		resolved, ok := query.CanonicalText(x, ev, m.table, 0, -1)
		switch {
		case !ok: // The validation of the rows reports the error.
			return text
		case key && strings.HasPrefix(text, "("):
			return "(" + resolved + ")"
		}

		return resolved
	}

	for i := range m.table.Constraints {
		c := &m.table.Constraints[i]
		c.Check = resolve(c.Check, false)
	}

	return m.s.rewriteIndexes(m.table, resolve)
}

// citextMemberName returns the unqualified name of an operator or function of citext. For any other OID, it returns
// the placeholder.
func citextMemberName(oid pgtypes.OID) string {
	if m, ok := builtin.ExtensionMemberByOID(oid); ok && m.Extension == "citext" && (m.Operator || m.Args != "") {
		return m.Name
	}
	return pgtypes.Mark(oid)
}
