package query

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
)

// unsupportedFunctions is the number of user-callable functions in pg_proc that fail with 0A000.
// It must not increase. Lower it when you add a function. docs/differences.md summarizes the missing
// functions.
const unsupportedFunctions = 803

// slack is the number of functions that can be added before unsupportedFunctions must be lowered.
const slack = 25

// internalTypes are the types that mark functions that only the server itself calls.
var internalTypes = []string{"internal", "trigger", "event_trigger", "language_handler",
	"fdw_handler", "index_am_handler", "table_am_handler", "tsm_handler"}

// TestUnsupportedFunctions counts the unsupported functions, and lists them with -v.
func TestUnsupportedFunctions(t *testing.T) {
	groups := map[string][]string{}
	n := 0
	for _, fn := range builtin.AllFunctions() {
		if fn.Kind != 'f' || fn.Schema != "pg_catalog" || internal(fn) || supported(fn) {
			continue
		}
		n++
		group := groupOf(fn)
		groups[group] = append(groups[group], fn.Name)
	}

	if n > unsupportedFunctions {
		t.Errorf("%d functions are unsupported, want at most %d", n, unsupportedFunctions)
	}
	if n < unsupportedFunctions-slack {
		t.Errorf("only %d functions are unsupported: lower the bound of %d", n, unsupportedFunctions)
	}

	var lines []string
	for group, names := range groups {
		slices.Sort(names)
		lines = append(lines, fmt.Sprintf("%4d %s: %s", len(names), group, strings.Join(slices.Compact(names), " ")))
	}

	slices.Sort(lines)
	t.Log("unsupported:\n" + strings.Join(lines, "\n"))
}

func internal(fn *builtin.Function) bool {
	for _, typ := range append(slices.Clone(fn.Args), fn.Result) {
		if slices.Contains(internalTypes, pgtypes.Format(typ)) {
			return true
		}
	}
	return slices.Contains(fn.Args, pgtypes.Cstring) || fn.Result == pgtypes.Cstring
}

// TestSetFunctionsReturnSets checks that exactly the set-returning functions are implemented as SetFuncs.
func TestSetFunctionsReturnSets(t *testing.T) {
	for _, fn := range builtin.AllFunctions() {
		c := &callExpr{Fn: fn}
		if fn.Body != "" || (&analyzer{}).bind(c) != nil {
			continue
		}
		if (fn.Set && c.impl.Set == nil) ||
			(!fn.Set && c.impl.Pure == nil && c.impl.Metered == nil && c.impl.Func == nil) {
			t.Errorf("%s: returns a set: %t, and its implementation is for the other kind",
				signature([]string{fn.Name}, nil, fn.Args), fn.Set)
		}
	}
}

// supported reports whether bind finds an implementation. A function written in SQL always counts as
// supported, although it may call unsupported ones.
func supported(fn *builtin.Function) bool {
	if fn.Body != "" {
		return true
	}
	return (&analyzer{}).bind(&callExpr{Fn: fn}) == nil
}

// groupOf categorizes an unsupported function by the first largely unsupported type in its signature,
// or else by the prefix of its name.
func groupOf(fn *builtin.Function) string {
	for _, typ := range append(slices.Clone(fn.Args), fn.Result) {
		switch name := strings.TrimSuffix(pgtypes.Format(typ), "[]"); name {
		case "point", "lseg", "path", "box", "polygon", "line", "circle":
			return "geometric types"
		case "tsvector", "tsquery", "regconfig", "regdictionary":
			return "text search"
		case "inet", "cidr", "macaddr", "macaddr8":
			return "network types"
		case "anyrange", "anymultirange":
			return "ranges"
		case "jsonpath", "json", "jsonb":
			return "json"
		case "xml", "money", "bytea", "bit", "bit varying":
			return name
		}

		if strings.Contains(pgtypes.Format(typ), "range") {
			return "ranges"
		}
	}

	for _, prefix := range []string{
		"pg_", "lo_", "binary_upgrade", "hash", "bt", "brin", "gin", "gist", "spg", "be_lo",
	} {
		if strings.HasPrefix(fn.Name, prefix) {
			return prefix + "*"
		}
	}

	return "others"
}
