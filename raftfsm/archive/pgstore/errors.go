package pgstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/protocol/conninfo"
	"seqd/protocol/sqlstate"
)

// hints holds the advice for errors of the server.
var hints = map[sqlstate.Code]string{
	sqlstate.InvalidPassword:      "Check the role, and the password in the URL, PGPASSWORD or the password file.",
	sqlstate.InvalidAuthorization: "Check the role and sslmode in the URL, and the server's pg_hba.conf.",
	sqlstate.InvalidCatalogName:   "Check the database in the URL.",
	sqlstate.ReadOnlySQLTransaction: "If another server has taken over, add it to the URL. " +
		"Otherwise turn default_transaction_read_only off for the role.",
	sqlstate.LockNotAvailable: "Look in pg_locks for the session that has locked seqd_archive. " +
		"It may be waiting for a synchronous standby.",
	// PgBouncer has this code for every error.
	sqlstate.ProtocolViolation: "Look for the cause in the pooler's log. " +
		"Check that PostgreSQL is running, and that seqd, the pooler and PostgreSQL have the same password.",
	sqlstate.InsufficientPrivilege: "The role needs CONNECT on the database, " +
		"and CREATE on the schema to create seqd_archive. " +
		"On an existing table it needs SELECT to read, and INSERT, UPDATE and DELETE to write, without row security.",
}

// tlsRejected matches the errors of a TLS handshake that the settings cause.
var tlsRejected = regexp.MustCompile(`x509: |server refused TLS|remote error: tls`)

// errRejected is the cause of an error with which a running server, or a pooler, has answered.
var errRejected = errors.New("the server has rejected the request")

// rejected returns an error with the cause errRejected.
func rejected(code sqlstate.Code, message string) *sqlstate.Error {
	e := sqlstate.New(code, message)
	e.Hint = hints[code]
	e.Cause = errRejected
	return e
}

// onServer adds the server's address to an error.
func onServer(server string, err error) error {
	e := *sqlstate.From(err)
	e.Message = server + ": " + e.Message
	return &e
}

// explain condenses an error of pgconn to one line with a hint. The cause of the result is errRejected if the server is
// running but has not accepted the request. The result does not wrap the original, which can refer to the configuration
// and its password.
func explain(err error) error {
	if err == nil {
		return nil
	}

	if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
		e := rejected(sqlstate.Code(pg.Code), pg.Message)
		e.Hint = cmp.Or(e.Hint, pg.Hint)
		if e.Code == sqlstate.CannotConnectNow {
			// The server is starting or stopping, which pg_isready also counts as down.
			e.Cause = nil
		}
		return e
	}

	e := sqlstate.New(sqlstate.ConnectionFailure, err.Error()).
		WithHint("Check that PostgreSQL is running, and the host, port and TLS settings in the URL.")
	switch {
	case errors.Is(err, context.Canceled):
		e.Message = "the request to PostgreSQL was canceled"
		e.Hint = ""
		e.Cause = context.Canceled

	case pgconn.Timeout(err) || errors.Is(err, context.DeadlineExceeded):
		e.Message = "PostgreSQL did not answer in time"
		e.Cause = context.DeadlineExceeded

	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, pgconn.ErrConnClosed):
		e.Message = "the server closed the connection unexpectedly"

	case conninfo.IsOtherProtocol(e.Message):
		e.Message = "the server does not speak the PostgreSQL protocol"
		e.Cause = errRejected

	default:
		if tlsRejected.MatchString(e.Message) {
			e.Cause = errRejected
		}

		// pgconn lists its attempts with and without TLS, each after the address.
		for _, before := range []string{"\n\t", "): ", "connect: "} {
			if i := strings.LastIndex(e.Message, before); i >= 0 {
				e.Message = e.Message[i+len(before):]
			}
		}
	}

	return e
}

// combine joins the errors of several connection attempts in one line.
func combine(failures []error) error {
	switch len(failures) {
	case 0:
		return nil
	case 1:
		return failures[0]
	}

	var messages, advice []string
	for _, err := range failures {
		e := sqlstate.From(err)
		if !slices.Contains(messages, e.Message) {
			messages = append(messages, e.Message)
		}
		if e.Hint != "" && !slices.Contains(advice, e.Hint) {
			advice = append(advice, e.Hint)
		}
	}

	e := sqlstate.New(sqlstate.ConnectionFailure, strings.Join(messages, "; "))
	e.Hint = strings.Join(advice, " ")
	e.Cause = errors.Join(failures...)
	return e
}

// unsuitable returns the error for a server or table that cannot hold the archive.
func unsuitable(format string, args ...any) *sqlstate.Error {
	return rejected(sqlstate.ObjectNotInPrerequisiteState, fmt.Sprintf(format, args...))
}

func standbyError() error {
	return sqlstate.New(sqlstate.ObjectNotInPrerequisiteState,
		"the server is a standby, so its copy of the archive may be stale").
		WithHint("Name the primary in the URL, or list all servers, separated by commas.")
}
