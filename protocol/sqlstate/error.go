// Package sqlstate defines the error type shared by all layers of seqd. It carries the fields that PostgreSQL
// reports to a client. An error is created where its cause is known, and only protocol/wire converts it to a
// protocol message. The package imports no other seqd package, so any layer may use it.
package sqlstate

import (
	"errors"
	"fmt"
)

// Severity is the severity of an error or notice, as sent in the fields 'S' and 'V' of ErrorResponse and
// NoticeResponse.
type Severity string

// Severity levels, from PostgreSQL's elog.h. An empty Severity is treated as SeverityError.
const (
	SeverityError   Severity = "ERROR"
	SeverityFatal   Severity = "FATAL" // terminates the session
	SeverityPanic   Severity = "PANIC"
	SeverityWarning Severity = "WARNING"
	SeverityNotice  Severity = "NOTICE"
	SeverityInfo    Severity = "INFO"
	SeverityLog     Severity = "LOG"
	SeverityDebug   Severity = "DEBUG1"
)

// Error holds the fields of an ErrorResponse or, if Severity is below ERROR, of a NoticeResponse.
type Error struct {
	Severity Severity
	Code     Code
	Message  string
	Detail   string
	Hint     string
	// Where is the context of the error, which psql shows as CONTEXT.
	Where string
	// Position is the 1-based offset of the error in the query text. As in PostgreSQL, it counts characters, not
	// bytes. Zero means that the error has no position.
	Position int
	// InternalQuery is the text of the statement inside a function that caused the error, and InternalPosition is
	// the offset of the error in that text.
	InternalQuery    string
	InternalPosition int
	// Schema, Table, Column, DataType and Constraint identify the affected object, for errors where PostgreSQL
	// reports it. They are not transmitted between nodes, so only the node that runs the session may set them.
	Schema, Table, Column, DataType, Constraint string
	// Routine is set only for errors that clients recognize by it. It is not transmitted between nodes either.
	Routine Routine
	// Cause is the underlying error. It is for the server log and is never sent to a client.
	Cause error
}

// New returns an error of severity ERROR.
func New(code Code, message string) *Error {
	return &Error{Severity: SeverityError, Code: code, Message: Clip(message)}
}

// Errorf is like New, but formats the message. A %w verb sets Cause. Long strings are truncated (see Clip).
func Errorf(code Code, format string, args ...any) *Error {
	err := fmt.Errorf(format, clipArguments(args)...)
	return &Error{Severity: SeverityError, Code: code, Message: err.Error(), Cause: errors.Unwrap(err)}
}

// Fatalf returns an error of severity FATAL, which terminates the session.
func Fatalf(code Code, format string, args ...any) *Error {
	e := Errorf(code, format, args...)
	e.Severity = SeverityFatal
	return e
}

// Noticef returns a NOTICE. Most of PostgreSQL's notices use the code 00000 (successful_completion).
func Noticef(code Code, format string, args ...any) *Error {
	e := Errorf(code, format, args...)
	e.Severity = SeverityNotice
	return e
}

// Warningf returns a WARNING.
func Warningf(code Code, format string, args ...any) *Error {
	e := Errorf(code, format, args...)
	e.Severity = SeverityWarning
	return e
}

// Error implements error.
func (e *Error) Error() string {
	return fmt.Sprintf("%s: %s (SQLSTATE %s)", e.Severity, e.Message, e.Code)
}

// Unwrap returns Cause.
func (e *Error) Unwrap() error { return e.Cause }

// Is reports whether target is an *Error with the same code and message as e. An empty message in target matches
// any message, so errors.Is(err, sqlstate.New(code, "")) tests only the code.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code && (t.Message == "" || t.Message == e.Message)
}

// WithDetail sets Detail and returns e.
func (e *Error) WithDetail(format string, args ...any) *Error {
	e.Detail = fmt.Sprintf(format, clipArguments(args)...)
	return e
}

// WithHint sets Hint and returns e.
func (e *Error) WithHint(format string, args ...any) *Error {
	e.Hint = fmt.Sprintf(format, clipArguments(args)...)
	return e
}

// At sets Position and returns e.
func (e *Error) At(position int) *Error {
	e.Position = position
	return e
}

// CopyAt returns a copy of err with Position set. Use it instead of At for an error that may be shared, such as a
// package-level variable or an error cached in a plan.
func CopyAt(err error, position int) *Error {
	e := *From(err)
	e.Position = position
	return &e
}

// From converts any error to an *Error. It returns the first of these that applies:
//   - nil, if err is nil
//   - an *Error in err's chain with the code 40003 (statement_completion_unknown)
//   - the first *Error in err's chain
//   - a new error with the code XX000 (internal_error) and the text of err
func From(err error) *Error {
	if err == nil {
		return nil
	}
	if e := findUnknown(err); e != nil {
		return e
	}

	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}

	return &Error{Severity: SeverityError, Code: InternalError, Message: err.Error(), Cause: err}
}

// CodeOf returns the SQLSTATE of err, or SuccessfulCompletion if err is nil.
func CodeOf(err error) Code {
	if err == nil {
		return SuccessfulCompletion
	}
	return From(err).Code
}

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
