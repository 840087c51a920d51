package parser

// Statements that define tables and indexes.

// ConstraintKind identifies the kind of a Constraint.
type ConstraintKind byte

// Kinds of constraints. An attribute of a column constraint, such as DEFERRABLE, is a separate item in the list of
// constraints, after the constraint that it modifies.
const (
	ConstraintNotNull ConstraintKind = iota + 1
	ConstraintNull
	ConstraintDefault
	ConstraintIdentity
	ConstraintGenerated
	ConstraintCheck
	ConstraintPrimaryKey
	ConstraintUnique
	ConstraintForeignKey
	ConstraintExclude // EXCLUDE table constraint; its contents are skipped.
	ConstraintDeferrable
	ConstraintNotDeferrable
	ConstraintInitiallyDeferred
	ConstraintInitiallyImmediate
	ConstraintEnforcement // ENFORCED or NOT ENFORCED. In a table, it is merged into the preceding constraint.
)

// Constraint is a constraint of a column or of a table.
type Constraint struct {
	Kind             ConstraintKind
	Name             string      // "" if not given
	Expr             Expr        // Expression of DEFAULT, CHECK or GENERATED ALWAYS AS (…).
	Text             string      // source text of Expr
	Always           bool        // True for GENERATED ALWAYS, false for BY DEFAULT.
	Options          []SeqOption // Sequence options of an identity column.
	Columns          []string    // Columns of a table constraint.
	Include          []string
	Index            string // USING INDEX
	NullsNotDistinct bool
	References       RangeVar
	RefColumns       []string
	Match            string // "", "full", "partial", "simple"
	OnUpdate         ReferentialAction
	OnDelete         ReferentialAction
	OnDeleteColumns  []string // Columns of SET NULL (…) or SET DEFAULT (…); nil means all.
	Deferrable       bool
	Deferred         bool // INITIALLY DEFERRED
	NotValid         bool
	NoInherit        bool
	NotEnforced      bool
	HasEnforcement   bool // The constraint specifies ENFORCED or NOT ENFORCED.
	HasTiming        bool // The table constraint has a DEFERRABLE or INITIALLY clause.
	Virtual          bool // The generated column is not declared STORED.
	Pos              Pos
}

// ReferentialAction is the action of ON UPDATE or ON DELETE, encoded as in pg_constraint.
type ReferentialAction byte

// Referential actions. The default is NO ACTION (ActionNone).
const (
	ActionNone       ReferentialAction = 'a'
	ActionRestrict   ReferentialAction = 'r'
	ActionCascade    ReferentialAction = 'c'
	ActionSetNull    ReferentialAction = 'n'
	ActionSetDefault ReferentialAction = 'd'
)

// TableColumn is a column of CREATE TABLE or ADD COLUMN.
type TableColumn struct {
	Name        string
	Type        TypeName
	Collation   []string // COLLATE; nil if not given
	CollatePos  Pos
	Compression string
	Constraints []Constraint
	Pos         Pos
}

// TableElement is one element of CREATE TABLE. Exactly one of its fields is set.
type TableElement struct {
	Column     *TableColumn
	Constraint *Constraint
	Like       *TableLike
}

// TableLike is a LIKE clause, which copies parts of another table's definition.
type TableLike struct {
	Table   RangeVar
	Options map[string]bool // Parts to copy ("defaults", "identity" …), after applying INCLUDING and EXCLUDING.
}

// OnCommit is the ON COMMIT action of a temporary table.
type OnCommit byte

// ON COMMIT actions.
const (
	OnCommitNone OnCommit = iota // not given
	OnCommitPreserve
	OnCommitDelete
	OnCommitDrop
)

// CreateTableStmt is CREATE TABLE. If the statement has a clause that seqd does not support, Unsupported names it:
// "INHERITS", "PARTITION BY", "PARTITION OF" or "OF". Parents lists the tables named by INHERITS or PARTITION OF.
type CreateTableStmt struct {
	Persistence Persistence
	IfNotExists bool
	Name        RangeVar
	Elements    []TableElement
	OnCommit    OnCommit
	RelOptions  []RelOption
	Tablespace  string
	Unsupported string
	Parents     []RangeVar
}

// CreateTableAsStmt is CREATE TABLE AS, and SELECT INTO.
type CreateTableAsStmt struct {
	Persistence Persistence
	IfNotExists bool
	Name        RangeVar
	Columns     []string // nil to use the query's column names.
	OnCommit    OnCommit
	Query       Statement // *SelectStmt or *ExecuteStmt
	NoData      bool
	Into        bool
}

// AlterTableKind identifies a subcommand of ALTER TABLE.
type AlterTableKind byte

// Subcommands of ALTER TABLE.
const (
	AlterAddColumn AlterTableKind = iota + 1
	AlterDropColumn
	AlterSetDefault
	AlterDropDefault
	AlterSetNotNull
	AlterDropNotNull
	AlterColumnType
	AlterAddIdentity
	AlterSetIdentity // SET GENERATED, RESTART, SET sequence option
	AlterDropIdentity
	AlterDropExpression
	AlterAddConstraint
	AlterConstraint
	AlterValidateConstraint
	AlterDropConstraint
	AlterOwner
	AlterLogged
	AlterUnlogged
	AlterSetExpression
	AlterTriggers // ENABLE TRIGGER or DISABLE TRIGGER. Name is "" for ALL and USER.
	AlterIgnored  // Storage, statistics and similar subcommands, which have no effect in seqd.
	AlterOther    // An unsupported subcommand, described by Action.
)

// The values of AlterTableCmd.Action that concern row security.
const (
	EnableRowSecurity  = "ENABLE ROW SECURITY"
	DisableRowSecurity = "DISABLE ROW SECURITY"
	ForceRowSecurity   = "FORCE ROW SECURITY"
	NoForceRowSecurity = "NO FORCE ROW SECURITY"
)

// AlterTableCmd is one subcommand of ALTER TABLE.
type AlterTableCmd struct {
	Kind       AlterTableKind
	Name       string // Name of the column or constraint.
	Action     string // PostgreSQL's name for the subcommand, if Kind is AlterIgnored or AlterOther.
	IfExists   bool   // IF EXISTS or IF NOT EXISTS
	Column     *TableColumn
	Constraint *Constraint
	Expr       Expr // Expression of SET DEFAULT, SET EXPRESSION or USING.
	Text       string
	Options    []SeqOption
	RelOptions []RelOption // Options of SET (…) or RESET (…).
	Generated  string      // Argument of SET GENERATED: "always" or "by default"; "" if not given.
	// GeneratedAgain is the position of a duplicate SET GENERATED, or 0 if there is none. The duplicate is rejected
	// when the statement runs.
	GeneratedAgain Pos
	Parent         *RangeVar // Argument of INHERIT.
	Owner          RoleSpec
	Behavior       DropBehavior
	Enabled        byte // New value of tgenabled, if Kind is AlterTriggers.
	Internal       bool // The subcommand is ENABLE or DISABLE TRIGGER ALL, which includes the triggers of constraints.
}

// AlterTableStmt is ALTER TABLE with a list of subcommands. It also represents the forms of ALTER INDEX, SEQUENCE
// and VIEW that have no node type of their own, such as AlterSequenceStmt.
type AlterTableStmt struct {
	Object   ObjectType
	IfExists bool
	Name     RangeVar
	Commands []AlterTableCmd
}

// RenamePartStmt is ALTER TABLE RENAME COLUMN or RENAME CONSTRAINT.
type RenamePartStmt struct {
	Object   ObjectType // Kind of the relation.
	Part     ObjectType // ObjectColumn or ObjectConstraint
	IfExists bool
	Relation RangeVar
	Name     string
	NewName  string
}

// IndexElem is a column or an expression of an index.
type IndexElem struct {
	Column         string
	Expr           Expr
	Text           string   // source text of Expr
	Collation      []string // COLLATE; nil if not given
	OpClass        []string // nil if not given
	OpClassOptions []RelOption
	Desc           bool
	NullsFirst     bool // As specified, or by default true for DESC.
}

// CreateIndexStmt is CREATE INDEX.
type CreateIndexStmt struct {
	Unique           bool
	Concurrently     bool
	IfNotExists      bool
	Name             string // "" if the name is to be generated.
	Table            RangeVar
	Method           string // "" means btree.
	Elements         []IndexElem
	Include          []string
	NullsNotDistinct bool
	Where            Expr
	WhereText        string
}

// TruncateStmt is TRUNCATE.
type TruncateStmt struct {
	Tables          []RangeVar
	RestartIdentity bool
	Behavior        DropBehavior
}

func (*CreateTableStmt) statement()   {}
func (*CreateTableAsStmt) statement() {}
func (*AlterTableStmt) statement()    {}
func (*RenamePartStmt) statement()    {}
func (*CreateIndexStmt) statement()   {}
func (*TruncateStmt) statement()      {}
