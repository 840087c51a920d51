package sqlstate

// Outcome is the result of an attempt to change durable state.
type Outcome byte

// Possible outcomes of a change.
const (
	Committed    Outcome = iota // The change has been made.
	NotCommitted                // The change has not been made and never will be.
	Unknown                     // It is not known whether the change has been made, and it may still be made later.
)

// OutcomeOf returns the outcome of a change that ended with err. The outcome is Unknown if any error in err's tree
// has SQLSTATE 40003 (statement_completion_unknown). Wrapping an error therefore cannot turn Unknown into
// NotCommitted.
func OutcomeOf(err error) Outcome {
	switch {
	case err == nil:
		return Committed
	case findUnknown(err) != nil:
		return Unknown
	}
	return NotCommitted
}

// UnknownOutcome returns the error for a change that may or may not have been committed. The text of the cause, if
// there is one, becomes the error's DETAIL. The cause is deliberately not wrapped. If it were a cancellation or a
// retryable error, a caller could find it and wrongly conclude that nothing was changed.
func UnknownOutcome(cause error) *Error {
	if OutcomeOf(cause) == Unknown {
		return From(cause)
	}
	e := New(StatementCompletionUnknown, "the outcome of the statement is unknown").
		WithHint("The change may have been committed, or may still be committed later. Check whether it took effect before you retry.")
	if cause != nil {
		e = e.WithDetail("The server stopped waiting for the commit: %s.", From(cause).Message)
	}
	return e
}

// findUnknown returns the first error with SQLSTATE 40003 in err's tree, or nil if there is none.
func findUnknown(err error) *Error {
	if e, ok := err.(*Error); ok && e.Code == StatementCompletionUnknown {
		return e
	}
	switch err := err.(type) {
	case interface{ Unwrap() error }:
		return findUnknown(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, err := range err.Unwrap() {
			if e := findUnknown(err); e != nil {
				return e
			}
		}
	}
	return nil
}
