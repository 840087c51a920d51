package dumprules_test

import "testing"

const failingFunctions = `
	CREATE MATERIALIZED VIEW missing AS SELECT 1 WITH NO DATA; CREATE TYPE skipped AS (field int); CREATE TABLE later (a int)
	CREATE FUNCTION lookup(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT 1 FROM missing); END'
	CREATE FUNCTION odd(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN ASSERT $1 % 2 = 1 OR EXISTS (TABLE later); RETURN $1; END'
	CREATE DOMAIN d AS int CHECK (lookup(VALUE) > 0)`

func TestRowsSurviveFailingFunctions(t *testing.T) {
	const trigger = "CREATE FUNCTION tf() RETURNS trigger LANGUAGE plpgsql AS "
	for name, definition := range map[string]string{
		"check":     "CREATE TABLE t (a int CHECK (lookup(a) > 0))",
		"false":     "CREATE TABLE t (a int CHECK (odd(1) = 0))",
		"domain":    "CREATE TABLE t (a d)",
		"generated": "CREATE TABLE t (a int, b int GENERATED ALWAYS AS (odd(a)) STORED NOT NULL)",
		"index":     "CREATE TABLE t (a int); CREATE UNIQUE INDEX ON t (odd(a))",
		"condition": "CREATE TABLE t (a int); " + trigger + "'BEGIN RETURN NULL; END'; " +
			"CREATE TRIGGER x BEFORE INSERT ON t FOR EACH ROW WHEN (lookup(NEW.a) > 0) EXECUTE FUNCTION tf()",
		"trigger": "CREATE TABLE t (a int, c skipped); " + trigger + "'BEGIN NEW.c.field := 1; RETURN NEW; END'; " +
			"CREATE TRIGGER x BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION tf()",
	} {
		for form, load := range map[string]string{
			"COPY":   "COPY t (a) FROM STDIN <= 1/2/3/4 => COPY 4",
			"INSERT": "INSERT INTO t (a) VALUES (1), (2), (3) => INSERT 0 3\nINSERT INTO t (a) VALUES (4) => INSERT 0 1",
		} {
			t.Run(name+"/"+form, func(t *testing.T) {
				runScript(t, pgDump+failingFunctions+"\n"+definition+"\n"+load+`
					ALTER TABLE t ADD PRIMARY KEY (a) => ALTER TABLE
					SELECT sum(a) FROM t => 10`)
			})
		}
	}
}

func TestOnlyOwnersOmitFailingFunctions(t *testing.T) {
	runScript(t, pgDump+failingFunctions+`
		CREATE TABLE t (a int CHECK (odd(a) > 0)); CREATE ROLE u; GRANT ALL ON t, later TO u; GRANT CREATE ON SCHEMA public TO u
		SET ROLE u; CREATE TABLE own (a d)
		INSERT INTO t VALUES (2) => P0004
		INSERT INTO own VALUES (2) => INSERT 0 0
		RESET ROLE
		DO 'BEGIN INSERT INTO t VALUES (2); END' => P0004
		SELECT 2::d => 42P01
		RESET check_function_bodies
		INSERT INTO t VALUES (2) => P0004`)
}

func TestFailedCheckLeavesNoChanges(t *testing.T) {
	runScript(t, `
		CREATE FUNCTION f() RETURNS bool LANGUAGE plpgsql AS 'BEGIN INSERT INTO log VALUES (1); PERFORM ''infinity''::interval; END'
		CREATE TABLE log (a int); CREATE TABLE t (a int PRIMARY KEY CHECK (f()))
		COPY t FROM STDIN <= 1/2 => COPY 2
		SELECT (SELECT count(*) FROM t), count(*) FROM log => 2|0`)
}

// The restored views are stored exactly as earlier releases stored them.
func TestViewsOfEarlierReleasesMixRows(t *testing.T) {
	runScript(t, `
		CREATE TABLE a AS SELECT 1 x; CREATE TABLE b AS SELECT 2 y, 3 z
		CREATE VIEW mixed AS SELECT (CASE WHEN x > 1 THEN a ELSE b END)::text, pg_typeof(a)::text FROM a, b => CREATE VIEW
		CREATE VIEW typed AS SELECT pg_typeof(a)::text FROM a
		RESET check_function_bodies
		SELECT * FROM mixed, typed => (2,3)|record|a
		CREATE VIEW rejected AS SELECT (CASE WHEN x > 1 THEN a ELSE b END)::text FROM a, b => 42846`)
}

func TestStoredExpressionsKeepTheirMeaning(t *testing.T) {
	runScript(t, `
		RESET check_function_bodies
		CREATE EXTENSION "uuid-ossp"; CREATE DOMAIN d AS int; CREATE FUNCTION f(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1'
		CREATE TABLE t (id uuid DEFAULT uuid_generate_v4(), a int[] CHECK ('é' <> '' AND f(a[1]::d) > 0::d))
		CREATE FUNCTION uuid_generate_v4(int = 0) RETURNS uuid LANGUAGE sql AS 'SELECT NULL::uuid'
		ALTER TABLE t RENAME a TO b; ALTER DOMAIN d RENAME TO e; ALTER FUNCTION f RENAME TO g
		INSERT INTO t (b) VALUES ('{1}') RETURNING id IS NULL => f
		INSERT INTO t (b) VALUES ('{0}') => 23514`)
}

func TestRowsWithDifferentFieldsCanBeSorted(t *testing.T) {
	runScript(t, `
		CREATE TABLE t AS SELECT 1 a
		DO 'DECLARE r t := ROW(2); BEGIN ALTER TABLE t ALTER a TYPE numeric; PERFORM count(DISTINCT x) FROM (SELECT r UNION SELECT t FROM t) s(x); END'`)
}

func TestNestingOfRecordsIsLimited(t *testing.T) {
	runScript(t,
		"DO 'DECLARE r record := ROW(1); BEGIN FOR i IN 1..5001 LOOP SELECT r AS x INTO r; END LOOP; END' => 54001")
}
