package engine

import (
	"math"

	"seqd/engine/acl"
)

// Role is a row of pg_authid.
type Role struct {
	OID         OID
	Name        string
	Superuser   bool
	Inherit     bool
	CreateRole  bool
	CreateDB    bool
	CanLogin    bool
	Replication bool
	BypassRLS   bool
	// ConnectionLimit is -1 if there is no limit.
	ConnectionLimit int32
	// Password is a SCRAM-SHA-256 verifier, never the plaintext password. It is empty if the role has no password.
	Password   string
	ValidUntil Time // expiry time of the password; NoTime if it never expires
	Version    uint64
}

// Time is a nullable timestamptz. As in PostgreSQL, it counts microseconds since 2000-01-01 UTC.
type Time struct {
	Set    bool
	Micros int64
}

// Special values of Time.
var (
	NoTime        = Time{}
	Infinity      = Time{Set: true, Micros: math.MaxInt64}
	MinusInfinity = Time{Set: true, Micros: math.MinInt64}
)

// Membership is a row of pg_auth_members. It records the result of GRANT Role TO Member.
type Membership struct {
	Role, Member OID
	// Grantor may be the OID of a dropped role, as in PostgreSQL 15.
	Grantor OID
	Admin   bool // Member can grant Role to other roles (WITH ADMIN OPTION)
	Version uint64
	Inherit Inheritance
	NoSet   bool // Member cannot use SET ROLE to become Role (WITH SET FALSE)
}

// Inherits reports whether the membership gives the role's privileges to member without SET ROLE.
func (m *Membership) Inherits(member *Role) bool {
	return m.Inherit == InheritTrue || (m.Inherit == InheritDefault && member.Inherit)
}

// PgMaintain is the name of the predefined role that has the MAINTAIN privilege on all tables. PostgreSQL 15 lacks
// this role, so it is created on first use and has no fixed OID.
const PgMaintain = "pg_maintain"

// Inheritance is the INHERIT option of a membership. It determines whether the member has the role's privileges
// without SET ROLE.
type Inheritance uint8

// Values of the INHERIT option. They are stored in the Raft log and must not change.
const (
	InheritDefault Inheritance = iota // the member's INHERIT attribute decides, as in PostgreSQL 15
	InheritTrue
	InheritFalse
)

// Setting is a row of pg_db_role_setting. It holds the session defaults set by ALTER ROLE … SET and ALTER
// DATABASE … SET.
type Setting struct {
	Database OID // 0 means all databases
	Role     OID // 0 means all roles
	Config   []Parameter
	Version  uint64
}

// Parameter is the name and value of a configuration parameter.
type Parameter struct{ Name, Value string }

// DefaultACL is a row of pg_default_acl, as created by ALTER DEFAULT PRIVILEGES.
type DefaultACL struct {
	OID    OID
	Role   OID
	Schema OID  // 0 means all schemas
	Kind   byte // r, S, f, T or n, as in pg_default_acl
	// ACL holds the default privileges. If Schema is 0, they replace the built-in defaults. Otherwise they are
	// granted in addition to the defaults.
	ACL     acl.ACL
	Version uint64
}

// Key implements Object.
func (r *Role) Key() Key       { return Key{Class: ClassRole, OID: r.OID} }
func (m *Membership) Key() Key { return Key{Class: ClassMembership, OID: m.Role, Second: m.Member} }
func (s *Setting) Key() Key    { return Key{Class: ClassSetting, OID: s.Database, Second: s.Role} }

// Key implements Object. The key consists of the role, schema and kind rather than d.OID, because there is at most
// one DefaultACL for each such combination.
func (d *DefaultACL) Key() Key {
	return Key{Class: ClassDefaultACL, OID: d.Role, Second: d.Schema, Sub: int32(d.Kind)}
}

func (r *Role) version() uint64       { return r.Version }
func (m *Membership) version() uint64 { return m.Version }
func (s *Setting) version() uint64    { return s.Version }
func (d *DefaultACL) version() uint64 { return d.Version }

func (r *Role) size() int       { return len(r.Name) + len(r.Password) }
func (m *Membership) size() int { return 0 }
func (d *DefaultACL) size() int { return aclSize(d.ACL) }

func (s *Setting) size() (n int) {
	for _, p := range s.Config {
		n += len(p.Name) + len(p.Value)
	}
	return n
}

func (r *Role) at(version uint64) Object {
	next := *r
	next.Version = version
	return &next
}

func (m *Membership) at(version uint64) Object {
	next := *m
	next.Version = version
	return &next
}

func (s *Setting) at(version uint64) Object {
	next := *s
	next.Version = version
	return &next
}

func (d *DefaultACL) at(version uint64) Object {
	next := *d
	next.Version = version
	return &next
}

func aclSize(a acl.ACL) int { return 16 * len(a) }
