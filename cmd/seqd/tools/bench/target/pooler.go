package target

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"
)

const backendSQL = "SELECT pg_catalog.pg_backend_pid()"

// findPooler sets t.Pooled. A pooler announces a process ID of its own to each client. If that cannot be checked, it
// is safer to assume one.
func (t *Target) findPooler(ctx context.Context) {
	if t.Info.Kind != "PostgreSQL" && t.Info.Kind != "seqd" {
		return
	}

	backend, err := t.query(ctx, backendSQL)
	t.Pooled = err != nil || backend != strconv.Itoa(int(t.admin.PID()))
}

// CheckPreparedStatements returns an error if a pooler would send a prepared statement to a server session that does
// not know it, and leave it in another.
func (t *Target) CheckPreparedStatements(ctx context.Context) error {
	if !t.Pooled {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	shared, err := t.sharesSessions(ctx)
	if !shared || err != nil {
		return readable(err, t.shown)
	}

	managed, err := t.managesStatements(ctx)
	if managed || err != nil {
		return readable(err, t.shown)
	}

	return errors.New("the pooler is in transaction mode and does not support prepared statements; " +
		"pass --protocol extended or --protocol simple, or connect to the server directly")
}

// sharesSessions reports whether the pooler's clients take turns on the server's sessions. Such a pooler either gives
// a second client the session that the first has just used, or gives the first client another one.
func (t *Target) sharesSessions(ctx context.Context) (bool, error) {
	second, err := pgconn.ConnectConfig(ctx, t.Servers[0])
	if err != nil {
		return false, err
	}
	defer second.Close(ctx)

	backends := map[*pgconn.PgConn]string{}
	for _, conn := range slices.Repeat([]*pgconn.PgConn{t.admin, t.admin, second}, probes) {
		backend, err := firstValue(ctx, conn, backendSQL)
		if err != nil {
			return false, err
		}

		previous, known := backends[conn]
		backends[conn] = backend
		if (known && previous != backend) || backends[t.admin] == backends[second] {
			return true, nil
		}
	}

	return false, nil
}

// probes is the number of turns in sharesSessions. In a busy pool, a few could seem to keep their sessions by chance.
const probes = 10

// managesStatements reports whether the pooler prepares statements wherever they are needed, as PgBouncer can since
// version 1.21. It then renames them. The probe ends in a single Sync, so one session creates and removes
// the statement.
func (t *Target) managesStatements(ctx context.Context) (bool, error) {
	name := t.schema
	pipeline := t.admin.StartPipeline(ctx)
	pipeline.SendPrepare(name,
		"SELECT FROM pg_catalog.pg_prepared_statements WHERE name OPERATOR(pg_catalog.=) '"+name+"'", nil)
	pipeline.SendQueryPrepared(name, nil, nil, nil)
	pipeline.SendDeallocate(name)

	renamed := false
	err := pipeline.Sync()
	for i := 0; i < 2 && err == nil; i++ {
		var answer any
		answer, err = pipeline.GetResults()
		if rows, ok := answer.(*pgconn.ResultReader); ok {
			found := rows.Read()
			renamed = len(found.Rows) == 0
			err = found.Err
		}
	}

	return renamed, errors.Join(err, pipeline.Close())
}
