package target

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/seqdserver"
)

// terminateSQL terminates all other client sessions, on all nodes, and returns a row for each of them.
const terminateSQL = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()`

// endSessions returns when conn is the only client session of its server or cluster. A session outlives its client's
// Close by a moment, and until then it holds its locks and appears in pg_stat_activity.
func endSessions(ctx context.Context, conn *pgconn.PgConn) error {
	for range seqdserver.Attempts() {
		if left, err := column(ctx, conn, terminateSQL); err != nil || len(left) == 0 {
			return err
		}
	}
	return errors.New("sessions of the previous case are still open")
}
