package builtin

import (
	"maps"
	"slices"
)

// AllExtensionFunctions returns the functions of all extensions, in no particular order.
func AllExtensionFunctions() []*Function {
	return slices.Concat(slices.Collect(maps.Values(extensions().functions))...)
}
