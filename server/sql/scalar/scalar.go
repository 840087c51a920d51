// Package scalar implements the PostgreSQL functions that depend only on their arguments: arithmetic, comparisons,
// strings, patterns and dates. They are registered under the name of the C function in pg_proc.prosrc, so one entry
// covers every SQL name, operator and cast that PostgreSQL maps to that C function.
package scalar

import (
	"maps"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// Value is a datum.
type Value = pgtypes.Value

// Func implements a function. A strict function is never called with a NULL argument. The args slice belongs to the
// caller and must not be retained. A Func cannot be interrupted, so its arguments are limited to
// meter.MaxUnmetered bytes unless it is in AnySize.
type Func func(args []Value) (Value, error)

// Functions maps pg_proc.prosrc (or "sql:name/arguments") to the function's implementation.
var Functions = map[string]Func{}

// add is called at start only.
func add(list map[string]Func) { maps.Copy(Functions, list) }

// MeteredFunc implements a function that accepts arguments of any size, or that can turn small arguments into much
// work or a large result. It must count its work and memory with m.
type MeteredFunc func(m *meter.Meter, args []Value) (Value, error)

// Metered is like Functions, for the functions that use a Meter.
var Metered = map[string]MeteredFunc{}

func addMetered(list map[string]MeteredFunc) { maps.Copy(Metered, list) }

// AnySize marks the entries of Functions that need no Meter for large arguments, because they allocate nothing and
// at most compare or search memory.
var AnySize = map[string]bool{}

func addAnySize(list map[string]Func) {
	for source, fn := range list {
		Functions[source] = fn
		AnySize[source] = true
	}
}

var divisionByZero = sqlstate.New(sqlstate.DivisionByZero, "division by zero")

func outOfRange(typ string) error {
	return sqlstate.Errorf(sqlstate.NumericValueOutOfRange, "%s out of range", typ)
}

func text(s string) (Value, error)  { return pgtypes.NewText(s), nil }
func integer(n int) (Value, error)  { return pgtypes.NewInt(int64(n)), nil }
func boolean(b bool) (Value, error) { return pgtypes.NewBool(b), nil }
