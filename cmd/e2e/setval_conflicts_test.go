package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// pauseRoutine returns its argument once the advisory lock 1 is free. It is declared STABLE, so that it does not keep
// the arguments of a setval from being evaluated again.
const pauseRoutine = `CREATE FUNCTION pause(v bigint) RETURNS bigint STABLE LANGUAGE plpgsql
	AS 'BEGIN PERFORM pg_advisory_lock(1), pg_advisory_unlock(1); RETURN v; END'`

// setvalConflicts has statements for each row of the table of outcomes in docs/internals/design.md. The sequence is at
// 100 when a statement starts, and another session allocates five values during its pause. The outcome has the result
// or the SQLSTATE, any warning, and the value that nextval returns afterward.
var setvalConflicts = []struct{ name, sql, want string }{
	{"move back", "SELECT setval('s', pause(nextval('s')) - 50)", "51, then 52"},

	{"peek", "SELECT setval('s', pause(nextval('s')) - 1)", "100, then 107"},
	{"peek with is_called", "SELECT setval('s', pause(nextval('s')), false)", "101, then 107"},
	{"raise by nextval", "SELECT setval('s', GREATEST(pause(nextval('s')), 5))", "101, then 107"},
	{"raise by last_value", "SELECT setval('s', GREATEST(pause(last_value), 5)) FROM s", "100, then 106"},

	{"sum", "SELECT setval('s', pause(nextval('s')) + 99)", "206, then 207"},
	{"sum that reads a table", "SELECT setval('s', pause(nextval('s')) + 2) FROM t", "109, then 110"},

	{"subquery", "SELECT setval('s', pause((SELECT nextval('s'))) + 2)", "40001, then 107"},
	{"variable", "DO 'DECLARE v bigint := pause(nextval(''s'')); BEGIN PERFORM setval(''s'', v + 2); END'",
		"40001, then 107"},
	{"trigger", "INSERT INTO blocks VALUES (pause(nextval('s')), 's', 2) RETURNING id", "40001, then 107"},

	{"jump", "SELECT set_to('s', pause(nextval('s')) + 99)", "200 with a warning, then 201"},
	{"table", "SELECT set_to('s', pause(nextval('s')) + 2) FROM t", "103 with a warning, then 107"},

	// A setval in a later statement compares nothing.
	{"two statements", "SELECT pause(nextval('s')); SELECT setval('s', currval('s') + 2)", "103, then 104"},
	{"two statements with a turn",
		"SELECT CASE WHEN pause(next_of('s')) < 0 THEN set_to('s', 1) END; SELECT setval('s', currval('s') + 2)",
		"103, then 104"},
}

// TestSetvalConflicts uses a sequence on the leader, between the read and the setval of a statement on a follower.
//
// A turn also ends by a timer, so only the virtual time of package interleave can show that it ends early.
func TestSetvalConflicts(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVoters(t)
	sqltest.Run(t, c.DSN(0), setvalRoutines+"; CREATE SEQUENCE s; "+pauseRoutine)

	for _, test := range setvalConflicts {
		t.Run(test.name, func(t *testing.T) {
			must.OK(t, withoutElection(t, c, func(leader, follower int) error {
				got, err := interruptSetval(t, c.DSN(follower), c.DSN(leader), test.sql)
				if err == nil && got != test.want {
					err = fmt.Errorf("%s\n got: %s\nwant: %s", test.sql, got, test.want)
				}
				return err
			}))
		})
	}

	t.Run("sleep", func(t *testing.T) {
		leader, err := c.Leader()
		must.OK(t, err)
		sleeper := sqltest.Connect(t, c.DSN((leader+1)%clusterNodes))
		other := sqltest.Connect(t, c.DSN(leader))

		before := sqltest.Value[int64](other, "SELECT nextval('s')")
		done := make(chan error, 1)
		go func() {
			done <- sleeper.TryExec(`DO $$ DECLARE v bigint := nextval('s');
				BEGIN PERFORM pg_sleep(3600), setval('s', v + 9); END $$`)
		}()

		sqltest.Eventually(t, "the block has called nextval", func() bool {
			return sqltest.Value[int64](other, "SELECT last_value FROM s") > before
		})
		other.Exec("SELECT nextval('s')")

		must.OK(t, sleeper.PgConn().CancelRequest(t.Context()))
		if err := <-done; sqltest.Code(err) != "57014" {
			t.Errorf("the block ends with %v, want query_canceled", err)
		}
	})
}

// interruptSetval runs a statement of setvalConflicts at dsn, with the other session at otherDSN.
func interruptSetval(t *testing.T, dsn, otherDSN, sql string) (outcome string, err error) {
	var warning string
	conn := sqltest.Connect(t, dsn, sqltest.OnNotice(func(n *pgconn.Notice) {
		if isSetvalWarning(n) {
			warning = " with a warning"
		}
	}))
	defer seqdserver.Disconnect(conn.PgConn())

	other := sqltest.Connect(t, otherDSN)
	defer seqdserver.Disconnect(other.PgConn())

	if err := other.TryExec("SELECT setval('s', 100), pg_advisory_lock(1)"); err != nil {
		return "", err
	}

	result := make(chan string, 1)
	go func() {
		rows, err := conn.TryRows(sql)
		if err != nil {
			result <- sqltest.Code(err)
		} else {
			result <- rows.First()
		}
	}()

	sqltest.Eventually(t, "the statement waits for the lock", func() bool {
		waiting, err := other.TryOutput(waitingLocks)
		return waiting == "1" || err != nil || len(result) > 0
	})

	// The calls of nextval would wait forever if the turn lasted until the setval.
	err = other.TryExec(strings.Repeat("SELECT nextval('s'); ", 5) + "SELECT pg_advisory_unlock(1)")
	if err != nil {
		other.Close() // This releases the lock.
	}

	outcome = <-result + warning
	if err != nil {
		return "", err
	}

	next, err := other.TryOutput("SELECT nextval('s')")
	return outcome + ", then " + next, err
}
