// Package function implements the built-in SQL functions that seqd supports. It is independent of query execution.
//
// An implementation is registered under the function's Source, which is the name of the C function in
// pg_proc.prosrc. One implementation therefore covers every SQL name, operator and cast that PostgreSQL maps to
// that C function. To add a function:
//
//   - Find its line in server/sql/builtin/recorded/pg_proc.tsv, and note its prosrc.
//   - Implement it in the file for its topic. If it depends only on its arguments, put it in package scalar.
//     Otherwise put it in this package, as a Func or a SetFunc.
//   - Add it to the list that the file's init function passes to add (in scalar), register or registerSets.
//     Such a function accepts at most 256 KiB of arguments. To lift that limit, or if small arguments can cause
//     much work or a large result, use a Meter (see package meter) and add the function with addMetered,
//     registerAnySize or registerAnySizeSets. TestEveryFunctionIsBounded in package query checks all functions.
//   - Add a case to a file in testdata/scenarios, and record the expected output from PostgreSQL.
//
// Aggregates are registered by SQL name in the aggregates map. Window functions need the executor's rows, so they
// are in package query.
package function

import (
	"slices"
	"strings"

	"seqd/server/sql/builtin"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/scalar"
)

// Value is a value of any SQL type.
type Value = pgtypes.Value

// Call holds the information about a function call that is known before execution. All executions of a plan share
// it.
type Call struct {
	Fn     *builtin.Function
	Result pgtypes.OID
	// Args lists the actual types of the arguments, which resolve "any" and the polymorphic types.
	Args []pgtypes.OID
	// Variadic is set if the last argument is an array passed with the VARIADIC keyword.
	Variadic bool
	// Column is set if the first argument is a column reference.
	Column bool
	// Out lists the columns of the result, if the result is a row.
	Out []builtin.OutArg
	// Record lists the columns from the column definition list of a function that returns record. Their names are
	// in Out.
	Record []RecordColumn
	// SequenceName is set for seqd.suspended_sequences if the query accepts only the sequences with this name.
	SequenceName string
}

// RecordColumn is a column of a column definition list.
type RecordColumn struct {
	Type   pgtypes.OID
	Typmod int32
	// Fit coerces a value to the length that Typmod specifies. It is nil if there is no such coercion.
	Fit func(s Session, v Value) (Value, error)
	// Domain is the domain of a column in a column definition list, or 0.
	Domain pgtypes.OID
	// Check, if not nil, applies the constraints of the column's type to a value from a JSON document.
	Check func(s Session, v Value) (Value, error)
}

// Func computes a function's result. A strict function is never called with a NULL argument. The args slice belongs
// to the caller and must not be retained.
type Func func(s Session, c *Call, args []Value) (Value, error)

// Pure is a function that depends only on its arguments.
type Pure = scalar.Func

// SetFunc starts a call of a set-returning function.
type SetFunc func(s Session, c *Call, args []Value) (Set, error)

// Set yields the results of a set-returning function, one per call. ok is false after the last result.
type Set func() (v Value, ok bool, err error)

// Implementation implements a function in pg_proc. Exactly one of Pure, Metered, Func and Set is non-nil.
type Implementation struct {
	Pure    Pure
	Metered scalar.MeteredFunc
	Func    Func
	Set     SetFunc
	// AnySize is set if the function counts its work and memory with a Meter, or needs none. Otherwise the executor
	// rejects arguments of more than meter.MaxUnmetered bytes.
	AnySize bool
}

// implementations maps builtin.Function.Source to the function's implementation.
var implementations = map[string]*Implementation{}

// register adds functions that need their Session or their Call. Like registerPure and registerSets, it is called from
// the init functions of this package.
func register(list map[string]Func) {
	for source, fn := range list {
		implementations[source] = &Implementation{Func: fn}
	}
}

// registerPure adds functions that need nothing but their arguments.
func registerPure(list map[string]Pure) {
	for source, fn := range list {
		implementations[source] = &Implementation{Pure: fn}
	}
}

// registerMetered adds functions that depend only on their arguments and use a Meter.
func registerMetered(list map[string]scalar.MeteredFunc) {
	for source, fn := range list {
		implementations[source] = &Implementation{Metered: fn, AnySize: true}
	}
}

// registerAnySize is like register, for functions that accept arguments of any size.
func registerAnySize(list map[string]Func) {
	for source, fn := range list {
		implementations[source] = &Implementation{Func: fn, AnySize: true}
	}
}

// registerAnySizeSets is like registerSets, for functions that accept arguments of any size.
func registerAnySizeSets(list map[string]SetFunc) {
	for source, fn := range list {
		implementations[source] = &Implementation{Set: fn, AnySize: true}
	}
}

// registerSets adds functions that return sets.
func registerSets(list map[string]SetFunc) {
	for source, fn := range list {
		implementations[source] = &Implementation{Set: fn}
	}
}

// Find returns a function's implementation, or nil if there is none.
func Find(fn *builtin.Function) *Implementation {
	if impl, ok := implementations[fn.Source]; ok {
		if slices.Contains(printsSQL, fn.Source) {
			return quotingAll(*impl)
		}
		return impl
	}
	if pure, ok := scalar.Functions[fn.Source]; ok {
		return &Implementation{Pure: pure, AnySize: scalar.AnySize[fn.Source]}
	}
	if metered, ok := scalar.Metered[fn.Source]; ok {
		return &Implementation{Metered: metered, AnySize: true}
	}
	if strings.HasPrefix(fn.Source, "pg_stat_get_") {
		return statistic(fn)
	}
	if strings.HasSuffix(fn.Source, "send") && fn.Result == pgtypes.Bytea && len(fn.Args) == 1 {
		return &Implementation{Func: send, AnySize: true}
	}

	return nil
}

// RecordOf returns a row value with a function's output columns.
func RecordOf(out []builtin.OutArg, row []Value) Value {
	r := &pgtypes.RecordValue{Fields: append([]Value(nil), row[:len(out)]...)}
	for _, o := range out {
		r.Types = append(r.Types, o.Type)
		r.Names = append(r.Names, o.Name)
	}
	return pgtypes.NewRecord(r)
}

// send implements the send functions of all types, such as int4send. They return a value's binary format.
func send(s Session, c *Call, a []Value) (Value, error) {
	b, err := s.Style().AppendBinary(nil, nil, c.Args[0], a[0])
	return pgtypes.NewText(meter.String(b)), err
}

// FindInRange returns the implementation of an in_range function, which RANGE window frames use.
func FindInRange(fn *builtin.Function) *Implementation {
	if fn.Args[0] == pgtypes.Timestamptz {
		return &Implementation{Func: inRangeZoned}
	}
	return &Implementation{Pure: scalar.RangeTests[fn.Source]}
}

// inRangeZoned implements in_range for timestamptz. The length of a day depends on the session's time zone.
func inRangeZoned(s Session, _ *Call, args []Value) (Value, error) {
	return scalar.InRangeByInterval(args, pgtypes.Timestamptz,
		func(a []Value) (Value, error) { return shiftZoned(s, a[0], a[1], 1) },
		func(a []Value) (Value, error) { return shiftZoned(s, a[0], a[1], -1) })
}

// FindUnicode returns the implementation of a function for a database whose LC_CTYPE is not C. It returns nil if the
// function does not depend on LC_CTYPE.
func FindUnicode(fn *builtin.Function) *Implementation {
	if metered, ok := scalar.UnicodeFunctions[fn.Source]; ok {
		return &Implementation{Metered: metered, AnySize: true}
	}

	if ascii := Find(fn); ascii != nil && takesPattern(fn) {
		return withPattern(ascii, scalar.UnicodePattern)
	}

	return nil
}

// ForStored adapts the implementation of a function to a stored definition, whose regular expressions may have Go's
// syntax.
func ForStored(fn *builtin.Function, impl *Implementation) *Implementation {
	if !takesPattern(fn) {
		return impl
	}
	return withPattern(impl, scalar.StoredPattern)
}

// takesPattern reports whether the second argument of a function is a regular expression.
func takesPattern(fn *builtin.Function) bool {
	return strings.Contains(fn.Source, "regex") && len(fn.Args) >= 2
}

// withPattern returns an implementation that calls plain with the arguments that adapt returns.
func withPattern(plain *Implementation, adapt func([]Value) []Value) *Implementation {
	impl := *plain
	if plain.Metered != nil {
		impl.Metered = func(m *meter.Meter, a []Value) (Value, error) { return plain.Metered(m, adapt(a)) }
	}
	if plain.Set != nil {
		impl.Set = func(s Session, c *Call, a []Value) (Set, error) { return plain.Set(s, c, adapt(a)) }
	}

	return &impl
}
