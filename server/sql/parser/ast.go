package parser

import "slices"

// The AST follows PostgreSQL 15's parse nodes (parsenodes.h, primnodes.h) in names and shape, so knowledge of gram.y
// applies here. It holds only syntax, without OIDs, resolved names or privileges.

// Pos is a position in a query message as PostgreSQL reports it: a 1-based character offset from the start of the
// message. 0 means unknown.
type Pos int32

// Statement is one parsed SQL statement.
type Statement interface{ statement() }

// RawStmt is a statement together with its text and its position in the message.
type RawStmt struct {
	Stmt Statement
	Text string // Text of the statement, without the semicolon and surrounding whitespace.
	Pos  Pos    // Position at which Text starts.
}

// RangeVar is a possibly qualified relation name.
type RangeVar struct {
	Catalog string // "" if not given
	Schema  string // "" if not given
	Name    string
	Only    bool   // Whether ONLY precedes the name in FROM.
	Sample  bool   // Whether TABLESAMPLE follows the name in FROM.
	Alias   *Alias // Alias in FROM; nil if there is none.
	Pos     Pos
}

// Qualified returns the name as error messages print it: unquoted, with its schema if one was given.
func (r RangeVar) Qualified() string {
	if r.Schema == "" {
		return r.Name
	}
	return r.Schema + "." + r.Name
}

// Alias is "AS name (col, …)".
type Alias struct {
	Name    string
	Columns []string
}

// ObjectType is the kind of object that a generic statement names, as PostgreSQL
// spells it in messages: "sequence", "table", "schema" ….
type ObjectType string

// Object types.
const (
	ObjectSequence ObjectType = "sequence"
	ObjectTable    ObjectType = "table"
	ObjectView     ObjectType = "view"
	ObjectIndex    ObjectType = "index"
	ObjectSchema   ObjectType = "schema"
	ObjectDatabase ObjectType = "database"

	ObjectMaterializedView ObjectType = "materialized view"
	ObjectForeignTable     ObjectType = "foreign table"

	ObjectRole ObjectType = "role"
)

// DropBehavior is RESTRICT (the default) or CASCADE.
type DropBehavior bool

// Drop behaviors.
const (
	Restrict DropBehavior = false
	Cascade  DropBehavior = true
)

// Persistence specifies whether a relation is permanent, unlogged or temporary.
type Persistence byte

// Persistence values, which are the letters used in pg_class.relpersistence.
const (
	Permanent Persistence = 'p'
	Unlogged  Persistence = 'u'
	Temporary Persistence = 't'
)

// ---- sequence statements

// SeqOptionKind identifies a sequence option. It corresponds to the DefElem names of SeqOptList in gram.y.
type SeqOptionKind byte

// Sequence options.
const (
	SeqAs        SeqOptionKind = iota + 1 // AS type
	SeqCache                              // CACHE n
	SeqCycle                              // CYCLE / NO CYCLE
	SeqIncrement                          // INCREMENT [BY] n
	SeqMaxValue                           // MAXVALUE n / NO MAXVALUE
	SeqMinValue                           // MINVALUE n / NO MINVALUE
	SeqOwnedBy                            // OWNED BY a.b / NONE
	SeqName                               // SEQUENCE NAME any_name, which pg_dump emits for identity columns
	SeqStart                              // START [WITH] n
	SeqRestart                            // RESTART [[WITH] n]
	SeqLogged                             // LOGGED, which is parsed but rejected during execution
	SeqUnlogged                           // UNLOGGED
)

// SeqOption is one option of CREATE or ALTER SEQUENCE. Options are listed in source order. Duplicates and ranges
// are checked during execution rather than parsing, because IF NOT EXISTS skips these checks.
type SeqOption struct {
	Kind SeqOptionKind
	// Value is the numeric argument as written, with its sign and without spaces ("-5", "1.5",
	// "9223372036854775808"). It is "" if the option has no argument (RESTART, NO MAXVALUE).
	Value string
	Bool  bool      // True for CYCLE, NO MINVALUE and NO MAXVALUE; false for NO CYCLE.
	Type  *TypeName // Argument of AS.
	Name  []string  // Argument of OWNED BY or SEQUENCE NAME; {"none"} for OWNED BY NONE.
	Pos   Pos       // Position of the option's first token, where PostgreSQL reports a duplicate.
}

// CreateSequenceStmt is CREATE [TEMP|UNLOGGED] SEQUENCE.
type CreateSequenceStmt struct {
	Persistence Persistence
	Global      bool // GLOBAL TEMP[ORARY]. Parse adds PostgreSQL's deprecation warning to Result.Notices.
	GlobalPos   Pos
	IfNotExists bool
	Name        RangeVar
	Options     []SeqOption
	Parameters  []SeqParameter // WITH (…)
}

// AlterSequenceStmt is ALTER SEQUENCE with either an option list, or SET (…) and RESET (…).
type AlterSequenceStmt struct {
	IfExists   bool
	Name       RangeVar
	Options    []SeqOption
	Parameters []SeqParameter
}

// OnlyOwnedBy reports whether the statement has no option other than OWNED BY.
func (a *AlterSequenceStmt) OnlyOwnedBy() bool {
	return a.Parameters == nil &&
		!slices.ContainsFunc(a.Options, func(o SeqOption) bool { return o.Kind != SeqOwnedBy })
}

// RenameStmt is ALTER object RENAME TO.
type RenameStmt struct {
	Object   ObjectType
	IfExists bool
	Name     RangeVar
	NewName  string
}

// AlterOwnerStmt is ALTER object OWNER TO.
type AlterOwnerStmt struct {
	Object   ObjectType
	IfExists bool
	Name     RangeVar
	Owner    RoleSpec
}

// AlterObjectSchemaStmt is ALTER object SET SCHEMA.
type AlterObjectSchemaStmt struct {
	Object    ObjectType
	IfExists  bool
	Name      RangeVar
	NewSchema string
}

// AlterPersistenceStmt is ALTER SEQUENCE/TABLE name SET LOGGED / SET UNLOGGED.
type AlterPersistenceStmt struct {
	Object      ObjectType
	IfExists    bool
	Name        RangeVar
	Persistence Persistence
}

// DropStmt is DROP SEQUENCE, DROP TABLE and similar statements.
type DropStmt struct {
	Object       ObjectType
	Concurrently bool // DROP INDEX CONCURRENTLY
	IfExists     bool
	Names        []RangeVar
	Behavior     DropBehavior
}

// DropOtherStmt is DROP for a kind of object that has no statement type of its own.
type DropOtherStmt struct {
	Kind     string // Kind of object, as spelled in PostgreSQL's messages.
	IfExists bool
	Targets  []DropTarget
	Behavior DropBehavior
}

// DropTarget is one object that a DropOtherStmt names.
type DropTarget struct {
	Names []string
	// Types holds the type to drop, the argument types of a function or operator (with an empty name for NONE), or
	// the source and target types of a cast. Args is set if there is an argument list, and Star if that list is
	// (*).
	Types      []TypeName
	Args, Star bool
	On         *RangeVar // Table of a trigger, rule or policy.
	Using      string    // Access method.
	Pos        Pos
}

// SecLabelStmt is SECURITY LABEL ON SEQUENCE.
type SecLabelStmt struct {
	Provider string // "" if not given
	Name     RangeVar
	Label    *string // nil for IS NULL.
}

// RoleSpec is a role name, or a keyword that stands for a role.
type RoleSpec struct {
	Name    string // "" if Keyword is set.
	Keyword string // "", "current_role", "current_user", "session_user", "public"
	Pos     Pos
}

// ---- transactions and settings

// TransactionKind identifies the action of a TransactionStmt.
type TransactionKind byte

// Transaction statements. BEGIN and START TRANSACTION differ only in their command tag.
const (
	TxBegin TransactionKind = iota + 1
	TxStart
	TxCommit
	TxRollback
	TxSavepoint
	TxRelease
	TxRollbackTo
	TxPrepare
	TxCommitPrepared
	TxRollbackPrepared
)

// TransactionMode is one transaction mode, such as READ ONLY (transaction_mode_item).
type TransactionMode struct {
	Isolation  string // "", "serializable", "repeatable read", "read committed", "read uncommitted"
	ReadOnly   *bool
	Deferrable *bool
	Pos        Pos
}

// TransactionStmt is BEGIN, COMMIT, SAVEPOINT ….
type TransactionStmt struct {
	Kind      TransactionKind
	Modes     []TransactionMode
	Savepoint string
	Chain     bool
	GID       string
}

// VariableSetStmt is SET, SET LOCAL or RESET. The special forms have these values of Name:
//
//	SET TRANSACTION               "TRANSACTION", with Modes
//	SET SESSION CHARACTERISTICS   "SESSION CHARACTERISTICS", with Modes
//	SET TIME ZONE                 "timezone"
//	SET NAMES                     "client_encoding"
//	SET SCHEMA                    "search_path"
//	SET ROLE                      "role"
//	SET SESSION AUTHORIZATION     "session_authorization"
type VariableSetStmt struct {
	Name    string // Name of the setting, including any dots; lower case unless quoted.
	Values  []Expr // Each is a *Const or, for INTERVAL, a *TypeCast; nil if Default is set.
	Default bool   // SET x TO DEFAULT, RESET x
	All     bool   // RESET ALL
	Reset   bool   // Whether the statement is spelled RESET, which is then its command tag.
	Local   bool
	// FromCurrent is SET x FROM CURRENT.
	FromCurrent bool
	Modes       []TransactionMode
	Pos         Pos
}

// VariableShowStmt is SHOW name / SHOW ALL (Name "all").
type VariableShowStmt struct{ Name string }

// DiscardTarget specifies the session state that DISCARD releases.
type DiscardTarget byte

// Discard targets.
const (
	DiscardAll DiscardTarget = iota + 1
	DiscardPlans
	DiscardSequences
	DiscardTemp
)

// DiscardStmt is DISCARD.
type DiscardStmt struct{ Target DiscardTarget }

// CheckpointStmt is CHECKPOINT.
type CheckpointStmt struct{}

// PrepareStmt is PREPARE name (types) AS statement.
type PrepareStmt struct {
	Name  string
	Types []TypeName
	Query Statement
}

// ExecuteStmt is EXECUTE name (args).
type ExecuteStmt struct {
	Name string
	Args []Expr
}

// DeallocateStmt is DEALLOCATE name or ALL (Name "").
type DeallocateStmt struct{ Name string }

// ExplainOption is one option of EXPLAIN: ANALYZE, VERBOSE or (name value, …).
type ExplainOption struct {
	Name  string
	Value string // "" if none
	Pos   Pos
}

// ExplainStmt is EXPLAIN.
type ExplainStmt struct {
	Options []ExplainOption
	Query   Statement
}

// UnsupportedStmt is a PostgreSQL 15 statement that seqd does not support, as identified by its leading keywords.
// The session rejects it with 0A000 (feature_not_supported).
type UnsupportedStmt struct {
	Tag string // The command tag, such as "CREATE FUNCTION", or the feature if only some forms are unsupported.
	// RunsQuery is set if the statement would run a query: CREATE MATERIALIZED VIEW without WITH NO DATA.
	RunsQuery bool
	Creates   string       // Unqualified name of the new materialized view or foreign table.
	Inherits  *Inheritance // Set by ATTACH PARTITION, and by CREATE FOREIGN TABLE if the table has parents.
	PolicyOn  *RangeVar    // The table of CREATE POLICY.
	Pos       Pos
}

// CopyStmt is COPY of a relation or of the result of a query.
type CopyStmt struct {
	Relation *RangeVar // nil if Query is set.
	Columns  []string  // nil means all columns.
	Query    Statement
	From     bool
	File     *string // nil for STDIN or STDOUT.
	Program  bool    // Whether File is a shell command (PROGRAM).
	Options  []CopyOption
	Where    Expr
	Pos      Pos
}

// CopyOption is an option of COPY. Options in the legacy syntax are converted to the current one.
type CopyOption struct {
	Name  string
	Given bool   // Whether the option has an argument, which is in Text, Star or List.
	Text  string // A word, number or string.
	Star  bool
	List  []string
	Pos   Pos
}

func (*CreateSequenceStmt) statement()    {}
func (*AlterSequenceStmt) statement()     {}
func (*RenameStmt) statement()            {}
func (*AlterOwnerStmt) statement()        {}
func (*AlterObjectSchemaStmt) statement() {}
func (*AlterPersistenceStmt) statement()  {}
func (*DropStmt) statement()              {}
func (*DropOtherStmt) statement()         {}
func (*SecLabelStmt) statement()          {}
func (*SelectStmt) statement()            {}
func (*TransactionStmt) statement()       {}
func (*VariableSetStmt) statement()       {}
func (*VariableShowStmt) statement()      {}
func (*DiscardStmt) statement()           {}
func (*CheckpointStmt) statement()        {}
func (*PrepareStmt) statement()           {}
func (*ExecuteStmt) statement()           {}
func (*DeallocateStmt) statement()        {}
func (*ExplainStmt) statement()           {}
func (*CopyStmt) statement()              {}
func (*UnsupportedStmt) statement()       {}
