package parser

// Statements about enums and domains. RenameStmt, AlterOwnerStmt, AlterObjectSchemaStmt, CommentStmt and
// GrantStmt are about them, too, and DropOtherStmt drops them.

// CreateEnumStmt is CREATE TYPE … AS ENUM.
type CreateEnumStmt struct {
	Name   RangeVar
	Labels []string
}

// AlterEnumStmt is ALTER TYPE … ADD VALUE, or RENAME VALUE if there is an old one.
type AlterEnumStmt struct {
	Name        RangeVar
	OldLabel    string // of RENAME VALUE
	Label       string
	IfNotExists bool
	Neighbor    string // of BEFORE and AFTER; "": at the end
	Before      bool
	Rename      bool
}

// CreateDomainStmt is CREATE DOMAIN.
type CreateDomainStmt struct {
	Name        RangeVar
	Type        TypeName
	Collation   []string // nil if not given
	CollatePos  Pos
	Constraints []Constraint
}

// AlterDomainKind is what ALTER DOMAIN does.
type AlterDomainKind byte

// Kinds of ALTER DOMAIN.
const (
	DomainSetDefault AlterDomainKind = iota + 1
	DomainDropDefault
	DomainSetNotNull
	DomainDropNotNull
	DomainAddConstraint
	DomainDropConstraint
	DomainValidateConstraint
	DomainRenameConstraint
)

// AlterDomainStmt is ALTER DOMAIN with what only domains have.
type AlterDomainStmt struct {
	Kind       AlterDomainKind
	Name       RangeVar
	Expr       Expr // of SET DEFAULT
	Text       string
	Constraint *Constraint // of ADD
	Old, New   string      // names of constraints
	IfExists   bool
	Behavior   DropBehavior
}

func (*CreateEnumStmt) statement()   {}
func (*AlterEnumStmt) statement()    {}
func (*CreateDomainStmt) statement() {}
func (*AlterDomainStmt) statement()  {}
