package sqlstate

// Outcome is the result of an attempt to change durable state.
type Outcome byte

// Possible outcomes of a change.
const (
	Committed    Outcome = iota // The change has been made.
	NotCommitted                // The change has not been made and never will be.
	Unknown                     // It is not known whether the change has been made, and it may still be made later.
)

// OutcomeOf returns the outcome of a change that ended with err. The outcome is Unknown if err, or any error that
// it wraps, has SQLSTATE 40003 (statement_completion_unknown). Wrapping an error therefore cannot turn Unknown into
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
// there is one, becomes the error's DETAIL. The cause is deliberately not wrapped. Otherwise a caller could match
// it with errors.Is as a cancellation or a retryable error, and wrongly conclude that nothing was changed.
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

// findUnknown searches err and the errors that it wraps for SQLSTATE 40003 (statement_completion_unknown). It
// returns the first match, or nil.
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
