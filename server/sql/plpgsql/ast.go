package plpgsql

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/spi"
)

// statement is a node of the syntax tree that can be executed.
type statement interface {
	exec(f *frame) (flow, error)
	origin() *source
}

// source identifies a statement in the CONTEXT of a message.
type source struct {
	line int
	kind string // PostgreSQL's name for the kind of statement, such as "RAISE" or "SQL statement"
}

func (s *source) origin() *source { return s }

// flow says where execution continues after a statement.
type flow byte

const (
	flowNext     flow = iota
	flowExit          // after the block or loop frame.jump
	flowContinue      // with the next iteration of the loop frame.jump
	flowReturn        // in the caller
)

// variable is a declared variable or parameter. Its value is in frame.cells[index].
type variable struct {
	name     string
	index    int
	line     int
	typ      spi.Type
	constant bool
	notNull  bool
	initial  *query // nil if the variable starts as NULL
}

// isRow reports whether the variable has fields.
func (v *variable) isRow() bool { return isRow(&v.typ) }

// isRecord reports whether the variable takes the fields of whatever row is assigned to it.
func (v *variable) isRecord() bool { return v.isRow() && v.typ.Fields == nil }

// reference names a variable or one of its fields.
type reference struct {
	variable *variable
	field    string // "" for the whole variable
}

// into is the target of INTO or of a FOR loop: either one row variable, or a list of scalar variables and fields.
type into struct {
	row    *variable
	list   []reference
	strict bool
}

type block struct {
	source
	scope     *scope
	variables []*variable
	body      []statement
	handlers  []handler
	// sqlState and sqlErrM are the variables SQLSTATE and SQLERRM of the handlers.
	sqlState, sqlErrM *variable
}

type handler struct {
	conditions []sqlstate.Code // a code that ends in 000 stands for its class, and "" for OTHERS
	body       []statement
}

type assignment struct {
	source
	target     reference
	subscripts []subscript
	value      *query
}

// subscript is [upper] or [lower:upper]. An omitted bound is nil.
type subscript struct {
	lower, upper *query
	slice        bool
}

// choice is IF or CASE.
type choice struct {
	source
	// operand is the expression of a simple CASE. The conditions read its value from the variable hidden.
	operand   *query
	hidden    *variable
	branches  []branch
	otherwise []statement
	mustMatch bool // set for a CASE without ELSE
}

type branch struct {
	condition *query
	body      []statement
}

// loop is the part that all loops share.
type loop struct {
	source
	scope *scope
	body  []statement
}

// whileLoop is WHILE or, without a condition, LOOP.
type whileLoop struct {
	loop
	condition *query
}

type integerLoop struct {
	loop
	counter      *variable
	from, to, by *query
	reverse      bool
}

type queryLoop struct {
	loop
	target into
	rows   command
}

type arrayLoop struct {
	loop
	target into
	slice  int
	array  *query
}

// jump is EXIT or CONTINUE.
type jump struct {
	source
	flow      flow
	target    *scope
	condition *query
}

// command is SQL that a statement runs. If dynamic is set, query is an expression that computes the SQL text.
type command struct {
	query   *query
	dynamic bool
	using   []*query
}

// sqlStatement is an SQL statement or EXECUTE.
type sqlStatement struct {
	source
	command
	into *into
}

type perform struct {
	source
	query *query
}

// callStatement is CALL or DO.
type callStatement struct {
	source
	query     *query
	arguments []argument
}

// argument is an argument of CALL.
type argument struct {
	name   string    // "" for a positional argument
	target reference // its variable is nil unless the argument is a plain variable or field
}

type returnStatement struct {
	source
	value *query // nil if the function returns its output parameters or nothing
}

type returnNext struct {
	source
	value *query // nil if the function has output parameters
}

type returnQuery struct {
	source
	rows command
}

type raise struct {
	source
	severity  sqlstate.Severity
	condition string // condition name or SQLSTATE as written; "" if there is none
	code      sqlstate.Code
	format    []string // the text around the placeholders; nil if there is no format
	arguments []*query
	options   []raiseOption
	again     bool // set for RAISE without parameters
}

type raiseOption struct {
	name  string
	value *query
}

type assert struct {
	source
	condition, message *query
}

type diagnostics struct {
	source
	stacked bool
	items   []diagnosticsItem
}

type diagnosticsItem struct {
	target reference
	name   string
}
