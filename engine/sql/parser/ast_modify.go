package parser

// Statements that change the rows of a table.

// InsertStmt is INSERT.
type InsertStmt struct {
	With       *WithClause
	Relation   RangeVar // with its alias
	Columns    []AssignTarget
	Overriding string      // "", "user", "system"
	Source     *SelectStmt // nil: DEFAULT VALUES
	OnConflict *OnConflictClause
	Returning  []ResTarget
	Where      Expr // of the COPY FROM that inserts by this statement
	Pos        Pos
}

// AssignTarget is a column, or a part of one, that gets a value.
type AssignTarget struct {
	Name        string
	Indirection []IndirectionStep
	Pos         Pos
}

// OnConflictClause is ON CONFLICT.
type OnConflictClause struct {
	Elements    []IndexElem // which unique index may be violated; with Constraint, neither: any
	ElementsPos Pos
	Where       Expr // its predicate
	Constraint  string
	Update      bool // DO UPDATE; else DO NOTHING
	Set         []SetClause
	Condition   Expr // DO UPDATE … WHERE
	Pos         Pos
}

// SetClause is an assignment of UPDATE. With several Targets in parentheses (Row) Expr is a row.
type SetClause struct {
	Targets []AssignTarget
	Row     bool
	Expr    Expr
}

// UpdateStmt is UPDATE.
type UpdateStmt struct {
	With      *WithClause
	Relation  RangeVar
	Set       []SetClause
	From      []TableRef
	Where     Expr
	Cursor    string // WHERE CURRENT OF
	Returning []ResTarget
	Pos       Pos
}

// DeleteStmt is DELETE.
type DeleteStmt struct {
	With      *WithClause
	Relation  RangeVar
	Using     []TableRef
	Where     Expr
	Cursor    string
	Returning []ResTarget
	Pos       Pos
}

func (*InsertStmt) statement() {}
func (*UpdateStmt) statement() {}
func (*DeleteStmt) statement() {}
