package parser

// Statements about enums and domains. RenameStmt, AlterOwnerStmt, AlterObjectSchemaStmt, CommentStmt and GrantStmt also
// apply to these types, and DropOtherStmt drops them.

// CreateEnumStmt is CREATE TYPE … AS ENUM.
type CreateEnumStmt struct {
	Name   RangeVar
	Labels []string
}

// AlterEnumStmt is ALTER TYPE … ADD VALUE, or ALTER TYPE … RENAME VALUE if Rename is set.
type AlterEnumStmt struct {
	Name        RangeVar
	OldLabel    string // Old label, for RENAME VALUE.
	Label       string
	IfNotExists bool
	Neighbor    string // Label named by BEFORE or AFTER; "" adds the value at the end.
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

// AlterDomainKind identifies the action of ALTER DOMAIN.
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

// AlterDomainStmt represents the forms of ALTER DOMAIN that are specific to domains.
type AlterDomainStmt struct {
	Kind       AlterDomainKind
	Name       RangeVar
	Expr       Expr // Expression of SET DEFAULT.
	Text       string
	Constraint *Constraint // Constraint to add.
	Old, New   string      // Constraint names.
	IfExists   bool
	Behavior   DropBehavior
}

func (*CreateEnumStmt) statement()   {}
func (*AlterEnumStmt) statement()    {}
func (*CreateDomainStmt) statement() {}
func (*AlterDomainStmt) statement()  {}
