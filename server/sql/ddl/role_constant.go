package ddl

import (
	"regexp"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// roleConstant matches the end of a regrole constant that is neither an array nor a part of a string.
var roleConstant = regexp.MustCompile(`[^']'::regrole(?:$|[^[])`)

// rejectRoleConstants rejects a new regrole constant in a stored expression, as PostgreSQL does, because nothing would
// prevent the role from being dropped. An object that already has such constants can keep them, and be copied.
func (s *executor) rejectRoleConstants(old, o engine.Object) error {
	added := 0
	for _, text := range storedExpressions(o) {
		engine.EachConstant(text, func(_ engine.OID, typ string, array bool) {
			if typ == "regrole" && !array {
				added++
			}
		})
	}
	if added == 0 {
		return nil
	}

	for _, source := range append(slices.Clip(s.copied), old) {
		for _, text := range storedExpressions(source) { // These constants can have a name instead of an OID.
			added -= len(roleConstant.FindAllStringIndex(text, -1))
		}
	}
	if added <= 0 {
		return nil
	}

	return s.Evaluator().Tolerate(
		sqlstate.New(sqlstate.FeatureNotSupported, "constant of the type regrole cannot be used here"))
}
