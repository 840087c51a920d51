package query

import (
	"slices"

	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
)

// catchOpaque runs f. If f tries to interpret an opaque value, catchOpaque returns that error (see
// pgtypes.ThrowOpaque).
func catchOpaque(f func() error) (err error) {
	defer pgtypes.CatchOpaque(&err)
	return f()
}

// rangeAmong returns the first range or multirange type in the list, or 0 if there is none.
func rangeAmong(types ...pgtypes.OID) pgtypes.OID {
	for _, typ := range types {
		if category(typ) == 'R' {
			return typ
		}
	}
	return 0
}

// takesRange reports whether a function has a parameter of type anyrange or anymultirange. Overload resolution never
// selects such a function, so the caller reports it as unsupported instead of missing.
func takesRange(fn *builtin.Function) bool {
	return slices.Contains(fn.Args, pgtypes.AnyRange) || slices.Contains(fn.Args, pgtypes.AnyMultirange)
}
