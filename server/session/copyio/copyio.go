// Package copyio implements the COPY subprotocol: the messages in which a client sends and receives the rows of a COPY.
// It knows nothing about tables. Package copyformat encodes the data in the messages, and package bulk executes the
// statement.
//
// For COPY FROM, call Client.StartIn, and then read the rows with a Reader or drop them with Client.Discard. For COPY
// TO, call Client.SendRows.
package copyio

import (
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/pgtypes"
)

// Conn is the connection to the client. session.Conn documents the methods.
type Conn interface {
	Receive() (pgproto3.FrontendMessage, error)
	Message() []byte
	InputWaiting() bool
	Send(pgproto3.BackendMessage)
	SendError(*sqlstate.Error) error
	Err() error
}

// Statement is the running COPY statement.
type Statement interface {
	// Flush writes the session's buffered output.
	Flush() error
	// Interrupted returns the reason that the statement must stop, or nil. OwnSignal does so only if the statement has
	// canceled or terminated its own session.
	Interrupted() error
	OwnSignal() error
	// TimeSlice and Budget limit the statement's CPU time and memory.
	TimeSlice() *budget.TimeSlice
	Budget() *budget.SessionAccount
	// Style returns the settings for formatting values, and Encoding the client encoding, which is nil for UTF-8.
	Style() *pgtypes.Style
	Encoding() *charset.Encoding
}

// Client is the other side of a COPY.
type Client struct {
	Conn      Conn
	Statement Statement
}

// formatCodes returns the overall format and the columns' formats, for CopyInResponse and CopyOutResponse.
func formatCodes(columns int, binary bool) (format byte, codes []uint16) {
	if binary {
		format = 1
	}
	return format, slices.Repeat([]uint16{uint16(format)}, columns)
}
