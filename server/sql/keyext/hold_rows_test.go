package keyext_test

import (
	"strings"
	"testing"
)

const (
	rowsHeld = "55000 cannot change rows while the cluster is on hold"

	// counterSchema has a counter in a row, and several ways for the role app to reach it.
	counterSchema = `CREATE ROLE app; GRANT CREATE ON SCHEMA public TO app;
		CREATE TABLE counters (name text PRIMARY KEY, last int); INSERT INTO counters VALUES ('a', 0);
		CREATE VIEW v AS SELECT * FROM counters; GRANT ALL ON counters, v TO app;
		CREATE FUNCTION next() RETURNS int SECURITY DEFINER LANGUAGE sql
			AS 'UPDATE counters SET last = last + 1 RETURNING last';
		CREATE FUNCTION count_row() RETURNS trigger SECURITY DEFINER LANGUAGE plpgsql
			AS 'BEGIN UPDATE counters SET last = last + 1; RETURN NEW; END'`
)

func TestHoldStopsRowChanges(t *testing.T) {
	app, root := start(t)
	root.expect(counterSchema, "")
	app.expect(`SET ROLE app; PREPARE p AS UPDATE counters SET last = last + 1; EXECUTE p; SELECT next();
		CREATE TEMP VIEW temp_view AS SELECT * FROM counters; CREATE TEMP TABLE watched (x int);
		CREATE TRIGGER t BEFORE INSERT ON watched FOR EACH ROW EXECUTE FUNCTION count_row()`, "")
	root.server.Hold()

	changes := []string{
		"INSERT INTO counters VALUES ('b', 0)",
		"INSERT INTO counters VALUES ('a', 0) ON CONFLICT (name) DO UPDATE SET last = counters.last + 1",
		"UPDATE counters SET last = last + 1 RETURNING last",
		"MERGE INTO counters USING (SELECT 'a' n) s ON name = n WHEN MATCHED THEN UPDATE SET last = 9",
		"WITH u AS (UPDATE counters SET last = last + 1 RETURNING last) SELECT * FROM u",
		"WITH u AS (UPDATE counters SET last = last + 1) SELECT 1",
		"CREATE TABLE copied AS WITH u AS (UPDATE counters SET last = 1 RETURNING last) SELECT * FROM u",
		"COPY (UPDATE counters SET last = last + 1 RETURNING last) TO STDOUT; SELECT 1",
		"EXPLAIN ANALYZE UPDATE counters SET last = last + 1",
		"UPDATE v SET last = last + 1",
		"UPDATE temp_view SET last = last + 1",
		"INSERT INTO watched VALUES (1)",
		"EXECUTE p",
		"SELECT next()",
		"DO 'BEGIN PERFORM next(); END'",
		"CREATE TABLE lost (last int); INSERT INTO lost VALUES (1)",
		"DELETE FROM counters",
		"TRUNCATE counters",
	}
	copyRow := func() error {
		_, err := app.conn.CopyFrom(t.Context(), strings.NewReader("c\t1\n"), "COPY counters FROM STDIN")
		return err
	}

	for _, sql := range changes {
		app.expect(sql, rowsHeld)
	}
	if err := copyRow(); err == nil || !strings.Contains(err.Error(), "on hold") {
		t.Errorf("COPY: got %v, want the error of the hold", err)
	}

	root.expect("SET SESSION AUTHORIZATION app; SELECT next()", rowsHeld)
	root.expect("SELECT next()", "[[3]]")
	root.expect("SELECT seqd.end_hold()", "[[t]]")

	for _, sql := range changes {
		app.expect(sql, "")
	}
	if err := copyRow(); err != nil {
		t.Error(err)
	}
}

func TestHoldAdmitsHarmlessStatements(t *testing.T) {
	app, root := startHeld(t, setUp+"; "+counterSchema+
		"; ALTER SEQUENCE s OWNER TO app; ALTER TABLE counters OWNER TO app")
	app.expect("SET ROLE app", "")

	for _, sql := range []string{
		"SELECT * FROM counters FOR UPDATE",
		"EXPLAIN UPDATE counters SET last = 1",
		"CREATE TEMP TABLE t (x int); INSERT INTO t VALUES (1); UPDATE t SET x = 2; DELETE FROM t; TRUNCATE t",
		"CREATE TABLE saved AS SELECT * FROM counters",
		"CREATE UNIQUE INDEX ON counters (lower(name))",
		"ALTER TABLE saved ALTER last TYPE bigint, ADD note text DEFAULT 'x'",
		"ALTER TABLE saved ADD FOREIGN KEY (name) REFERENCES counters",
		"INSERT INTO sequence_keys VALUES ('s', 'k', 7); INSERT INTO sequence_requests VALUES ('s', 'k', 'r', 8)",
		"DO 'BEGIN PERFORM next(); EXCEPTION WHEN object_not_in_prerequisite_state " +
			"THEN COMMENT ON TABLE saved IS ''x''; END'",
		"SELECT seqd.resume('s')",
	} {
		app.expect(sql, "")
	}

	// The owner's function runs as an ordinary role, but the session is a superuser's.
	root.expect("ALTER FUNCTION next OWNER TO app; SELECT next()", "[[1]]")
}

func TestHoldStopsAnOpenTransaction(t *testing.T) {
	app, root := start(t)
	root.expect(counterSchema, "")
	app.expect("SET ROLE app; BEGIN; SELECT next()", "[[1]]")
	root.server.Hold()
	app.expect("COMMIT", rowsHeld)
	root.expect("SELECT last FROM counters", "[[0]]")
}
