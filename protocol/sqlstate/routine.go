package sqlstate

// Routine is the name of the C function in which PostgreSQL raises an error. Some clients recognize an error by
// this name, because its SQLSTATE is too general and its message can be translated. seqd sends the name only for
// those errors.
type Routine string

// Routines that clients test for.
const (
	// RevalidateCachedQuery reports that the result columns of a prepared statement have changed. asyncpg, pgjdbc,
	// postgres.js and ActiveRecord then prepare the statement again.
	RevalidateCachedQuery Routine = "RevalidateCachedQuery"
	// FetchPreparedStatement reports that a named prepared statement does not exist. postgres.js then prepares the
	// statement again.
	FetchPreparedStatement Routine = "FetchPreparedStatement"
	// TransformAssignedExpr reports that a value cannot be assigned to a column. postgres.js then prepares the
	// statement again, because the column's type may have changed.
	TransformAssignedExpr Routine = "transformAssignedExpr"
	// CheckUnique reports a duplicate key. Many applications that use node-postgres test for this name instead of
	// the SQLSTATE.
	CheckUnique Routine = "_bt_check_unique"
)

// WithRoutine sets Routine and returns e.
func (e *Error) WithRoutine(r Routine) *Error {
	e.Routine = r
	return e
}
