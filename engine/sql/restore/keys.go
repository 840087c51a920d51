package restore

import (
	"seqd/engine"
	"seqd/engine/sql/keyext"
	"seqd/engine/sql/parser"
	"seqd/protocol/sqlstate"
)

// MustNotBeLost reports whether losing the rows of an INSERT or a COPY FROM into t could lead to duplicates.
func MustNotBeLost(db *engine.Database, stmt parser.Statement, t *engine.Table) bool {
	return keyext.TableOf(db, t) != "" || SuppliesKeys(db, stmt, t)
}

// MissingKeysWarning returns the warning that follows a failed load into a table of seqd_keys. The argument is false
// if the suspension of the keys was not confirmed.
func MissingKeysWarning(suspended bool) *sqlstate.Error {
	if !suspended {
		return sqlstate.Warningf(sqlstate.ObjectNotInPrerequisiteState, "keys or requests of the dump were not loaded, and suspending the keys has failed").
			WithHint("Load sequence_keys and sequence_requests again before you use any key. A missing key starts again at START.")
	}
	return sqlstate.Warningf(sqlstate.ObjectNotInPrerequisiteState, "keys are suspended, because keys or requests of the dump were not loaded").
		WithHint("Fix the cause and load sequence_keys and sequence_requests again. " +
			"Then run: SELECT seqd.resume_keys(sequence) FROM seqd.stat_keys() WHERE suspended;")
}

// ConcurrentLoadWarning returns the warning for a COPY that has loaded all of its rows, but must not resume the keys.
func ConcurrentLoadWarning() *sqlstate.Error {
	w := MissingKeysWarning(true)
	w.Message = "keys remain suspended, because another session failed to load keys or requests during this COPY"
	return w
}
