package dumprules

import (
	"slices"

	"seqd/protocol/sqlstate"
)

// functionFailures lists the SQLSTATE classes of errors that come from a function's own code: an unsupported feature,
// invalid data, a violated constraint, a missing object, or RAISE.
var functionFailures = []sqlstate.Code{"0A", "20", "21", "22", "23", "2D", "2F", "39", "3F", "42", "P0"}

// IsFunctionFailure reports whether err means that a function does not work in the restored database. The result is
// false for errors that depend on timing or load, such as a cancellation, a deadlock or a shortage of memory.
func IsFunctionFailure(err error) bool {
	code := sqlstate.CodeOf(err)
	return len(code) > 2 && slices.Contains(functionFailures, code[:2])
}
