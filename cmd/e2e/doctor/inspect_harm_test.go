package doctor

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/bouncer"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/seqd/tools/pgclient"
)

// inspectThroughPooler checks that nothing remains in the only server connection of a PgBouncer in transaction mode,
// whether a statement succeeds or fails.
func inspectThroughPooler(direct inspectedDatabase, port int) {
	pooler := bouncer.ForTest(direct, port, "transaction", 1)
	direct.admin.Exec("CREATE TABLE orders (id serial PRIMARY KEY); INSERT INTO orders VALUES (5); CREATE VIEW v AS SELECT * FROM orders")
	dsn := strings.Replace(direct.dsn, fmt.Sprint(":", port), fmt.Sprint(":", pooler.Port), 1)
	d := inspect(direct.T, dsn)
	d.admin.Exec("SET application_name = 'shop'") // PgBouncer restores this setting only for a client that has set it.

	state := func() (text string) {
		return d.admin.Rows(`
SELECT concat_ws(E'\n', pg_backend_pid(), (SELECT string_agg(name || '=' || setting, E'\n' ORDER BY name) FROM pg_settings),
  (SELECT count(*) FROM pg_prepared_statements), (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'))`).First()
	}

	before := state()
	unchanged := func(after string) {
		for line := range strings.SplitSeq(state(), "\n") {
			if !strings.Contains("\n"+before+"\n", "\n"+line+"\n") {
				d.Errorf("after %s, the state of the server connection has changed: %s", after, line)
			}
		}
	}

	d.expect(d.ahead(d.read(), 0), "orders.id furthest 5 collides 5..5")
	unchanged("reading")
	if d.conn.QueryRow(d.Context(), "SELECT 1/0").Scan(new(int)) == nil {
		d.Error("a division by zero succeeded")
	}

	unchanged("a failed query")
	for _, result := range []error{nil, errors.New("roll back")} {
		if err := d.conn.Transact(d.Context(), time.Second, func(tx pgclient.Tx) error {
			must.OK(d, tx.DDL(d.Context(), "ALTER SEQUENCE public.orders_id_seq CACHE 1"))
			return result
		}); err != result {
			d.Fatal(err)
		}
		unchanged("a transaction")
	}

	run(d.T, "doctor", "--fix", "--yes", dsn)
	unchanged("seqd doctor --fix")
	d.expect(d.ahead(d.read(), 0))
}

// TestInspectSmallLockTable reads a table that has more partitions and indexes than the server can lock at once.
func TestInspectSmallLockTable(t *testing.T) {
	t.Parallel()

	pg := pgserver.ForTest(t, pgserver.Options{Settings: map[string]string{
		"max_locks_per_transaction":      "10",
		"max_connections":                "5",
		"superuser_reserved_connections": "0",
		"autovacuum":                     "off",
	}})

	d := inspect(t, pg.DSN("postgres"))
	d.admin.Exec(`CREATE TABLE t (id bigserial, day int) PARTITION BY LIST (day)` +
		strings.Repeat("; CREATE INDEX ON t (id)", 5))

	d.admin.Exec(`DO $$ BEGIN FOR i IN 1..300 LOOP
  EXECUTE format('CREATE TABLE t%s PARTITION OF t FOR VALUES IN (%1$s); INSERT INTO t%1$s VALUES (%1$s, %1$s);
    CREATE VIEW v%1$s AS SELECT * FROM t', i);
  COMMIT;
END LOOP; END $$`)

	db := d.read()
	_, err := db.ReadDenied(t.Context(), d.conn)
	must.OK(d, err)
	d.expect(d.ahead(db, 0), "t.id furthest 300 collides 1..300")

	if strings.Contains(pg.Log(), "out of shared memory") {
		t.Errorf("the lock table overflowed:\n%s", pg.Log())
	}
	if err := d.admin.TryExec("SELECT max(id) FROM t"); err == nil || !strings.Contains(err.Error(), "53200") {
		t.Errorf("the test needs more partitions, because one query can lock them all: %v", err)
	}
}
