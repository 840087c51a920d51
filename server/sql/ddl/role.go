package ddl

import (
	"regexp"
	"strconv"
	"strings"

	"seqd/engine"
	"seqd/protocol/scram"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// optionsByName returns the options of a statement by name. It rejects one that is given twice.
func optionsByName[T any](list []T, of func(*T) (name string, at parser.Pos)) (map[string]*T, error) {
	options := map[string]*T{}
	for i := range list {
		name, at := of(&list[i])
		if options[name] != nil {
			return nil, sqlstate.New(sqlstate.SyntaxError, "conflicting or redundant options").At(int(at))
		}
		options[name] = &list[i]
	}

	return options, nil
}

func roleOptions(list []parser.RoleOption) (map[string]*parser.RoleOption, error) {
	return optionsByName(list, func(o *parser.RoleOption) (string, parser.Pos) { return o.Name, o.Pos })
}

// applyOptions changes a role's own attributes.
func (s *executor) applyOptions(r *engine.Role, options map[string]*parser.RoleOption) error {
	for name, to := range map[string]*bool{
		"superuser": &r.Superuser, "inherit": &r.Inherit, "createrole": &r.CreateRole, "createdb": &r.CreateDB,
		"canlogin": &r.CanLogin, "isreplication": &r.Replication, "bypassrls": &r.BypassRLS,
	} {
		if o := options[name]; o != nil {
			*to = o.Bool
		}
	}

	if o := options["connectionlimit"]; o != nil {
		n, err := strconv.ParseInt(o.Value, 10, 32)
		if err != nil || n < -1 {
			return sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid connection limit: %s", o.Value)
		}
		r.ConnectionLimit = int32(n)
	}

	if o := options["password"]; o != nil {
		r.Password = ""
		switch {
		case o.Null:
		case isEmptyPassword(o.Value):
			s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion,
				"empty string is not a valid password, clearing password"))
		case md5Shape.MatchString(o.Value):
			return sqlstate.New(sqlstate.FeatureNotSupported, "seqd does not support MD5-encrypted passwords").
				WithHint("Specify the plain-text password or a SCRAM-SHA-256 verifier.")
		default:
			r.Password = verifier(o.Value)
		}
	}

	return s.applyValidUntil(r, options["validUntil"])
}

// md5Shape matches a password that the client has hashed with MD5. If seqd treated the hash as the password itself,
// anyone who had read the hash could log in with it.
var md5Shape = regexp.MustCompile(`^md5[0-9a-f]{32}$`)

// isEmptyPassword reports whether password is empty, or is the SCRAM verifier of an empty password. psql's \password
// sends such a verifier.
func isEmptyPassword(password string) bool {
	v, ok := scram.ParseVerifier(password)
	return password == "" || (ok && v.Matches(""))
}

// verifier returns what is stored for a password. It is never the password itself.
func verifier(password string) string {
	if _, ok := scram.ParseVerifier(password); ok {
		return password // It is already a verifier, as in the output of pg_dumpall.
	}
	return scram.NewVerifier(password).String()
}

func (s *executor) applyValidUntil(r *engine.Role, o *parser.RoleOption) error {
	if o == nil {
		return nil
	}

	v, err := namespace.InputText(s.Evaluator(), pgtypes.Timestamptz, o.Value)
	if err != nil {
		return err
	}

	r.ValidUntil = engine.Time{Set: true, Micros: v.Int()}
	return nil
}

// createRole executes CREATE ROLE, USER and GROUP.
func (s *executor) createRole(c *parser.CreateRoleStmt) (string, error) {
	const tag = "CREATE ROLE"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	options, err := roleOptions(c.Options)
	if err != nil {
		return "", err
	}
	if options["sysid"] != nil {
		s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "SYSID can no longer be specified"))
	}

	r := &engine.Role{Name: c.Name, Inherit: true, CanLogin: c.User, ConnectionLimit: -1}
	if err := s.applyOptions(r, options); err != nil {
		return "", err
	}
	if err := s.mayCreate(r); err != nil {
		return "", err
	}
	if strings.HasPrefix(c.Name, "pg_") {
		return "", reservedRole(c.Name).WithDetail("Role names starting with \"pg_\" are reserved.")
	}
	if _, taken := s.Catalog().Role(c.Name); taken {
		return "", engine.ErrExists(engine.ClassRole, c.Name)
	}
	if r.OID, err = s.NewOID(engine.Permanent); err != nil {
		return "", err
	}

	if err := s.Changes().Put(r); err != nil {
		return "", err
	}

	return tag, s.firstMembers(r, options)
}

// firstMembers applies the IN ROLE, ADMIN and ROLE clauses of CREATE ROLE.
func (s *executor) firstMembers(r *engine.Role, options map[string]*parser.RoleOption) error {
	if o := options["addroleto"]; o != nil {
		for _, spec := range o.Roles {
			parent, err := s.roleInGrant(spec)
			if err == nil {
				err = s.addMember(parent, r, nil, nil)
			}
			if err != nil {
				return err
			}
		}
	}

	for _, name := range []string{"adminmembers", "rolemembers"} {
		o := options[name]
		if o == nil {
			continue
		}

		for _, spec := range o.Roles {
			member, err := s.role(spec)
			if err == nil {
				options := memberOptions{}
				if name == "adminmembers" {
					options["admin"] = true
				}
				err = s.addMember(r, member, options, nil)
			}

			if err != nil {
				return err
			}
		}
	}

	return nil
}

func (s *executor) mayCreate(r *engine.Role) error {
	me := s.CurrentRole()
	switch {
	case me.Superuser:
		return nil
	case r.Superuser:
		return namespace.Denied("must be superuser to create superusers")
	case r.Replication:
		return namespace.Denied("must be superuser to create replication users")
	case r.BypassRLS:
		return namespace.Denied("must be superuser to create bypassrls users")
	case !me.CreateRole:
		return namespace.Denied("permission denied to create role")
	}

	return nil
}

func reservedRole(name string) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.ReservedName, "role name \"%s\" is reserved", name)
}

// alterRole executes ALTER ROLE with options, and ALTER GROUP.
func (s *executor) alterRole(a *parser.AlterRoleStmt) (string, error) {
	const tag = "ALTER ROLE"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}
	if strings.HasPrefix(a.Role.Name, "pg_") {
		return "", reservedRole(a.Role.Name).WithDetail("Cannot alter reserved roles.")
	}

	options, err := roleOptions(a.Options)
	if err != nil {
		return "", err
	}

	r, err := s.role(a.Role)
	if err != nil {
		return "", err
	}

	next := *r
	if err := s.applyOptions(&next, options); err != nil {
		return "", err
	}
	if err := s.mayAlter(r, options); err != nil {
		return "", err
	}
	if err := s.Changes().Put(&next); err != nil {
		return "", err
	}

	if o := options["rolemembers"]; o != nil {
		for _, spec := range o.Roles {
			member, err := s.role(spec)
			if err != nil {
				return "", err
			}

			if a.Drop {
				err = s.dropMember(&next, member, nil)
			} else {
				err = s.addMember(&next, member, nil, nil)
			}

			if err != nil {
				return "", err
			}
		}
	}

	return tag, nil
}

func (s *executor) mayAlter(r *engine.Role, options map[string]*parser.RoleOption) error {
	me := s.CurrentRole()
	switch {
	case me.Superuser:
		return nil
	case r.Superuser || options["superuser"] != nil:
		return namespace.Denied("must be superuser to alter superuser roles or change superuser attribute")
	case r.Replication || options["isreplication"] != nil:
		return namespace.Denied("must be superuser to alter replication roles or change replication attribute")
	case options["bypassrls"] != nil:
		return namespace.Denied("must be superuser to change bypassrls attribute")
	case me.CreateRole:
		return nil
	case r.OID == me.OID && options["password"] != nil && len(options) == 1:
		return nil // every role may change its own password
	}

	return namespace.Denied("permission denied")
}

// dropRole executes DROP ROLE, USER and GROUP.
func (s *executor) dropRole(d *parser.DropRoleStmt) (string, error) {
	const tag = "DROP ROLE"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	me := s.CurrentRole()
	if !me.Superuser && !me.CreateRole {
		return "", namespace.Denied("permission denied to drop role")
	}

	for _, spec := range d.Roles {
		if spec.Keyword != "" {
			return "", sqlstate.New(sqlstate.InvalidParameterValue, "cannot use special role specifier in DROP ROLE")
		}

		r, err := s.role(spec)
		if err != nil {
			if d.IfExists && sqlstate.CodeOf(err) == sqlstate.UndefinedObject {
				s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion,
					"role \"%s\" does not exist, skipping", spec.Name))
				continue
			}
			return "", err
		}

		if err := s.mayDrop(r, me); err != nil {
			return "", err
		}
		if err := s.Changes().Drop(r); err != nil {
			return "", err
		}
	}

	return tag, nil
}

func (s *executor) mayDrop(r, me *engine.Role) error {
	switch {
	case r.OID == me.OID:
		return sqlstate.New(sqlstate.ObjectInUse, "current user cannot be dropped")
	case r.OID == s.SessionRole().OID:
		return sqlstate.New(sqlstate.ObjectInUse, "session user cannot be dropped")
	case r.Superuser && !me.Superuser:
		return namespace.Denied("must be superuser to drop superusers")
	case r.OID < engine.FirstNormalObjectID:
		return sqlstate.Errorf(sqlstate.DependentObjectsStillExist,
			"cannot drop role %s because it is required by the database system", parser.QuoteIdent(r.Name))
	}

	if detail := s.rolesObjects(r); len(detail) > 0 {
		return sqlstate.Errorf(sqlstate.DependentObjectsStillExist,
			"role \"%s\" cannot be dropped because some objects depend on it", r.Name).
			WithDetail("%s", strings.Join(detail, "\n"))
	}

	return nil
}

func (s *executor) renameRole(r *parser.RenameStmt) (string, error) {
	const tag = "ALTER ROLE"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	role, err := s.role(parser.RoleSpec{Name: r.Name.Name})
	if err != nil {
		return "", err
	}

	me := s.CurrentRole()
	switch {
	case role.OID == s.SessionRole().OID:
		return "", sqlstate.New(sqlstate.FeatureNotSupported, "session user cannot be renamed")
	case role.OID == me.OID:
		return "", sqlstate.New(sqlstate.FeatureNotSupported, "current user cannot be renamed")
	case strings.HasPrefix(role.Name, "pg_"):
		return "", reservedRole(role.Name).WithDetail("Role names starting with \"pg_\" are reserved.")
	case strings.HasPrefix(r.NewName, "pg_"):
		return "", reservedRole(r.NewName).WithDetail("Role names starting with \"pg_\" are reserved.")
	}

	if _, taken := s.Catalog().Role(r.NewName); taken {
		return "", engine.ErrExists(engine.ClassRole, r.NewName)
	}

	switch {
	case role.Superuser && !me.Superuser:
		return "", namespace.Denied("must be superuser to rename superusers")
	case !me.Superuser && !me.CreateRole:
		return "", namespace.Denied("permission denied to rename role")
	}

	next := *role
	next.Name = r.NewName
	return tag, s.Changes().Put(&next)
}

// role finds the role that a statement names. It does not accept PUBLIC, so a caller that allows PUBLIC must check for
// it first.
func (s *executor) role(spec parser.RoleSpec) (*engine.Role, error) {
	name := spec.Name
	switch spec.Keyword {
	case "":
	case "public":
		name = "public"
	case "session_user":
		name = s.SessionRole().Name
	default:
		name = s.CurrentRole().Name
	}

	return namespace.WithRetry(s, func() (*engine.Role, error) {
		if role, ok := s.Catalog().Role(name); ok {
			return role, nil
		}
		return nil, sqlstate.Errorf(sqlstate.UndefinedObject, "role \"%s\" does not exist", name)
	})
}
