// Package builtin describes the built-in objects of PostgreSQL 15, as its catalogs list them after initdb:
// functions, operators and casts, and the columns, rows and view definitions of all other system catalogs.
//
// The package includes functions that seqd cannot execute. Name resolution must see every candidate that PostgreSQL
// sees; otherwise it could choose a different overload, or accept a call that PostgreSQL reports as ambiguous.
//
// The .tsv files are recorded from a PostgreSQL server by make generate. Do not edit them.
package builtin

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"seqd/engine"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// Origin says where a function comes from, if an earlier release of seqd lacked it.
type Origin uint8

// The origins of functions.
const (
	Original      Origin = iota // PostgreSQL 15, the first version of an extension, or the schema seqd.
	LaterPostgres               // PostgreSQL 16 to 18. The function is not in pg_proc.
	KeysUpdate                  // Version 1.1 of seqd_keys.
)

// YieldsToUsers reports whether a user's function with the same name and input types takes precedence. The user may
// have created it as a substitute, and an upgrade must not change what existing calls do.
func (f *Function) YieldsToUsers() bool { return f.Origin != Original }

// Function is a row of pg_proc.
type Function struct {
	OID uint32
	// Schema name; "" for an extension's function, whose schema is recorded in the database's catalog.
	Schema     string
	Extension  string
	Name       string
	Kind       byte // prokind: f (function), a (aggregate), w (window function) or p (procedure).
	Volatility byte // provolatile: i (immutable), s (stable) or v (volatile).
	Strict     bool
	Set        bool
	Origin     Origin
	Restricted bool        // Whether initdb revokes EXECUTE from PUBLIC.
	Variadic   pgtypes.OID // Element type of the variadic argument; 0 if there is none.
	Defaults   int
	Result     pgtypes.OID
	Args       []pgtypes.OID // Types of the input arguments.
	// Source is prosrc: the name of the C function, or "sql:name/arguments" for a function written in SQL. It is
	// the key under which the implementation is registered.
	Source string
	// Body is the text of a function written in SQL: a query, a RETURN expression, or a BEGIN ATOMIC block with one
	// query.
	Body string
	// Out lists the result columns of a function with OUT parameters or RETURNS TABLE.
	Out []OutArg
	// Params lists all parameters in declaration order.
	Params []Param
	// ArgNames lists the names of the input arguments. It is nil if they are unnamed.
	ArgNames    []string
	DefaultText string // Result of pg_get_expr(proargdefaults).
}

// Param is a parameter of a function. Mode is i (IN), o (OUT), b (INOUT), v (VARIADIC) or t (a column of RETURNS
// TABLE).
type Param struct {
	Name string
	Type pgtypes.OID
	Mode byte
}

// Table reports whether the function is declared RETURNS TABLE.
func (fn *Function) Table() bool {
	return len(fn.Params) > 0 && fn.Params[len(fn.Params)-1].Mode == 't'
}

// OutArg is an output column of a function.
type OutArg struct {
	Name string
	Type pgtypes.OID
}

// Operator is a row of pg_operator.
type Operator struct {
	OID                 uint32
	Name                string
	Left, Right, Result pgtypes.OID // Left is 0 for a prefix operator.
	Func                *Function
	Commutator, Negator uint32
	Hashes, Merges      bool
}

// Cast is a row of pg_cast.
type Cast struct {
	Source, Target pgtypes.OID
	Func           *Function // Conversion function, if Method is f.
	Context        byte      // castcontext: e (explicit), a (assignment) or i (implicit).
	Method         byte      // castmethod: f (function), b (binary coercible) or i (I/O conversion).
}

type castKey struct{ source, target pgtypes.OID }

type tables struct {
	functions     map[string][]*Function
	functionByOID map[uint32]*Function
	operators     map[string][]*Operator
	operatorByOID map[uint32]*Operator
	casts         map[castKey]*Cast
	allCasts      []*Cast
}

// load reads the tables on first use. They are never modified afterward. The fields of each line are in the order of
// pg_proc.h, pg_operator.h and pg_cast.h.
var load = sync.OnceValue(func() *tables {
	t := &tables{
		functions:     map[string][]*Function{},
		functionByOID: map[uint32]*Function{},
		operators:     map[string][]*Operator{},
		operatorByOID: map[uint32]*Operator{},
		casts:         map[castKey]*Cast{},
	}

	add := func(fn *Function) {
		name := fn.Name
		if fn.Schema != "pg_catalog" {
			name = fn.Schema + "." + name
		}
		t.functions[name] = append(t.functions[name], fn)
		t.functionByOID[fn.OID] = fn
	}

	lines("pg_proc", func(f []string) { add(newFunction(f)) })
	for _, fn := range own() {
		add(fn)
	}

	t.addLater(add)
	lines("pg_operator", func(f []string) {
		op := &Operator{
			OID:        num(f[0]),
			Name:       f[1],
			Left:       num(f[7]),
			Right:      num(f[8]),
			Result:     num(f[9]),
			Func:       t.functionByOID[num(f[12])],
			Commutator: num(f[10]),
			Negator:    num(f[11]),
			Hashes:     f[6] == "t",
			Merges:     f[5] == "t",
		}
		t.operators[op.Name] = append(t.operators[op.Name], op)
		t.operatorByOID[op.OID] = op
	})

	lines("pg_cast", func(f []string) {
		c := &Cast{
			Source:  num(f[1]),
			Target:  num(f[2]),
			Func:    t.functionByOID[num(f[3])],
			Context: f[4][0],
			Method:  f[5][0],
		}
		t.casts[castKey{c.Source, c.Target}] = c
		t.allCasts = append(t.allCasts, c)
	})

	return t
})

// OIDs of the languages internal and SQL.
const internalLanguage, sqlLanguage = "12", "14"

// newFunction reads a line of pg_proc.
func newFunction(f []string) *Function {
	fn := &Function{
		OID:        num(f[0]),
		Name:       f[1],
		Schema:     schemaNames[num(f[2])],
		Variadic:   num(f[7]),
		Kind:       f[9][0],
		Strict:     f[12] == "t",
		Set:        f[13] == "t",
		Volatility: f[14][0],
		Defaults:   int(num(f[17])),
		Result:     num(f[18]),
		Args:       nums(f[19]),
		Source:     f[25],
		Restricted: f[29] != null,
	}
	if f[23] != null {
		fn.DefaultText = f[23]
	}
	if f[4] != internalLanguage {
		fn.Source = "sql:" + fn.Name + "/" + f[16]
	}

	if f[4] == sqlLanguage {
		fn.Body = f[27]
		if fn.Body == null {
			fn.Body = f[25]
		}
	}

	fn.Result, _ = pgtypes.BaseOf(fn.Result)
	fn.names(nums(arrayText(f[20])), strings.ReplaceAll(arrayText(f[21]), " ", ""), quotedNames(f[22]))
	return fn
}

// arrayText returns the elements of a one-dimensional array, separated by spaces.
func arrayText(s string) string {
	if s == null {
		return ""
	}
	return strings.ReplaceAll(strings.Trim(s, "{}"), ",", " ")
}

// quotedNames parses an array of argument names, in which an empty name is written as "".
func quotedNames(s string) []string {
	names := strings.Fields(arrayText(s))
	for i := range names {
		names[i] = strings.Trim(names[i], `"`)
	}
	return names
}

// names divides the argument names into those of input and of output arguments.
func (fn *Function) names(types []pgtypes.OID, modes string, names []string) {
	if modes == "" {
		fn.ArgNames = names
		for i, t := range fn.Args {
			p := Param{Type: t, Mode: 'i'}
			if i < len(names) {
				p.Name = names[i]
			}
			fn.Params = append(fn.Params, p)
		}

		return
	}

	if types == nil {
		types = fn.Args
	}

	for i := range modes {
		name := ""
		if i < len(names) {
			name = names[i]
		}

		fn.Params = append(fn.Params, Param{Name: name, Type: types[i], Mode: modes[i]})
		switch modes[i] {
		case 'o', 't', 'b':
			fn.Out = append(fn.Out, OutArg{Name: name, Type: types[i]})
		}

		switch modes[i] {
		case 'i', 'b', 'v':
			fn.ArgNames = append(fn.ArgNames, name)
		}
	}
}

func num(s string) uint32 {
	n, err := strconv.ParseUint(s, 10, 32)
	if err != nil {
		panic("builtin: " + err.Error())
	}
	return uint32(n)
}

func nums(s string) []uint32 {
	var out []uint32
	for f := range strings.FieldsSeq(s) {
		out = append(out, num(f))
	}
	return out
}

// Functions returns the functions in pg_catalog with the given name.
func Functions(name string) []*Function { return load().functions[name] }

// FunctionsIn returns the functions in schema with the given name.
func FunctionsIn(schema, name string) []*Function {
	if schema != "pg_catalog" {
		name = schema + "." + name
	}
	return load().functions[name]
}

// DisplayName returns the function's name as regproc displays it. The name is schema-qualified if the function is
// overloaded or not in pg_catalog.
func (fn *Function) DisplayName() string {
	name := parser.QuoteIdent(fn.Name)
	if fn.Schema != "pg_catalog" || !slices.Equal(WithoutLaterOverloads(Functions(fn.Name)), []*Function{fn}) {
		name = fn.Schema + "." + name
	}
	return name
}

// AllFunctions returns the functions of all schemas, in unspecified order.
func AllFunctions() []*Function { return slices.Collect(maps.Values(load().functionByOID)) }

// FunctionByOID returns the function with the given OID.
func FunctionByOID(oid uint32) (*Function, bool) {
	f, ok := load().functionByOID[oid]
	return f, ok
}

// Operators returns the operators with the given name.
func Operators(name string) []*Operator { return load().operators[name] }

// OperatorByOID returns the operator with the given OID.
func OperatorByOID(oid uint32) (*Operator, bool) {
	o, ok := load().operatorByOID[oid]
	return o, ok
}

// FindCast returns the cast from one type to another.
func FindCast(source, target pgtypes.OID) (*Cast, bool) {
	c, ok := load().casts[castKey{source, target}]
	if !ok && engine.IsExtensionType(engine.OID(max(source, target))) {
		c, ok = extensions().casts[castKey{source, target}]
	}
	return c, ok
}

// Preload reads the tables that are otherwise read at first use. That takes about 30 ms, which the first statement
// would have to wait for.
func Preload() {
	load()
	relations()
	extensions()
}
