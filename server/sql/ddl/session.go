package ddl

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence/idrange"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// Session is everything that a DDL statement needs from the session that runs it. Methods whose
// names begin with Check return the error that PostgreSQL would report, or nil.
type Session interface {
	Catalog
	Transaction
	Names
	Schemas
	Privileges
	Locks
	Notices
	Databases
	Settings
}

// Catalog reads and changes the catalog as the session sees it, which includes its temporary objects
// and the uncommitted changes of its transaction.
type Catalog interface {
	namespace.CatalogSource
	// Database returns the session's database, or nil if it has been dropped.
	Database() *engine.Database
	// DatabaseOID returns the OID of the session's database.
	DatabaseOID() engine.OID
	// Changes returns the transaction's private catalog, to which a statement writes its objects.
	Changes() *engine.Tx
	// NewOID returns the OID for a new object. The session assigns the OIDs of temporary objects
	// itself; all others come from the leader.
	NewOID(p engine.Persistence) (engine.OID, error)
	// EnumCreated is called after CREATE TYPE … AS ENUM.
	EnumCreated(enum engine.OID)
	// LabelAdded is called after ALTER TYPE … ADD VALUE.
	LabelAdded(enum, label engine.OID)
	// MayDropOwnDatabase reports whether DROP DATABASE may drop the database to which the session is connected.
	MayDropOwnDatabase(name string) bool
	// IsTestServer reports whether the server is ephemeral and has no archive, like that of seqd run.
	IsTestServer() bool
	// IDs returns the server's value of --ids.
	IDs() idrange.Mode
	// Evaluator returns the session as package query needs it to resolve types and to evaluate
	// defaults, constraints and view definitions.
	Evaluator() query.Session
	// ValidateFunction checks the body of a function that is in the catalog, without running it.
	ValidateFunction(f *engine.Function) error
}

// Transaction is the transaction in which the statement runs.
type Transaction interface {
	// CheckWritable rejects the named statement in a read-only transaction.
	CheckWritable(statement string) error
	// CheckNotInBlock rejects the named statement inside a transaction block.
	CheckNotInBlock(statement string) error
	// SetOnCommit registers the ON COMMIT action of a new table.
	SetOnCommit(table engine.OID, action parser.OnCommit)
	// SkipOnConflict implements IF NOT EXISTS for a statement outside a transaction block. If another
	// session creates the name first, the commit sends notice instead of failing.
	SkipOnConflict(notice *sqlstate.Error)
}

// Names resolves the names of relations.
type Names interface {
	// FindRelation resolves a name as PostgreSQL's RangeVarGetRelid does, and returns nil if there is
	// no such relation. A schema that does not exist is an error unless missingOK is set.
	FindRelation(name parser.RangeVar, missingOK bool) (engine.Relation, error)
	// LookUpRelation resolves a name in this node's catalog. It checks no privileges and does not
	// catch up with the leader.
	LookUpRelation(name parser.RangeVar) (engine.Relation, bool)
	// RequireRelation resolves a name that must exist and must not be a system catalog.
	RequireRelation(name parser.RangeVar) (engine.Relation, error)
	// RequireRelationByParts is like RequireRelation, for a dotted name of one to three parts.
	RequireRelationByParts(names []string) (engine.Relation, error)
	// RequireTableOID resolves the name of a relation whose rows can be read. It may be a system
	// catalog.
	RequireTableOID(name parser.RangeVar) (engine.OID, error)
	// DisplayName returns a relation's name for messages about dependencies. The name is qualified
	// unless the search path finds the relation.
	DisplayName(r engine.Relation) string
}

// Schemas resolves the names of schemas and chooses the schema of a new object.
type Schemas interface {
	// FindSchema finds a schema by name. The name pg_temp refers to the session's temporary schema.
	FindSchema(name string) (*engine.Schema, bool)
	// DefaultSchema returns the first schema of the search path, or InvalidOID if the path is empty.
	DefaultSchema() engine.OID
	// CreationSchema returns the schema in which CREATE puts an object with this name, and the
	// object's persistence: every object in the temporary schema is temporary.
	CreationSchema(name parser.RangeVar, persistence parser.Persistence) (engine.OID, engine.Persistence, error)
	// CheckSetSchema rejects moving an object into or out of a temporary schema or the TOAST schema
	// (CheckSetNamespace).
	CheckSetSchema(from engine.OID, to *engine.Schema) error
	// EnterSchema puts a schema at the front of the search path until leave is called. CREATE SCHEMA
	// uses it to create its elements.
	EnterSchema(schema engine.OID) (leave func())
	// EnteredSchema returns the schema of the innermost active EnterSchema, or InvalidOID.
	EnteredSchema() engine.OID
}

// Privileges identifies the session's roles and checks the privileges of the current role.
type Privileges interface {
	// CurrentRole returns the role whose privileges apply (current_user).
	CurrentRole() *engine.Role
	// SessionRole returns the role that logged in, or the one chosen by SET SESSION AUTHORIZATION
	// (session_user).
	SessionRole() *engine.Role
	// ActAs makes role the current role until restore is called.
	ActAs(role *engine.Role) (restore func())
	// Authority returns the memberships and privileges of all roles in the current catalog.
	Authority() engine.Access
	// OwnerOf returns the owner of a relation. An index belongs to the owner of its table.
	OwnerOf(r engine.Relation) engine.OID
	// HasSchemaPrivilege reports whether the current role has any of the privileges p on a schema.
	HasSchemaPrivilege(schema *engine.Schema, p acl.Privileges) bool
	// CheckCreateInSchema requires the CREATE privilege on a schema.
	CheckCreateInSchema(schema engine.OID) error
	// CheckDatabasePrivilege requires any of the privileges p on the session's database. format is
	// the error message, with %s for the name of the database.
	CheckDatabasePrivilege(p acl.Privileges, format string) error
	// CheckRelationPrivilege requires any of the privileges p on a sequence, table or view.
	CheckRelationPrivilege(relation engine.OID, p acl.Privileges) error
}

// Locks protects relations from concurrent use. Taking a lock may wait for sessions on any node. A lock
// is held until the transaction ends, except that ROLLBACK TO SAVEPOINT releases the locks that were taken after the
// savepoint. It may keep those on sequences.
type Locks interface {
	// LockName locks the name of a relation that the transaction is about to create. If another
	// transaction held the lock and created the relation, the error is 23505 (unique_violation), as in
	// PostgreSQL.
	LockName(schema engine.OID, name string) error
	// LockSequence locks a sequence, after the transactions that have used it and locked a table have ended. It
	// returns the sequence's exact position and its current definition, which may have changed during the wait. The
	// lock is always exclusive, whatever the mode that pg_locks shows.
	LockSequence(
		name parser.RangeVar, seq *engine.Sequence, mode engine.LockModes,
	) (*engine.Sequence, engine.Position, error)
	// DiscardCachedValues discards the values of a sequence that this session has cached.
	DiscardCachedValues(sequence engine.OID)
	// LockTable locks a table. The transaction then sees the table's latest committed rows.
	LockTable(table engine.OID, mode engine.LockModes) error
	// LockType locks an enum or a domain. The modes conflict as they do for tables.
	LockType(typ engine.OID, mode engine.LockModes) error
	// TableIsShared reports whether other sessions can see a table, which means that it is neither
	// temporary nor created by this transaction.
	TableIsShared(table engine.OID) bool
	// TableChanged reports whether a table was altered or dropped after t was looked up.
	TableChanged(t *engine.Table) bool
	// CheckTableNotInUse rejects the named statement while an enclosing statement uses the table, or
	// while deferred constraint checks are pending on it.
	CheckTableNotInUse(r engine.Relation, statement string) error
}

// Notices reports notices, warnings and errors to the client.
type Notices interface {
	// Notice sends a notice or a warning, subject to client_min_messages.
	Notice(n *sqlstate.Error)
	// ClientError converts an error for the client. An interrupted wait becomes the cause of the
	// interruption, and an error without a SQLSTATE becomes XX000 (internal_error).
	ClientError(err error) *sqlstate.Error
	// RestoringDump reports whether the session is restoring a dump.
	RestoringDump() bool
	// LoadsPgDump reports whether the script seems to be the output of pg_dump, and not a migration.
	LoadsPgDump() bool
	// UnlessSkipping returns nil if the session is restoring a dump with seqd.skip_unsupported. Otherwise it returns
	// err, whose hint names that setting in dump mode.
	UnlessSkipping(err error) error
	// DumpedRanges returns nil unless the session is loading the output of pg_dump. For each sequence that the dump
	// could not create because it exists, the map says whether the dump has the same MINVALUE and MAXVALUE.
	DumpedRanges() map[engine.OID]bool
	// CreatedByDump reports whether the dump that the session is loading has created an object.
	CreatedByDump(oid engine.OID) bool
	// SequenceCreated marks a new sequence if a dump has yet to set its position.
	SequenceCreated(seq engine.OID) error
	// LabelRejected makes the secret of a sequence no longer count as supplied, although the statement is about to
	// fail. psql continues with the position, which belongs to another secret.
	LabelRejected(seq engine.OID)
	// Omit decides whether a statement may continue without a part that failed with err, such as an
	// unsupported default. While a dump is being restored with seqd.skip_unsupported, it warns once for each kind
	// of omission and returns nil. Otherwise it returns err.
	Omit(kind Omission, err error) error
}

// Databases creates and drops databases, which happens outside of any transaction.
type Databases interface {
	// ProposeCreateDatabase replicates the creation of a database and waits for the result.
	ProposeCreateDatabase(c *engine.CreateDatabase) error
	// ProposeDropDatabase replicates the removal of a database and waits for the result.
	ProposeDropDatabase(c *engine.DropDatabase) error
	// ProposeRenameDatabase replicates a database's new name, outside the transaction, and waits for the result.
	ProposeRenameDatabase(database engine.OID, name string) error
	// ClaimRunDatabase returns true for the first call on this server. See executor.keepRenamedDefault.
	ClaimRunDatabase() bool
	// CheckDatabaseNotInUse waits briefly for the other sessions of this node to leave a database, and
	// fails if any remain. format is the error message, with %s for name.
	CheckDatabaseNotInUse(database engine.OID, format, name string) error
	// TerminateOthers terminates the other sessions of this node that are connected to a database.
	TerminateOthers(database engine.OID)
	// AuditDatabase writes the result of CREATE DATABASE or DROP DATABASE to the audit log.
	AuditDatabase(action string, info *engine.DatabaseInfo, err error)
}

// Settings supports ALTER ROLE … SET and ALTER DATABASE … SET.
type Settings interface {
	// FlattenSetArgs joins the arguments of SET into one string (flatten_set_variable_args).
	FlattenSetArgs(v *parser.VariableSetStmt) (string, error)
	// ShowSetting returns the canonical name and the current value of a setting.
	ShowSetting(name string) (canonical, value string, err error)
	// StorableSetting checks that the current role may store a setting, and returns its canonical
	// name. If checkValue is set, it also validates value.
	StorableSetting(name, value string, checkValue bool) (string, error)
	// IsMisspelledSetting reports whether name has the prefix "seqd." but is not one of seqd's settings.
	IsMisspelledSetting(name string) bool
}
