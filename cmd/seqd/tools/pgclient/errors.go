package pgclient

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/connstring"
)

// ErrNoRows is the error of Row.Scan if the query has returned no row.
var ErrNoRows = pgx.ErrNoRows

// HasCode reports whether err is a server error with one of the given SQLSTATEs.
func HasCode(err error, codes ...string) bool {
	pg := (*pgconn.PgError)(nil)
	return errors.As(err, &pg) && slices.Contains(codes, pg.Code)
}

// Reason formats err as printable text for users. For a server error it returns the message and the SQLSTATE.
func Reason(err error) string {
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		return "the server closed the connection"
	}

	if pg := (*pgconn.PgError)(nil); errors.As(err, &pg) {
		reason := fmt.Sprintf("%s (SQLSTATE %s)",
			pgsql.Printable(connstring.Hide(pg.Message)), pgsql.Printable(pg.Code))
		if pg.Code == "40003" && pg.Detail != "" { // seqd uses the detail to say whether the change is committed.
			reason += ". " + strings.TrimSuffix(pgsql.Printable(pg.Detail), ".")
		}
		return reason
	}

	return pgsql.Printable(err.Error())
}

// Explain is like Reason, and adds the detail and the hint of a server error.
func Explain(err error) string {
	text := Reason(err)
	if pg := (*pgconn.PgError)(nil); errors.As(err, &pg) {
		for _, more := range []string{pg.Detail, pg.Hint} {
			more = strings.TrimSuffix(pgsql.Printable(connstring.Hide(more)), ".")
			if !strings.Contains(text, more) {
				text += ". " + more
			}
		}
	}

	return text
}

// IsLockTimeout reports whether err is 55P03 (lock_not_available), after which a retry may succeed.
func IsLockTimeout(err error) bool { return HasCode(err, "55P03") }
