package ddl

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
)

// defaultLetters maps each kind of object to its letter in pg_default_acl.
var defaultLetters = map[acl.Kind]byte{
	acl.Relation: 'r', acl.Sequence: 'S', acl.Function: 'f', acl.Type: 'T', acl.Schema: 'n',
}

// alterDefaultPrivileges executes ALTER DEFAULT PRIVILEGES.
func (s *executor) alterDefaultPrivileges(a *parser.AlterDefaultPrivilegesStmt) (string, error) {
	const tag = "ALTER DEFAULT PRIVILEGES"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	var roles []parser.RoleSpec
	var schemas []string
	for _, o := range a.Options {
		if (o.Schemas != nil && schemas != nil) || (o.Roles != nil && roles != nil) {
			return "", sqlstate.New(sqlstate.SyntaxError, "conflicting or redundant options").At(int(o.Pos))
		}
		if o.Schemas != nil {
			schemas = o.Schemas
		} else {
			roles = o.Roles
		}
	}

	grantees, err := s.grantees(a.Action.Grantees)
	if err != nil {
		return "", err
	}

	for _, p := range a.Action.Privileges {
		if p.Columns != nil {
			return "", sqlstate.New(sqlstate.InvalidGrantOperation, "default privileges cannot be set for columns")
		}
	}

	want, err := grantedPrivileges(a.Action)
	if err != nil {
		return "", err
	}

	privileges := want.on(grantKinds[a.Action.Object])
	if roles == nil {
		return tag, s.defaultsOf(s.CurrentRole(), schemas, a.Action, privileges, grantees)
	}

	for _, spec := range roles {
		role, err := s.role(spec)
		if err == nil && !s.Authority().Inherits(s.CurrentRole().OID, role.OID) {
			err = s.mustBeMember(role)
		}
		if err == nil {
			err = s.defaultsOf(role, schemas, a.Action, privileges, grantees)
		}
		if err != nil {
			return "", err
		}
	}

	return tag, nil
}

// defaultsOf changes the default privileges on objects that a role creates in the given schemas. If the list of schemas
// is empty, the change applies to the whole database.
func (s *executor) defaultsOf(
	role *engine.Role, schemas []string, g *parser.GrantStmt, want acl.Privileges, grantees []engine.OID,
) error {
	if schemas == nil {
		return s.defaultsIn(role.OID, engine.InvalidOID, g, want, grantees)
	}

	for _, name := range schemas {
		schema, err := s.schemaToChange(name)
		if name == builtin.OwnSchema && sqlstate.CodeOf(err) == sqlstate.InvalidSchemaName {
			return errGrantOnOwn()
		}
		if err != nil {
			return err
		}
		if err := s.defaultsIn(role.OID, schema.OID, g, want, grantees); err != nil {
			return err
		}
	}

	return nil
}

// defaultsIn corresponds to PostgreSQL's SetDefaultACL. An entry without a schema replaces the built-in default. An
// entry with one adds to it. An entry that would change nothing is dropped.
func (s *executor) defaultsIn(
	role, schema engine.OID, g *parser.GrantStmt, want acl.Privileges, grantees []engine.OID,
) error {
	kind := grantKinds[g.Object]
	if kind == acl.Schema && schema != engine.InvalidOID {
		return sqlstate.New(sqlstate.InvalidGrantOperation,
			"cannot use IN SCHEMA clause when using GRANT/REVOKE ON SCHEMAS")
	}

	start := acl.ACL{}
	if schema == engine.InvalidOID {
		start = acl.Default(kind, role)
	}

	entry := engine.DefaultACL{Role: role, Schema: schema, Kind: defaultLetters[kind], ACL: start}
	old, exists := s.Database().DefaultACL(role, schema, entry.Kind)
	if exists {
		entry = *old
	}

	for _, grantee := range grantees {
		if g.GrantOption && !g.Revoke && grantee == acl.Public {
			return sqlstate.New(sqlstate.InvalidGrantOperation, "grant options can only be granted to roles")
		}

		var err error
		entry.ACL, err = entry.ACL.Apply(s.Authority(), role, acl.Change{
			Grantee:    grantee,
			Grantor:    role,
			Privileges: want,
			Revoke:     g.Revoke,
			Option:     g.GrantOption,
			Cascade:    bool(g.Behavior),
		})
		if err != nil {
			return err
		}
	}

	entry.ACL = entry.ACL.Sorted()
	switch isDefault := entry.ACL.Equal(start.Sorted()); {
	case isDefault && exists:
		return s.Changes().Drop(old)
	case isDefault:
		return nil
	case !exists:
		var err error
		if entry.OID, err = s.NewOID(engine.Permanent); err != nil {
			return err
		}
	}

	return s.Changes().Put(&entry)
}

// newACL returns the privileges on a new object (PostgreSQL's get_user_default_acl). They are nil,
// which means the built-in default, unless ALTER DEFAULT PRIVILEGES has changed something.
func (s *executor) newACL(owner, schema engine.OID, kind acl.Kind) (acl.ACL, error) {
	global, everywhere := s.Database().DefaultACL(owner, engine.InvalidOID, defaultLetters[kind])
	var in *engine.DefaultACL
	here := false
	if schema != engine.InvalidOID {
		in, here = s.Database().DefaultACL(owner, schema, defaultLetters[kind])
	}
	if !everywhere && !here {
		return nil, nil
	}

	list := acl.Default(kind, owner)
	if everywhere {
		list = global.ACL
	}

	if here {
		for _, x := range in.ACL {
			for _, c := range []acl.Change{
				{Grantee: x.Grantee, Grantor: x.Grantor, Privileges: x.Granted},
				{Grantee: x.Grantee, Grantor: x.Grantor, Privileges: x.Option, Option: true},
			} {
				if c.Privileges == 0 {
					continue
				}
				var err error
				if list, err = list.Apply(s.Authority(), owner, c); err != nil {
					return nil, err
				}
			}
		}
	}

	list = list.Sorted()
	if list.Equal(acl.Default(kind, owner).Sorted()) {
		return nil, nil
	}

	return list, nil
}
