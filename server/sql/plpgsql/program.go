// Package plpgsql implements PL/pgSQL, PostgreSQL's procedural language, as an interpreter of a syntax tree.
//
// The package parses and executes only the procedural statements. Every expression and SQL statement is passed as
// text to an spi.Session, which analyzes it when it first runs. Errors have PostgreSQL's SQLSTATE, message and
// CONTEXT. Cursors and transaction control are rejected when a function is compiled.
//
// Compile turns a function's body into a Program (compile*.go, ast.go, scope.go). Program.Run executes it in a frame,
// which holds the variables of one call (frame.go, exec*.go). query.go connects the variables to SQL.
//
// Invariants:
//   - A Program belongs to one session and is not safe for concurrent use. It may be run recursively.
//   - Every statement and every iteration of a loop checks for cancellation.
//   - The values of all variables are charged to the session's memory account while the call runs.
package plpgsql

import (
	"seqd/engine"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// blockName is the name of a DO block in messages.
const blockName = "inline_code_block"

// Program is a compiled function. It is valid for one set of parameter types, and until the catalog changes.
type Program struct {
	function  *engine.Function
	signature string // the function's name in messages; "" if it is compiled only to validate it
	result    spi.Type
	body      *block
	variables []*variable
	inputs    []*variable
	outputs   []*variable
	found     *variable
	trigger   []*variable // in the order of triggerVariables
	queries   []*query
	size      int // approximate memory use in bytes, without the prepared statements
	depth     int // deepest nesting of statements

	conflict          spi.Conflict
	printStrictParams bool
}

// Compile compiles the function that call names, for the types of that call.
func Compile(s spi.Session, call *spi.Call) (*Program, error) {
	return compile(s, call, s.Signature(call.Function), false)
}

// Validate checks the syntax of a function's body and the types of its variables, as CREATE FUNCTION does.
func Validate(s spi.Session, fn *engine.Function) error {
	call := &spi.Call{Function: fn, Params: make([]spi.Type, len(fn.Params))}
	var err error
	for i, p := range fn.Params {
		if call.Params[i], err = s.TypeByOID(exampleOf(p.Type)); err != nil {
			return err
		}
	}

	if call.Result, err = s.TypeByOID(exampleOf(fn.Result)); err != nil {
		return err
	}

	_, err = compile(s, call, "", true)
	return err
}

// exampleOf returns a type that can stand for a polymorphic type during validation.
func exampleOf(declared engine.OID) engine.OID {
	if !pgtypes.IsPolymorphic(pgtypes.OID(declared)) {
		return declared
	}

	switch t, _ := pgtypes.TypeByOID(pgtypes.OID(declared)); t.Name {
	case "anyarray", "anycompatiblearray":
		return engine.OID(pgtypes.ArrayOf(pgtypes.Int4))
	}

	return engine.OID(pgtypes.Int4)
}

// RunBlock executes the body of a DO statement.
func RunBlock(s spi.Session, body string) error {
	call := &spi.Call{
		Function: &engine.Function{Name: blockName, Body: body, Volatility: 'v', Result: engine.OID(pgtypes.Void)},
		Result:   scalar(pgtypes.Void),
	}

	p, err := compile(s, call, blockName, true)
	if err != nil {
		return err
	}
	defer p.Close()

	account := s.Budget().Open()
	defer account.Close()

	if err := account.Take(p.size); err != nil {
		return err
	}

	_, err = p.Run(s, call)
	return err
}

// Size returns the approximate memory use of the program in bytes. Its prepared statements are charged separately.
func (p *Program) Size() int { return p.size }

// Close releases the program's prepared statements. A statement that is running is released when it completes.
func (p *Program) Close() {
	for _, q := range p.queries {
		q.discard()
	}
}

func (p *Program) isTrigger() bool { return pgtypes.OID(p.function.Result) == pgtypes.Trigger }

func (p *Program) returnsVoid() bool { return p.result.OID == pgtypes.Void }

func scalar(oid pgtypes.OID) spi.Type { return spi.Type{OID: oid, Typmod: -1} }

func isRow(t *spi.Type) bool { return t.OID == pgtypes.Record }

// Types of special variables and of the operands of statements.
var (
	boolType   = scalar(pgtypes.Bool)
	intType    = scalar(pgtypes.Int4)
	bigintType = scalar(pgtypes.Int8)
	textType   = scalar(pgtypes.Text)
	nameType   = scalar(pgtypes.Name)
	recordType = scalar(pgtypes.Record)
)
