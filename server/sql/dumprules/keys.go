package dumprules

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/keyext"
	"seqd/server/sql/parser"
)

// MustNotBeLost reports whether losing the rows of an INSERT or a COPY FROM into t could lead to duplicates.
func MustNotBeLost(db *engine.Database, stmt parser.Statement, t *engine.Table) bool {
	return keyext.TableOf(db, t) != "" || SuppliesKeys(db, stmt, t)
}

// ReloadKeysHint says how to end the suspensions after a failed load. Its query omits the sequences of other owners,
// those that are held, whose keys may be outdated for another reason, and those whose keys a dump lacks.
const ReloadKeysHint = "Fix the cause and load sequence_keys and sequence_requests again. " +
	"For the sequences that the next query omits, follow the hints in seqd.suspended_sequences. Then run: " +
	"SELECT seqd.resume_keys(sequence) FROM seqd.suspended_sequences JOIN pg_class c ON c.oid = sequence " +
	"WHERE cause IN ('lost_allocations', 'keys_unknown') AND pg_has_role(relowner, 'USAGE');"

// MissingKeysWarning returns the warning that follows a failed load into a table of seqd_keys. The argument is false
// if the suspension of the keys was not confirmed.
func MissingKeysWarning(suspended bool) *sqlstate.Error {
	if !suspended {
		return sqlstate.Warningf(sqlstate.ObjectNotInPrerequisiteState,
			"could not suspend keys after sequence_keys or sequence_requests failed to load from the dump").
			WithHint("Load both tables from the dump again before you call nextval with a key. " +
				"Otherwise a missing key starts again at the sequence's START value and can return duplicates.")
	}

	return sqlstate.Warningf(sqlstate.ObjectNotInPrerequisiteState,
		"keys are suspended, because sequence_keys or sequence_requests failed to load from the dump").
		WithDetail("A key that was not loaded could return duplicates, so nextval calls that pass a key fail until you resume the keys. " +
			"A sequence that already has keys keeps serving unless a row was ahead of them.").
		WithHint(ReloadKeysHint)
}

// ConcurrentLoadWarning returns the warning for a COPY that has loaded all of its rows, but must not resume the keys.
func ConcurrentLoadWarning() *sqlstate.Error {
	w := MissingKeysWarning(true)
	w.Message = "keys remain suspended, because another session failed to load sequence_keys or sequence_requests during this COPY"
	return w
}
