package parser

// Statements about schemas, databases, roles, privileges and comments.

// Object types in addition to those in ast.go.
const (
	ObjectColumn     ObjectType = "column"
	ObjectConstraint ObjectType = "constraint"
	ObjectTrigger    ObjectType = "trigger"
	ObjectTablespace ObjectType = "tablespace"
	ObjectLanguage   ObjectType = "language"
	ObjectOfType     ObjectType = "type"
	ObjectDomain     ObjectType = "domain"
	ObjectFunction   ObjectType = "function"
	ObjectProcedure  ObjectType = "procedure"
	ObjectRoutine    ObjectType = "routine"
	ObjectParameter  ObjectType = "parameter"
	ObjectLarge      ObjectType = "large object"
	ObjectWrapper    ObjectType = "foreign-data wrapper"
	ObjectServer     ObjectType = "server"
	ObjectExtension  ObjectType = "extension"
)

// CreateSchemaStmt is CREATE SCHEMA.
type CreateSchemaStmt struct {
	Name          string    // "" if only AUTHORIZATION is given.
	Authorization *RoleSpec // nil if not given
	IfNotExists   bool
	Elements      []RawStmt // Statements to run in the new schema.
}

// CreateDatabaseStmt is CREATE DATABASE.
type CreateDatabaseStmt struct {
	Name    string
	Options []DatabaseOption
}

// AlterDatabaseStmt is ALTER DATABASE with options. SET TABLESPACE is the option
// "tablespace".
type AlterDatabaseStmt struct {
	Name    string
	Options []DatabaseOption
}

// AlterDatabaseRefreshStmt is ALTER DATABASE REFRESH COLLATION VERSION.
type AlterDatabaseRefreshStmt struct{ Name string }

// DatabaseOption is one option of CREATE or ALTER DATABASE, as written. Its name is validated when the statement
// runs.
type DatabaseOption struct {
	Name    string // lower case unless quoted; CONNECTION LIMIT is "connection_limit"
	Value   string
	Number  bool // Whether Value was written as a number.
	Default bool // Whether the value is DEFAULT, in which case Value is empty.
	Pos     Pos
}

// AlterDatabaseSetStmt is ALTER DATABASE SET or RESET of a setting.
type AlterDatabaseSetStmt struct {
	Name string
	Set  *VariableSetStmt
}

// DropDatabaseStmt is DROP DATABASE.
type DropDatabaseStmt struct {
	Name     string
	IfExists bool
	Force    bool
}

// CreateExtensionStmt is CREATE EXTENSION.
type CreateExtensionStmt struct {
	Name        string
	IfNotExists bool
	Options     []ExtensionOption
}

// AlterExtensionStmt is ALTER EXTENSION … UPDATE, or ALTER EXTENSION … SET SCHEMA if NewSchema is set.
type AlterExtensionStmt struct {
	Name      string
	NewSchema string
	Options   []ExtensionOption
}

// ExtensionOption is an option of CREATE or ALTER EXTENSION. Name is PostgreSQL's internal name for it: "schema",
// "new_version" or "cascade".
type ExtensionOption struct {
	Name, Value string
	Pos         Pos
}

// CreateRoleStmt is CREATE ROLE, USER or GROUP: USER implies LOGIN.
type CreateRoleStmt struct {
	User    bool
	Name    string
	Options []RoleOption
}

// AlterRoleStmt is ALTER ROLE, USER or GROUP with options. ADD USER and DROP USER
// of ALTER GROUP are the option "rolemembers".
type AlterRoleStmt struct {
	Role    RoleSpec
	Drop    bool // ALTER GROUP … DROP USER
	Options []RoleOption
}

// RoleOption is one option of CREATE or ALTER ROLE. Name is PostgreSQL's internal name for it, and determines which
// field holds the argument:
//
//   - Value: "password" (Null is set for PASSWORD NULL), "validUntil", "connectionlimit", "sysid"
//   - Roles: "rolemembers", "adminmembers", "addroleto"
//   - Bool: "superuser", "inherit", "createrole", "createdb", "canlogin", "isreplication", "bypassrls"
type RoleOption struct {
	Name  string
	Value string
	Null  bool
	Bool  bool
	Roles []RoleSpec
	Pos   Pos
}

// AlterRoleSetStmt is ALTER ROLE SET or RESET of a setting.
type AlterRoleSetStmt struct {
	Role     *RoleSpec // nil for ALTER ROLE ALL.
	Database string    // "" if not given
	Set      *VariableSetStmt
}

// DropRoleStmt is DROP ROLE, USER or GROUP.
type DropRoleStmt struct {
	IfExists bool
	Roles    []RoleSpec
}

// GrantRoleStmt is GRANT or REVOKE of role membership. The granted roles are parsed as privileges, because the two
// forms can be distinguished only by the words after the list. A column list on a role is rejected when the
// statement runs.
type GrantRoleStmt struct {
	Revoke    bool
	Granted   []Privilege
	Grantees  []RoleSpec
	Options   []MemberOption // The options after WITH, or the option of REVOKE … OPTION FOR.
	GrantedBy *RoleSpec
	Behavior  DropBehavior
}

// MemberOption is an option of a role membership, such as INHERIT TRUE.
type MemberOption struct {
	Name  string
	Value bool
	Pos   Pos
}

// Privilege is a privilege as written, with the columns to which it applies.
type Privilege struct {
	Name    string // lower case unless quoted; "" for ALL
	Columns []string
	Pos     Pos // Position of the name.
}

// GrantTarget specifies how a GRANT selects its objects.
type GrantTarget byte

// Targets of GRANT.
const (
	GrantObjects     GrantTarget = iota // The named objects.
	GrantAllInSchema                    // All objects of one kind in the named schemas.
	GrantDefaults                       // Future objects, in ALTER DEFAULT PRIVILEGES.
)

// GrantStmt is GRANT and REVOKE of privileges.
type GrantStmt struct {
	Revoke      bool
	Privileges  []Privilege // nil for ALL.
	Target      GrantTarget
	Object      ObjectType     // "table" if the statement names no object type.
	Objects     []RangeVar     // Only Name is set for objects that do not belong to a schema.
	Functions   []FunctionName // Set instead of Objects for functions and procedures.
	Grantees    []RoleSpec
	GrantOption bool // WITH GRANT OPTION, or GRANT OPTION FOR
	GrantedBy   *RoleSpec
	Behavior    DropBehavior
}

// DefaultPrivilegesOption is the IN SCHEMA or FOR ROLE clause of ALTER DEFAULT PRIVILEGES.
type DefaultPrivilegesOption struct {
	Schemas []string
	Roles   []RoleSpec
	Pos     Pos
}

// AlterDefaultPrivilegesStmt is ALTER DEFAULT PRIVILEGES.
type AlterDefaultPrivilegesStmt struct {
	Options []DefaultPrivilegesOption
	Action  *GrantStmt
}

// DropOwnedStmt is DROP OWNED BY.
type DropOwnedStmt struct {
	Roles    []RoleSpec
	Behavior DropBehavior
}

// ReassignOwnedStmt is REASSIGN OWNED BY … TO.
type ReassignOwnedStmt struct {
	Roles   []RoleSpec
	NewRole RoleSpec
}

// CommentStmt is COMMENT ON, for the kinds of objects that seqd supports.
type CommentStmt struct {
	Object   ObjectType
	Name     []string      // Parts of the qualified name; for a constraint, only the constraint's name.
	On       []string      // Table or domain of a constraint, or table of a trigger.
	Function *FunctionName // Set instead of Name for a function or procedure.
	// OfDomain is set if On names a domain.
	OfDomain bool
	Comment  *string // nil for IS NULL.
}

func (*CreateSchemaStmt) statement()           {}
func (*CreateDatabaseStmt) statement()         {}
func (*AlterDatabaseStmt) statement()          {}
func (*AlterDatabaseRefreshStmt) statement()   {}
func (*AlterDatabaseSetStmt) statement()       {}
func (*DropDatabaseStmt) statement()           {}
func (*CreateExtensionStmt) statement()        {}
func (*AlterExtensionStmt) statement()         {}
func (*CreateRoleStmt) statement()             {}
func (*AlterRoleStmt) statement()              {}
func (*AlterRoleSetStmt) statement()           {}
func (*DropRoleStmt) statement()               {}
func (*GrantRoleStmt) statement()              {}
func (*GrantStmt) statement()                  {}
func (*AlterDefaultPrivilegesStmt) statement() {}
func (*DropOwnedStmt) statement()              {}
func (*ReassignOwnedStmt) statement()          {}
func (*CommentStmt) statement()                {}
