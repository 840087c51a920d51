package parser

// Expr is an expression node. Location returns the position at which an error about the expression is reported, as
// PostgreSQL's exprLocation does.
type Expr interface{ Location() Pos }

// ConstKind is the kind of a literal.
type ConstKind byte

// Literal kinds.
const (
	ConstNull  ConstKind = iota
	ConstInt             // An integer that fits in int4. Text holds its digits and any minus sign.
	ConstFloat           // Any other number, typed as int8 if it fits and otherwise numeric (PostgreSQL's T_Float).
	ConstString
	ConstBool // TRUE, FALSE: Text is "t" or "f"
	ConstBit  // B'…' / X'…': Text starts with b or x
)

// Const is a literal. As in PostgreSQL, a minus sign directly before a number becomes part of the literal.
type Const struct {
	Kind   ConstKind
	Stored bool // The literal is part of an expression in the catalog. The parser never sets this.
	Text   string
	Pos    Pos
}

// ParamRef is $n.
type ParamRef struct {
	Number int // 1-based. As in PostgreSQL, $0 is parsed and then rejected during analysis.
	Pos    Pos
}

// ColumnRef is a.b.c or a.*.
type ColumnRef struct {
	Fields []string
	Star   bool // Whether the reference ends in *.
	Pos    Pos
}

// TypeName is a type name as written. As in gram.y, a type keyword is converted to a name in pg_catalog: int
// becomes pg_catalog.int4.
type TypeName struct {
	Names       []string
	Typmods     []Expr
	ArrayDims   int // Number of [] suffixes.
	SetOf       bool
	PercentType bool
	Pos         Pos
}

// TypeCast is CAST(x AS t), x::t, or t 'literal'. As in PostgreSQL, Pos is the position of CAST, "::" or the type
// name, respectively.
type TypeCast struct {
	Arg  Expr
	Type TypeName
	Pos  Pos
}

// FuncCall is a function call. It also represents the constructs that gram.y converts to calls of pg_catalog
// functions (EXTRACT, SUBSTRING, TRIM, POSITION, OVERLAY, AT TIME ZONE …), with SQLSyntax set.
type FuncCall struct {
	Name        []string
	Args        []Expr
	ArgNames    []string // Names of named arguments (name => value), parallel to Args; nil if there are none.
	Star        bool     // count(*)
	Distinct    bool
	Variadic    bool
	OrderBy     []SortBy
	WithinGroup bool
	Filter      Expr
	Over        *WindowDef
	SQLSyntax   bool
	Pos         Pos
}

// AExprKind identifies the form of an AExpr.
type AExprKind byte

// Forms of AExpr.
const (
	AExprOp          AExprKind = iota // Left op Right; Left nil for a prefix operator
	AExprOpAny                        // Left op ANY (Right array)
	AExprOpAll                        // Left op ALL (Right array)
	AExprDistinct                     // IS DISTINCT FROM
	AExprNotDistinct                  // IS NOT DISTINCT FROM
	AExprNullIf                       // NULLIF(Left, Right)
	AExprIn                           // Left [NOT] IN (Right *ExprList); Op "=" or "<>"
	AExprLike                         // Op "~~" or "!~~"; Right may be a like_escape call
	AExprILike                        // Op "~~*" or "!~~*"
	AExprSimilar                      // Op "~" or "!~"
	AExprBetween                      // Right is an *ExprList of the two bounds
	AExprNotBetween
	AExprBetweenSym
	AExprNotBetweenSym
)

// AExpr is an operator expression. Pos is the position of the operator.
type AExpr struct {
	Kind        AExprKind
	Op          []string // Operator name, possibly qualified as in OPERATOR(pg_catalog.~).
	Left, Right Expr
	Pos         Pos
}

// ExprList is the right side of IN and BETWEEN.
type ExprList struct {
	Items []Expr
	Pos   Pos
}

// BoolOp is AND, OR, NOT.
type BoolOp byte

// Boolean operators.
const (
	BoolAnd BoolOp = iota
	BoolOr
	BoolNot
)

// BoolExpr is AND or OR with two or more arguments (chains are flattened), or NOT with one.
type BoolExpr struct {
	Op   BoolOp
	Args []Expr
	Pos  Pos
}

// NullTest is IS [NOT] NULL.
type NullTest struct {
	Arg Expr
	Not bool
	Pos Pos
}

// BooleanTest is IS [NOT] TRUE / FALSE / UNKNOWN.
type BooleanTest struct {
	Arg  Expr
	Test string // "TRUE", "FALSE", "UNKNOWN"
	Not  bool
	Pos  Pos
}

// CaseExpr is CASE. Arg is nil for the searched form.
type CaseExpr struct {
	Arg   Expr
	Whens []CaseWhen
	Else  Expr
	Pos   Pos
}

// CaseWhen is WHEN cond THEN result.
type CaseWhen struct {
	Cond, Result Expr
	Pos          Pos
}

// CoalesceExpr is COALESCE(…).
type CoalesceExpr struct {
	Args []Expr
	Pos  Pos
}

// MinMaxExpr is GREATEST(…) / LEAST(…).
type MinMaxExpr struct {
	Least bool
	Args  []Expr
	Pos   Pos
}

// SQLValueFunction is a function that is written without parentheses, such as CURRENT_USER or CURRENT_DATE.
type SQLValueFunction struct {
	// lower case: "current_date", "current_timestamp", "current_user", "session_user", "current_catalog",
	// "current_schema" …
	Name   string
	Typmod int // precision, -1 if none
	Pos    Pos
}

// SubLinkKind specifies how an expression uses a subquery.
type SubLinkKind byte

// Kinds of subquery expressions.
const (
	SubLinkExists SubLinkKind = iota
	SubLinkExpr               // A scalar subquery.
	SubLinkAny                // Test op ANY (query); IN is ANY with Op nil
	SubLinkAll
	SubLinkArray // ARRAY(query)
)

// SubLink is a subquery in an expression.
type SubLink struct {
	Kind  SubLinkKind
	Test  Expr
	Op    []string // nil for IN
	Query *SelectStmt
	Pos   Pos
}

// ArrayExpr is ARRAY[…].
type ArrayExpr struct {
	Elements []Expr
	Pos      Pos
}

// RowExpr is ROW(…) or (a, b).
type RowExpr struct {
	Args     []Expr
	Explicit bool // written ROW(…)
	Pos      Pos
}

// Indirection is x[1], x[1:2], (x).field, (x).*.
type Indirection struct {
	Arg  Expr
	Path []IndirectionStep
	Pos  Pos
}

// IndirectionStep is one step of an Indirection.
type IndirectionStep struct {
	Field        string // .field
	Star         bool   // .*
	Slice        bool   // [lower:upper]
	Index, Upper Expr   // [Index] or [Index:Upper]. In a slice, either bound may be nil.
}

// CollateClause is x COLLATE c.
type CollateClause struct {
	Arg       Expr
	Collation []string
	Pos       Pos
}

// SetToDefault is the keyword DEFAULT in place of an expression, as in a VALUES list.
type SetToDefault struct{ Pos Pos }

// GroupingSet is ROLLUP, CUBE, GROUPING SETS or () in GROUP BY.
type GroupingSet struct {
	Kind  string // "ROLLUP", "CUBE", "SETS", "EMPTY"
	Items []Expr
	Pos   Pos
}

// Location implements Expr. The Location methods follow exprLocation in nodeFuncs.c, which for some nodes returns
// the leftmost of the node's own position and the position of its first argument.
func (e *Const) Location() Pos    { return e.Pos }
func (e *ParamRef) Location() Pos { return e.Pos }

// Location implements Expr.
func (e *ColumnRef) Location() Pos { return e.Pos }

// Location implements Expr.
func (e *TypeCast) Location() Pos { return leftmost(e.Type.Pos, e.Pos, e.Arg) }

// Location implements Expr.
func (e *FuncCall) Location() Pos {
	if len(e.Args) > 0 {
		return leftmost(e.Pos, 0, e.Args[0])
	}
	return e.Pos
}

// Location implements Expr.
func (e *AExpr) Location() Pos { return leftmost(e.Pos, 0, e.Left) }

// Location implements Expr.
func (e *ExprList) Location() Pos { return e.Pos }

// Location implements Expr.
func (e *BoolExpr) Location() Pos { return leftmost(e.Pos, 0, e.Args[0]) }

// Location implements Expr.
func (e *NullTest) Location() Pos { return leftmost(e.Pos, 0, e.Arg) }

// Location implements Expr.
func (e *BooleanTest) Location() Pos { return leftmost(e.Pos, 0, e.Arg) }

// Location implements Expr.
func (e *CaseExpr) Location() Pos { return e.Pos }

// Location implements Expr.
func (e *CoalesceExpr) Location() Pos { return e.Pos }

// Location implements Expr.
func (e *MinMaxExpr) Location() Pos { return e.Pos }

// Location implements Expr.
func (e *SQLValueFunction) Location() Pos { return e.Pos }

// Location implements Expr.
func (e *SubLink) Location() Pos { return leftmost(e.Pos, 0, e.Test) }

// Location implements Expr.
func (e *ArrayExpr) Location() Pos { return e.Pos }

// Location implements Expr.
func (e *RowExpr) Location() Pos { return e.Pos }

// Location implements Expr.
func (e *Indirection) Location() Pos { return leftmost(e.Pos, 0, e.Arg) }

// Location implements Expr.
func (e *CollateClause) Location() Pos { return leftmost(e.Pos, 0, e.Arg) }

// Location implements Expr.
func (e *SetToDefault) Location() Pos { return e.Pos }

// Location implements Expr.
func (e *GroupingSet) Location() Pos { return e.Pos }

// leftmost returns the smallest known position among a, b and the location of arg.
func leftmost(a, b Pos, arg Expr) Pos {
	best := a
	if best == 0 || (b != 0 && b < best) {
		best = b
	}

	if arg != nil {
		if p := arg.Location(); p != 0 && (best == 0 || p < best) {
			best = p
		}
	}

	return best
}
