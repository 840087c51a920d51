package parser

// Statements that change the rows of a table.

// InsertStmt is INSERT.
type InsertStmt struct {
	With       *WithClause
	Relation   RangeVar // Target table, including its alias.
	Columns    []AssignTarget
	Overriding string      // "", "user", "system"
	Source     *SelectStmt // nil for DEFAULT VALUES.
	OnConflict *OnConflictClause
	Returning  *ReturningClause
	Where      Expr // WHERE clause of COPY FROM, when COPY uses this statement to insert its rows.
	Defaults   bool // Whether COPY FROM has the DEFAULT option.
	Pos        Pos
}

// ReturningClause is RETURNING.
type ReturningClause struct {
	Aliases []ReturningAlias // Contents of WITH (…).
	Targets []ResTarget
}

// ReturningAlias is OLD AS name or NEW AS name.
type ReturningAlias struct {
	New  bool
	Name string
	Pos  Pos
}

// AssignTarget is the target of an assignment: a column, or a part of a column.
type AssignTarget struct {
	Name        string
	Indirection []IndirectionStep
	Pos         Pos
}

// OnConflictClause is ON CONFLICT.
type OnConflictClause struct {
	Elements    []IndexElem // Conflict target. If this and Constraint are both empty, any unique index applies.
	ElementsPos Pos
	Where       Expr // Index predicate of the conflict target.
	Constraint  string
	Update      bool // True for DO UPDATE, false for DO NOTHING.
	Set         []SetClause
	Condition   Expr // DO UPDATE … WHERE
	Pos         Pos
}

// SetClause is an assignment in UPDATE. If Row is set, Targets is a parenthesized list and Expr is a row.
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
	Returning *ReturningClause
	Pos       Pos
}

// DeleteStmt is DELETE.
type DeleteStmt struct {
	With      *WithClause
	Relation  RangeVar
	Using     []TableRef
	Where     Expr
	Cursor    string
	Returning *ReturningClause
	Pos       Pos
}

func (*InsertStmt) statement() {}
func (*UpdateStmt) statement() {}
func (*DeleteStmt) statement() {}
