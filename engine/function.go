package engine

import (
	"slices"

	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
)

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
	Binary   string // probin: the object file of a function in the language C
	// Standard is the SQL-standard body, or nil if the body is a string. Its Query is the text of RETURN or BEGIN
	// ATOMIC, and its names are bound like those of a view. Body is then empty.
	Standard *View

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

// Key implements Object.
func (f *Function) Key() Key { return Key{Class: ClassFunction, OID: f.OID} }

func (f *Function) version() uint64 { return f.Version }

func (f *Function) at(version uint64) Object {
	next := *f
	next.Version = version
	return &next
}

func (f *Function) size() int {
	n := len(f.Name) + aclSize(f.ACL) + len(f.Language) + len(f.Body) + len(f.Binary) + f.Standard.size()
	for _, p := range f.Settings {
		n += 32 + len(p.Name) + len(p.Value)
	}

	for i := range f.Params {
		n += len(f.Params[i].Name) + len(f.Params[i].Default)
	}

	return n
}

// Source returns the body as it was written.
func (f *Function) Source() string {
	if f.Standard != nil {
		return f.Standard.Query
	}
	return f.Body
}

// Noun returns "function" or "procedure".
func (f *Function) Noun() string {
	if f.Procedure {
		return "procedure"
	}
	return "function"
}

// DefaultFunctionRows is the default of the option ROWS for a set-returning function.
const DefaultFunctionRows = 1000

// DefaultCost returns the default of the option COST, which depends on the language.
func (f *Function) DefaultCost() float32 {
	if f.Language == "c" || f.Language == "internal" {
		return 1
	}
	return 100
}

// InputTypes returns the declared types of the input parameters (proargtypes).
func (f *Function) InputTypes() (list []OID) {
	for i := range f.Params {
		if f.Params[i].IsInput() {
			list = append(list, f.Params[i].Type)
		}
	}
	return list
}

// ErrFunctionExists returns the error for a duplicate function.
func ErrFunctionExists(name string) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.DuplicateFunction, "function \"%s\" already exists with same argument types", name)
}

// FunctionByOID returns the user-defined function or procedure with the given OID.
func (d *Database) FunctionByOID(oid OID) (*Function, bool) { return denseGet(d.functions, oid) }

// Functions yields all user-defined functions and procedures in OID order.
func (d *Database) Functions(yield func(*Function) bool) {
	denseAll(d.functions, func(_ OID, f *Function) bool { return yield(f) })
}

// FunctionCount returns the number of user-defined functions and procedures.
func (d *Database) FunctionCount() int { return denseLen(d.functions) }

// FunctionsNamed returns the functions and procedures with the given schema and name, in OID order. If schema is
// InvalidOID, it searches all schemas.
func (d *Database) FunctionsNamed(schema OID, name string) (list []*Function) {
	if d.functions.root == nil {
		return nil
	}

	d.named.eachSecond(functionNameKey(schema, name), func(oid OID) bool {
		if f, ok := denseGet(d.functions, oid); ok && f.Name == name && (schema == InvalidOID || f.Schema == schema) {
			list = append(list, f)
		}
		return true
	})

	return list
}

// Function returns the function or procedure with the given schema, name and input types.
func (d *Database) Function(schema OID, name string, inputs []OID) (*Function, bool) {
	for _, f := range d.FunctionsNamed(schema, name) {
		if slices.Equal(f.InputTypes(), inputs) {
			return f, true
		}
	}
	return nil, false
}

// functionNameKey returns the hash under which Database.named lists a function. Functions share that index, so that
// a database without functions has no empty index to copy with each change.
func functionNameKey(schema OID, name string) OID {
	return ConstraintNameKey(relationName(schema, name))
}
