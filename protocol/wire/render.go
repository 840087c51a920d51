package wire

import (
	"math"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/sqlstate"
)

// Render converts e to an ErrorResponse, or to a NoticeResponse if its severity is below ERROR. The message does
// not include e.Cause.
func Render(e *sqlstate.Error) pgproto3.BackendMessage {
	severity := severityName(e.Severity)
	fields := pgproto3.ErrorResponse{
		Severity:            severity,
		SeverityUnlocalized: severity,
		Code:                string(e.Code),
		Message:             text(e.Message),
		Detail:              text(e.Detail),
		Hint:                text(e.Hint),
		Where:               text(e.Where),
		InternalQuery:       text(e.InternalQuery),
		InternalPosition:    int32(min(max(e.InternalPosition, 0), math.MaxInt32)),
		SchemaName:          text(e.Schema),
		TableName:           text(e.Table),
		ColumnName:          text(e.Column),
		DataTypeName:        text(e.DataType),
		ConstraintName:      text(e.Constraint),
		Routine:             string(e.Routine),
		Position:            int32(min(max(e.Position, 0), math.MaxInt32)),
	}

	if isError(e) {
		return &fields
	}

	notice := pgproto3.NoticeResponse(fields)
	return &notice
}

func isFatal(e *sqlstate.Error) bool {
	return e.Severity == sqlstate.SeverityFatal || e.Severity == sqlstate.SeverityPanic
}

func isError(e *sqlstate.Error) bool {
	return e.Severity == "" || e.Severity == sqlstate.SeverityError || isFatal(e)
}

// severityName returns the name of a severity, like PostgreSQL's error_severity. All five DEBUG levels map to
// "DEBUG".
func severityName(s sqlstate.Severity) string {
	switch {
	case s == "":
		return string(sqlstate.SeverityError)
	case strings.HasPrefix(string(s), "DEBUG"):
		return "DEBUG"
	}

	return string(s)
}

// text truncates an error field at the first NUL byte. NUL terminates a field in the protocol, so the client would
// parse the remainder as further fields.
func text(s string) string {
	if before, _, ok := strings.Cut(s, "\x00"); ok {
		return before
	}
	return s
}
