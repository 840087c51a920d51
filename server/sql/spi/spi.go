// Package spi defines the boundary between user-defined code and the SQL engine. It is named after PostgreSQL's
// server programming interface.
//
// Calls cross the boundary in both directions. The executor passes a Call to the session, which runs the function's
// body in its language. The body in turn runs SQL statements through the Session. All of this happens on the
// session's goroutine, inside its transaction, and never while the Raft log is applied.
package spi

import (
	"errors"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/meter"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// Type is the type of a variable, a parameter or a column.
type Type struct {
	// OID is the type of the values: the base type of a domain, and pgtypes.Record for every row.
	OID    pgtypes.OID
	Typmod int32       // -1 if there is no type modifier
	Domain pgtypes.OID // the declared domain, or 0
	Table  engine.OID  // the table or view whose row type this is, or 0
	Fields []Field     // the fields of a row; nil if they are not known until there is a value
}

// Equal reports whether two types are the same, including the names and types of their fields.
func (t *Type) Equal(other *Type) bool {
	return t.OID == other.OID && t.Typmod == other.Typmod && t.Domain == other.Domain && t.Table == other.Table &&
		slices.EqualFunc(t.Fields, other.Fields, func(a, b Field) bool {
			return a.Name == b.Name && a.Type.Equal(&b.Type)
		})
}

// Field is a field of a row, or a column of a result. Dropped columns are omitted.
type Field struct {
	Name string
	Type Type
}

// Session runs SQL on behalf of a function. The errors of its methods, and those of its statements and results, are
// of the type *sqlstate.Error, except for ErrTransaction and ErrCopy.
type Session interface {
	// Prepare parses SQL text. The statements are analyzed when they first run, and again whenever the catalog or
	// the settings require it. vars may be nil. Errors carry a position in text.
	Prepare(text string, vars Variables) (Statement, error)
	// ResolveType resolves a type name, which can be the name of a table or view.
	ResolveType(name *parser.TypeName) (Type, error)
	// TypeByOID returns the Type for a declared type, such as engine.FunctionParam.Type.
	TypeByOID(declared engine.OID) (Type, error)
	// RowType returns the row type of a table or view, for %ROWTYPE and %TYPE.
	RowType(name parser.RangeVar) (Type, error)
	// Cast converts a value as a PL/pgSQL assignment does: by an assignment cast if there is one, and otherwise
	// through the text form. It applies the type modifier and checks the domain. Rows are converted by position.
	Cast(v pgtypes.Value, from, to Type) (pgtypes.Value, error)
	// Store returns a copy of an array in which one element or a slice is replaced, as UPDATE … SET a[i] = part
	// does. If a subscript is a slice, part is an array.
	Store(array pgtypes.Value, typ Type, subscripts []Subscript, part pgtypes.Value) (pgtypes.Value, error)
	// TypeName returns a type's name for messages, without the type modifier.
	TypeName(typ Type) string
	// Signature returns a function's name and input types, in the form of the type regprocedure.
	Signature(fn *engine.Function) string
	// Text returns the output form of a value that is not NULL.
	Text(v pgtypes.Value, typ Type) (string, error)
	// Subtransaction calls run. If run fails, it undoes run's changes, releases its locks and restores the settings.
	// It returns run's error in the form that a client would receive. catchable is false for an error that no
	// exception handler may see, such as the termination of the session or an unknown outcome (40003).
	Subtransaction(run func() error) (err *sqlstate.Error, catchable bool)
	// Notice sends a message to the client and the server log, subject to their minimum levels. If the message has
	// no CONTEXT, the client receives the call stack as its CONTEXT.
	Notice(n *sqlstate.Error)
	// Setting returns the current value of a setting.
	Setting(name string) (string, error)
	// Interrupted returns an error if the statement has been canceled. It also lets other sessions run. Every loop
	// calls it once per iteration.
	Interrupted() error
	// Budget returns the session's memory account, or nil if there are no limits.
	Budget() *budget.SessionAccount
	// Meter returns the meter for long computations, and Strings returns the settings for string literals.
	Meter() *meter.Meter
	Strings() parser.Strings
	// QueryText returns the client's query, to which the position of an error refers. It returns "" while a
	// Statement is running.
	QueryText() string
	// Stack returns the session's stack of running functions.
	Stack() *Stack
}

// Errors of Statement.Run for the statements that no function may run. Each language has its own message for them.
var (
	ErrTransaction = errors.New("transaction control is not allowed inside a function")
	ErrCopy        = errors.New("COPY from or to the client is not allowed inside a function")
)

// Subscript is one subscript of an assignment to an array. A bound is nil if it was omitted. A subscript that is not
// a slice has only an upper bound.
type Subscript struct {
	Lower, Upper *int64
	Slice        bool
}

// Variables resolves the references to a function's variables while a statement is analyzed. Each distinct
// reference gets a slot, which is its index in the arguments of Statement.Run.
type Variables interface {
	// Named resolves a dotted name, such as x, label.x, new.id or label.rec.field. The slot holds the value of the
	// whole name. For rec.*, the analyzer resolves rec and expands the fields of its type. The analyzer ignores
	// err, which reports a record that lacks the field, if the name matches a column.
	Named(names []string) (v Variable, found bool, err error)
	// Numbered resolves $n, where n starts at 1.
	Numbered(n int) (v Variable, found bool)
	// Conflict returns the rule for a name that is both a variable and a column.
	Conflict() Conflict
}

// Variable is a resolved reference to a variable.
type Variable struct {
	Slot int
	Type Type
}

// Conflict is a rule for a name that is both a variable and a column (plpgsql.variable_conflict).
type Conflict byte

// Rules for conflicting names. Functions in the language SQL have the rule UseColumn.
const (
	Ambiguous Conflict = iota
	UseVariable
	UseColumn
)

// Statement is prepared SQL text. An expression is prepared as a SELECT. A Statement may be run recursively. Its
// memory is charged to the session until it is closed. If the type of a variable changes, as the fields of a record
// can, the caller must close the Statement and prepare it again.
type Statement interface {
	// Run executes the statement. It calls args after the analysis, when all slots are known. If the text has
	// several statements, the result is that of the last one. If readOnly is set, as it is for a function that is
	// not volatile, the statement uses the snapshot of the calling query, and anything but a plain SELECT fails.
	Run(args func() ([]pgtypes.Value, error), readOnly bool) (Result, error)
	// Close releases the statement's memory.
	Close()
}

// Result is the result of a Statement. A plain SELECT computes each row when Next is called, and other statements
// may run between those calls. Every other statement has completed when Run returns.
type Result interface {
	// Tag returns the command tag without a row count, such as SELECT, INSERT or CREATE TABLE.
	Tag() string
	// Columns returns the result columns, or nil if the statement returns no rows. A SELECT without columns returns
	// an empty slice that is not nil.
	Columns() []Field
	// Next returns the next row, or nil after the last row. The slice is reused by the next call.
	Next() ([]pgtypes.Value, error)
	// Count returns the number of rows that the statement has changed or, for a SELECT, has returned so far.
	Count() uint64
	// Procedure returns the procedure that a CALL has run, or nil for any other statement.
	Procedure() *engine.Function
	// Close releases the result. It must be called, and may be called more than once.
	Close()
}

// Call is one call of a user-defined function or procedure. The caller has checked the EXECUTE privilege, supplied
// the defaults, and handled NULL arguments of a strict function.
type Call struct {
	Function *engine.Function
	Args     []pgtypes.Value // one for each input parameter
	// Params has the type of each of Function.Params, and Result is the type of the result or of each row of a set.
	// Polymorphic types are resolved. Result is a row if there are several output parameters, or if a procedure has
	// any.
	Params []Type
	Result Type
	// Emit receives the rows of a set-returning function, as values of the type Result.
	Emit    func(pgtypes.Value) error
	Cursor  *Cursor      // set if the caller accepts the rows of a set one at a time
	Trigger *TriggerData // set if a trigger fired
	// IndexKey is set if an expression of an index makes the call.
	IndexKey bool
}

// TriggerData describes the event that fired a trigger. The result of the Call is a value of the type Row, or NULL.
type TriggerData struct {
	Trigger  *engine.Trigger
	Table    *engine.Table
	Schema   string             // name of the table's schema
	Event    engine.TriggerType // one of TriggerInsert, TriggerUpdate, TriggerDelete and TriggerTruncate
	Row      Type
	Old, New pgtypes.Value // NULL if the event has no such row
}

// Cursor lets a set-returning function compute each row only when the caller needs it. A function that supports this
// sets the fields and returns without emitting a row. The caller then repeats the Call for each row.
type Cursor struct {
	// Fetch emits the next row, if there is one. It replaces the function's body in the repeated calls.
	Fetch func() error
	// Close releases the function's query. It can be called more than once.
	Close func()
}
