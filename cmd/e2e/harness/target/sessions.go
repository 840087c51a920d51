package target

import (
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/wireclient"
)

// terminateSQL terminates all other client sessions and returns a row for each of them.
const terminateSQL = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
WHERE backend_type = 'client backend' AND pid NOT IN (pg_backend_pid(), %d)`

// endSessions returns when the server at addr has no client session, except for the one whose
// process ID is keep (0 for none).
//
// A session outlives its client's Close by a moment, and until then it holds its locks and appears in
// pg_stat_activity. A server that is reused must therefore go through endSessions twice: before the
// cleanup, for the sessions of the previous case, and after it, for the session of the cleanup itself.
func endSessions(addr, database string, keep uint32) error {
	conn, _, err := wireclient.Connect(addr, map[string]string{"user": "postgres", "database": database})
	if conn != nil {
		// Terminate waits for the server to close the socket, which both servers do only after the
		// session is gone.
		defer conn.Terminate()
	}
	if err != nil {
		return err
	}
	for range seqdserver.Attempts() {
		if left, err := countRows(conn, fmt.Sprintf(terminateSQL, keep)); err != nil || left == 0 {
			return err
		}
	}
	return fmt.Errorf("sessions of the previous case are still open on %s", addr)
}

// countRows runs a query and returns the number of its rows.
func countRows(conn *wireclient.Conn, sql string) (rows int, err error) {
	if err := conn.Send(&pgproto3.Query{String: sql}); err != nil {
		return 0, err
	}
	for {
		m, err := conn.Receive(wireclient.Timeout)
		if err != nil {
			return 0, err
		}
		switch m := m.(type) {
		case *pgproto3.DataRow:
			rows++
		case *pgproto3.ErrorResponse:
			return 0, errors.New(sql + ": " + m.Message)
		case *pgproto3.ReadyForQuery:
			return rows, nil
		}
	}
}

// withoutSessions runs cleanup between two calls of endSessions on each of the seqd nodes.
func withoutSessions(cleanup func() error, nodes ...*seqdserver.Server) error {
	endAll := func() (err error) {
		for _, n := range nodes {
			err = errors.Join(err, endSessions(n.Addr(), "postgres", 0))
		}
		return err
	}
	if err := endAll(); err != nil {
		return err
	}
	if err := cleanup(); err != nil {
		return err
	}
	return endAll()
}
