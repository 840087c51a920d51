package ddl

import (
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
)

// The schema of seqd's own functions is in no catalog, so neither it nor its contents can store privileges. Users can
// create a schema of the same name, and GRANT and REVOKE then apply to that schema and its objects.

const ownPrivilegesHint = "Each function checks the privileges on its sequence or the owner of its lease. " +
	"Grant or revoke privileges on the sequences instead."

func errGrantOnOwn() error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported,
		"seqd does not support GRANT and REVOKE on the built-in schema \"%s\" or its contents", builtin.OwnSchema).
		WithHint(ownPrivilegesHint)
}

// checkGrantOnOwn rejects a GRANT or REVOKE that names the built-in schema or one of its functions or views. If a
// user's schema has the same name, a REVOKE that seems to restrict the built-in functions causes a warning.
func (s *executor) checkGrantOnOwn(g *parser.GrantStmt) error {
	_, shadowed := s.FindSchema(builtin.OwnSchema)
	for _, f := range g.Functions {
		if n := len(f.Names); n > 1 && !shadowed && builtin.IsOwnFunction(f.Names[n-2], f.Names[n-1]) {
			return errGrantOnOwn()
		}
	}

	if g.Object == parser.ObjectSchema || g.Target == parser.GrantAllInSchema {
		switch {
		case !slices.ContainsFunc(g.Objects, func(name parser.RangeVar) bool { return name.Name == builtin.OwnSchema }):
		case !shadowed:
			return errGrantOnOwn()
		case g.Revoke &&
			(g.Object == parser.ObjectSchema || g.Object == parser.ObjectFunction || g.Object == parser.ObjectRoutine):
			s.Notice(sqlstate.Warningf(sqlstate.FeatureNotSupported,
				"REVOKE has no effect on the built-in functions of schema \"%s\"", builtin.OwnSchema).
				WithHint(ownPrivilegesHint))
		}

		return nil
	}

	for _, name := range g.Objects {
		if g.Object == parser.ObjectTable && builtin.IsOwnTable(name.Schema, name.Name) {
			if _, defined := s.LookUpRelation(name); !defined {
				return errGrantOnOwn()
			}
		}
	}

	return nil
}
