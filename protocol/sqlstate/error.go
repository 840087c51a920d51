// Package sqlstate has the error type that all layers of seqd share: an error with everything that
// PostgreSQL tells a client. An error is made where its cause is known, and turned into a message
// only in protocol/wire. The package imports nothing of seqd, so every layer may use it.
package sqlstate

import (
	"errors"
	"fmt"
)

// Severity is the S/V field of ErrorResponse and NoticeResponse.
type Severity string

// Severities of PostgreSQL's elog.h. An Error with an empty Severity is SeverityError.
const (
	SeverityError   Severity = "ERROR"
	SeverityFatal   Severity = "FATAL" // the session ends
	SeverityPanic   Severity = "PANIC"
	SeverityWarning Severity = "WARNING"
	SeverityNotice  Severity = "NOTICE"
	SeverityInfo    Severity = "INFO"
	SeverityLog     Severity = "LOG"
	SeverityDebug   Severity = "DEBUG1"
)

// Error has the fields of an ErrorResponse or, if the Severity is below ERROR, of a NoticeResponse.
type Error struct {
	Severity Severity
	Code     Code
	Message  string
	Detail   string
	Hint     string
	// Where is the context of the error, which psql shows as CONTEXT.
	Where string
	// Position is where the error is in the text of the query. As in PostgreSQL, it is counted in
	// characters, not bytes, and the first one is 1. 0 means that the error has no position.
	Position int
	// Schema, Table, Column, DataType and Constraint name the object that the error is about, if PostgreSQL
	// does. They get lost between nodes, so only the session's own node may set them.
	Schema, Table, Column, DataType, Constraint string
	// Cause is the error behind this one. It is for logs, and never sent to a client.
	Cause error
}

// New returns an error of severity ERROR.
func New(code Code, message string) *Error {
	return &Error{Severity: SeverityError, Code: code, Message: message}
}

// Errorf is New with a format. A %w verb sets Cause.
func Errorf(code Code, format string, args ...any) *Error {
	err := fmt.Errorf(format, args...)
	return &Error{Severity: SeverityError, Code: code, Message: err.Error(), Cause: errors.Unwrap(err)}
}

// Fatalf returns an error that ends the session.
func Fatalf(code Code, format string, args ...any) *Error {
	e := Errorf(code, format, args...)
	e.Severity = SeverityFatal
	return e
}

// Noticef returns a NOTICE. Most notices of PostgreSQL have the code 00000.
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

// Is tells whether target is an Error with the same code, and with the same message or none. So
// errors.Is(err, sqlstate.New(code, "")) tells whether err has a code.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code && (t.Message == "" || t.Message == e.Message)
}

// WithDetail sets Detail and returns e.
func (e *Error) WithDetail(format string, args ...any) *Error {
	e.Detail = fmt.Sprintf(format, args...)
	return e
}

// WithHint sets Hint and returns e.
func (e *Error) WithHint(format string, args ...any) *Error {
	e.Hint = fmt.Sprintf(format, args...)
	return e
}

// At sets Position and returns e.
func (e *Error) At(position int) *Error {
	e.Position = position
	return e
}

// CopyAt returns a copy of err with a position. Use it instead of At for an error that others may
// have, too, such as a variable of a package or an error that a plan keeps.
func CopyAt(err error, position int) *Error {
	e := *From(err)
	e.Position = position
	return &e
}

// From turns any error into an *Error. It returns the one in the error's chain or, if there is
// none, a new one with the code XX000 and the error's text. It returns nil for nil. An unknown
// outcome takes precedence over any error that wraps it.
func From(err error) *Error {
	if err == nil {
		return nil
	}
	if e := findUnknown(err); e != nil {
		return e
	}
	var e *Error
	if errors.As(err, &e) {
		return e
	}
	return &Error{Severity: SeverityError, Code: InternalError, Message: err.Error(), Cause: err}
}

// CodeOf returns the SQLSTATE of err, SuccessfulCompletion for nil.
func CodeOf(err error) Code {
	if err == nil {
		return SuccessfulCompletion
	}
	return From(err).Code
}
