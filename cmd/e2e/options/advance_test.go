package options

import (
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

func TestAdvance(t *testing.T) {
	db := newDatabase(t,
		`CREATE SEQUENCE s START 10 MAXVALUE 1000; CREATE SEQUENCE down INCREMENT -1; CREATE TABLE t (id int);
		CREATE ROLE advancer; GRANT USAGE, SELECT ON s TO advancer; GRANT UPDATE ON down TO advancer`)
	db.on(1).script(`
		SELECT seqd.advance('s', -5), nextval('s') => 10 10
		ALTER SEQUENCE s RESTART
		SELECT seqd.advance('s', 10), nextval('s') => 10 11
		SELECT seqd.advance('s', 100), currval('s'), seqd.advance('s', 50), nextval('s') => 100 11 100 101
		SELECT seqd.advance('s', max(id)) IS NULL FROM t => t
		SELECT seqd.advance('s', 1001) => 22003
		SELECT seqd.advance('t', 1) => 42809
		BEGIN; SELECT seqd.advance('s', 200); ROLLBACK; SELECT nextval('s') => 200 201
		BEGIN; ALTER SEQUENCE s CACHE 1; SELECT seqd.advance('s', 300), seqd.advance('s', 5), nextval('s'); ROLLBACK => 300 300 301
		SELECT nextval('s') => 202
		CREATE TEMP SEQUENCE tmp CACHE 10; SELECT nextval('tmp'), seqd.advance('tmp', 5), nextval('tmp') => 1 10 11
		BEGIN READ ONLY; SELECT seqd.advance('s', 400) => 25006
		ROLLBACK; SET ROLE advancer
		SELECT seqd.advance('s', 400) => 42501
		SELECT seqd.advance('down', -7), seqd.advance('down', -3), nextval('down') => -7 -7 -8`)
}

func TestAdvanceMovesByWholeIncrements(t *testing.T) {
	newDatabase(t,
		`CREATE SEQUENCE odd INCREMENT 2; CREATE SEQUENCE even START 2 INCREMENT 2; CREATE SEQUENCE down INCREMENT -10;
		CREATE SEQUENCE pooled INCREMENT 50; CREATE SEQUENCE timed START 3 INCREMENT 16`).on(1).script(`
		SELECT seqd.advance('odd', 100), seqd.advance('even', 100), nextval('odd'), nextval('even') => 101 100 103 102
		SELECT seqd.advance('odd', 102), nextval('odd') => 103 105
		BEGIN; ALTER SEQUENCE odd RESTART; SELECT seqd.advance('odd', 2), nextval('odd'); ROLLBACK => 3 5
		SELECT seqd.advance('down', -25), nextval('down') => -31 -41
		SELECT seqd.advance('pooled', 120), nextval('pooled') - 49 => 151 152
		SELECT seqd.advance('even', 9223372036854775807) => 9223372036854775806
		SELECT nextval('even') => 2200H
		LABEL timed 'values=time'
		SELECT seqd.advance('timed', seqd.value_at('timed', now() + interval '1 hour')) % 16, nextval('timed') % 16 => 3 3`)
}

func TestAdvanceReleasesOnlyItsOwnLock(t *testing.T) {
	db := newDatabase(t, "CREATE SEQUENCE s; CREATE SEQUENCE altered")
	for node := range 2 {
		s := db.on(node)
		db.script("ALTER SEQUENCE s RESTART; SET lock_timeout = '1min'")
		s.script("BEGIN; SELECT seqd.advance('s', 100) => 100")
		db.script("SELECT nextval('s') => 101")
		s.script("ALTER SEQUENCE altered CACHE 2; SELECT seqd.advance('s', 200) => 200")
		db.script("SET lock_timeout = '20ms'; SELECT nextval('altered') => 55P03")
		s.script("COMMIT; SELECT nextval('s') => 201")
	}
}

func TestAdvanceDiscardsCachedValues(t *testing.T) {
	for _, setup := range []string{
		"CREATE SEQUENCE s CACHE 100",
		"CREATE SEQUENCE s; SECURITY LABEL ON SEQUENCE s IS 'order=node'",
	} {
		db := newDatabase(t, setup)
		sessions := []*session{db.on(1), db.on(2)}
		for _, s := range sessions {
			s.Exec("SELECT nextval('s')")
		}

		last := sqltest.Column[int64](db.Conn, "SELECT last_value FROM s")[0]
		sqltest.Column[int64](db.Conn, "SELECT seqd.advance('s', $1)", last-1)

		for _, s := range sessions {
			if v := sqltest.Column[int64](s.Conn, "SELECT nextval('s')")[0]; v < last {
				t.Errorf("%s: nextval returns %d after advancing to %d", setup, v, last-1)
			}
		}
	}
}

// TestAdvanceUnderLoad checks seqd.advance, and the setval that it replaces. It also reads and sets the position in two
// statements, to show that the test detects the race.
func TestAdvanceUnderLoad(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	run := func(advance func(c *sqltest.Conn, to int64)) int {
		db := newDatabase(t, "CREATE SEQUENCE s")
		count, stop := load(t, 4, func(i int) string { return db.dsn(i % nodes) })
		awaitMore(t, count, 20)
		sessions := []*session{db.on(0), db.on(1)}
		for i := range 40 {
			advance(sessions[i%2].Conn, count.Load()+int64(i%3*20))
		}

		awaitMore(t, count, 20)
		return duplicates(stop())
	}

	for _, sql := range []string{"SELECT seqd.advance('s', $1)", "SELECT setval('s', greatest($1, last_value)) FROM s"} {
		n := run(func(c *sqltest.Conn, to int64) {
			if err := c.TryExec(sql, to); sqltest.Code(err) != "40001" { // A setval fails rather than go back.
				must.OK(t, err)
			}
		})
		if n > 0 {
			t.Errorf("%s caused %d duplicates", sql, n)
		}
	}

	sqltest.Eventually(t, "setval causes a duplicate", func() bool {
		return run(func(c *sqltest.Conn, to int64) {
			c.Exec("SELECT setval('s', $1)", max(to, sqltest.Value[int64](c, "SELECT last_value FROM s")))
		}) > 0
	})
}
