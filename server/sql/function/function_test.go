package function

import (
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/server/sql/builtin"
	"seqd/server/sql/scalar"
)

// TestFunctionsAreOfPostgreSQL finds implementations that can never be called, because no function in pg_proc has their
// name as its source. Package scalar registers whole families of functions, so it has many such names.
func TestFunctionsAreOfPostgreSQL(t *testing.T) {
	known := map[string]bool{}
	for _, fn := range append(builtin.AllFunctions(), builtin.KeysFunctions()...) {
		known[fn.Source] = true
	}

	for source := range implementations { // Some of the functions of extensions are implemented here too.
		for _, fn := range builtin.ExtensionFunctions(source) {
			known[fn.Source] = true
		}
	}

	for _, fn := range builtin.ExtensionFunctions("gen_random_uuid") {
		known[fn.Source] = true
	}

	for source := range implementations {
		if !known[source] {
			t.Errorf("%s: no function has this source", source)
		}
	}
}

// TestFunctionsHaveOneImplementation checks that no source is registered twice, because one of the two implementations
// would never run.
func TestFunctionsHaveOneImplementation(t *testing.T) {
	for source := range implementations {
		if scalar.Functions[source] != nil || scalar.Metered[source] != nil {
			t.Errorf("%s is in package scalar, too", source)
		}
	}

	for source := range scalar.Metered {
		if scalar.Functions[source] != nil {
			t.Errorf("%s is registered with and without a Meter", source)
		}
	}
}
