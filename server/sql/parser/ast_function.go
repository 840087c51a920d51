package parser

// Statements about user-defined functions and procedures.

// DoStmt is DO.
type DoStmt struct {
	Body     string
	Language string // "plpgsql" if not given.
	BodyPos  Pos    // Position of the string constant.
	// Err is the message of the syntax error (42601) to report when the statement runs, or "" if there is none.
	Err    string
	ErrPos Pos
}

// CallStmt is CALL.
type CallStmt struct{ Call *FuncCall }

// FunctionParam is a parameter in the definition or the signature of a function.
type FunctionParam struct {
	Name string
	// Mode is 'i' (IN), 'o' (OUT), 'b' (INOUT), 'v' (VARIADIC), 't' (a column of RETURNS TABLE), or 0 if not given.
	Mode        byte
	Type        TypeName
	Default     Expr   // nil if not given.
	DefaultText string // Source text of Default.
}

// FunctionName is a possibly qualified name with an optional parameter list (ObjectWithArgs).
type FunctionName struct {
	Names     []string
	Params    []FunctionParam
	HasParams bool // Whether there is a parameter list, which may be empty.
}

// FunctionOption is an option of CREATE or ALTER FUNCTION. Name is PostgreSQL's internal name for it, and determines
// which field holds the argument:
//
//   - Value: "language", "volatility", "parallel", "cost", "rows"
//   - Bool: "strict", "security", "leakproof"
//   - List: "as", "support"
//   - Set: "set"
//
// The options "window" and "transform" have no argument.
type FunctionOption struct {
	Name  string
	Value string
	Bool  bool
	List  []string
	Set   *VariableSetStmt
	Pos   Pos
}

// CreateFunctionStmt is CREATE [OR REPLACE] FUNCTION or PROCEDURE.
type CreateFunctionStmt struct {
	Procedure bool
	Replace   bool
	Names     []string
	Params    []FunctionParam // The columns of RETURNS TABLE come last.
	Returns   *TypeName       // nil if there is no RETURNS clause, or if it is RETURNS TABLE.
	Table     bool            // RETURNS TABLE
	Options   []FunctionOption
	// Standard is set if the function has a SQL-standard body. Body then holds the statements of BEGIN ATOMIC, or the
	// SELECT that is equivalent to RETURN.
	Standard bool
	Body     []RawStmt
	// BodyText is the source text of that body. Escapes is the value of Strings.Escapes with which it must be parsed.
	BodyText string
	Escapes  bool
}

// AlterFunctionStmt is ALTER FUNCTION, PROCEDURE or ROUTINE. Exactly one of the fields after Function is set.
type AlterFunctionStmt struct {
	Object    ObjectType
	Function  FunctionName
	Options   []FunctionOption
	NewName   string
	NewSchema string
	Owner     *RoleSpec
}

// DropFunctionStmt is DROP FUNCTION, PROCEDURE or ROUTINE.
type DropFunctionStmt struct {
	Object    ObjectType
	IfExists  bool
	Functions []FunctionName
	Behavior  DropBehavior
}

func (*DoStmt) statement()             {}
func (*CallStmt) statement()           {}
func (*CreateFunctionStmt) statement() {}
func (*AlterFunctionStmt) statement()  {}
func (*DropFunctionStmt) statement()   {}
