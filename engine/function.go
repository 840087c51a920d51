package engine

import "seqd/engine/acl"

// ClassFunction is the class of user-defined functions and procedures (pg_proc).
const ClassFunction Class = 1255

// Languages of user-defined functions.
const (
	LanguageSQL     = "sql"
	LanguagePLpgSQL = "plpgsql"
)

// Function is a user-defined function or procedure, a row of pg_proc. The engine stores the body as text and never
// runs it.
//
// Invariant: no two functions in a schema have the same name and the same input types.
type Function struct {
	OID      OID
	Schema   OID
	Name     string
	Owner    OID
	ACL      acl.ACL
	Version  uint64
	Language string // a function in a language that seqd lacks is stored, and fails when it is called
	Body     string // prosrc

	Procedure       bool
	Volatility      byte // provolatile: 'i', 's' or 'v'
	Parallel        byte // proparallel: 's', 'r' or 'u'
	Strict          bool
	SecurityDefiner bool
	Leakproof       bool
	Cost, Rows      float32
	Settings        []Parameter // SET clauses (proconfig)

	Params []FunctionParam // all parameters in declaration order, including the columns of RETURNS TABLE
	// Result is prorettype: record if there are several output parameters, and void for a procedure without any.
	// Like FunctionParam.Type, it is the declared type.
	Result     OID
	ReturnsSet bool
}

// FunctionParam is a parameter of a Function.
type FunctionParam struct {
	Name string
	// Type is the declared type. It can be a domain, a pseudo-type or the row type of a table.
	Type    OID
	Mode    byte   // 'i' (IN), 'o' (OUT), 'b' (INOUT), 'v' (VARIADIC) or 't' (a column of RETURNS TABLE)
	Default string // stored expression, in the form of Constraint.Check; "" if there is none
}

// IsInput reports whether a call of a function passes a value for the parameter.
func (p *FunctionParam) IsInput() bool { return p.Mode == 'i' || p.Mode == 'b' || p.Mode == 'v' }

// IsOutput reports whether the parameter is part of the function's result.
func (p *FunctionParam) IsOutput() bool { return p.Mode == 'o' || p.Mode == 'b' || p.Mode == 't' }
