package dumprules_test

import "testing"

const (
	skipping = "\nSET seqd.skip_unsupported = on\n"
	leave    = "\nRESET check_function_bodies; SET seqd.skip_unsupported = off\n"
)

// Each definition is stored exactly as earlier releases stored it.
var goPatterns = map[string]struct{ define, use string }{
	"check": {
		`CREATE TABLE t (a text CHECK (a ~ '^\p{L}+\z'::text))`,
		`INSERT INTO t VALUES ('é') => INSERT 0 1
		INSERT INTO t VALUES ('1') => 23514
		CREATE TABLE copy (LIKE t INCLUDING ALL) => CREATE TABLE
		INSERT INTO copy VALUES ('1') => 23514
		CREATE TABLE other (LIKE t INCLUDING ALL, CHECK (a ~ '\pN')) => 2201B
		ALTER TABLE t RENAME a TO b; ALTER TABLE t ALTER b TYPE varchar(9), ADD c int => ALTER TABLE`,
	},
	"domain": {`CREATE DOMAIN d AS text CHECK (VALUE SIMILAR TO 'a{1,300}')`, `SELECT 'aa'::d => aa`},
	"any": {
		`CREATE TABLE t (a text CHECK (a ~* ANY (ARRAY['x', ('\p' || '{L}')])))`,
		`INSERT INTO t VALUES ('a') => INSERT 0 1`,
	},
	"default": {
		`CREATE TABLE t (a text DEFAULT regexp_replace('ab cd', '\b\pL', 'X', 'g'))`,
		`INSERT INTO t DEFAULT VALUES RETURNING a => Xb Xd`,
	},
	"generated": {
		`CREATE TABLE t (a text, b text GENERATED ALWAYS AS (substring(a FROM $$\pL$$)) STORED)`,
		`INSERT INTO t VALUES ('1a') RETURNING b => a`,
	},
	"index": {
		`CREATE UNIQUE INDEX ON u (regexp_replace(a, '\PL', '')) WHERE a ~ '[\w-.]'`,
		`INSERT INTO u VALUES ('a1'), ('a2') => 23505
		CREATE TABLE copy (LIKE u INCLUDING ALL) => CREATE TABLE
		ALTER TABLE u RENAME a TO b; ALTER TABLE u ALTER b TYPE varchar(9); REINDEX TABLE u => REINDEX`,
	},
	"view": {
		`CREATE VIEW v AS SELECT * FROM u WHERE a OPERATOR(pg_catalog.~) '\pL' WITH CHECK OPTION`,
		`INSERT INTO v VALUES ('a') => INSERT 0 1
		SELECT a FROM v => a
		SELECT a ~ '\pL' FROM v => 2201B`,
	},
	"trigger": {
		`CREATE TRIGGER x BEFORE INSERT ON u FOR EACH ROW WHEN (NEW.a ~ '\pL') EXECUTE FUNCTION discard_row()`,
		`INSERT INTO u VALUES ('a'), ('1') => INSERT 0 1`,
	},
	"parameter": {`CREATE FUNCTION f(b bool = 'a' ~ '\pL') RETURNS bool RETURN b`, `SELECT f() => t`},
	"standard":  {`CREATE FUNCTION f(a text) RETURNS bool RETURN a ~ E'\\pL'`, `SELECT f('a') => t`},
	"sql": {
		`CREATE FUNCTION f(a text) RETURNS SETOF text[] LANGUAGE sql AS $$SELECT regexp_matches(a, '(?P<n>.)', 'g')$$`,
		`SELECT count(*) FROM (SELECT f('ab')) s => 2
		ALTER FUNCTION f RENAME TO g => ALTER FUNCTION`,
	},
	"plpgsql": {
		`CREATE PROCEDURE p(INOUT a text) LANGUAGE plpgsql AS $$BEGIN IF a ~ '\pL' THEN a := substring(a SIMILAR '%#"o{1,300}#"' ESCAPE '#'); END IF; END$$`,
		`CALL p('foo') => oo
		SELECT substring('foo' SIMILAR '%#"o{1,300}#"' ESCAPE '#') => 2201B`,
	},
}

func TestGoPatternsLoadOnlyWithSkipping(t *testing.T) {
	const setup = `
		CREATE TABLE u (a text)
		CREATE FUNCTION discard_row() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'
	`
	for name, c := range goPatterns {
		t.Run(name, func(t *testing.T) {
			runScript(t, setup+leave+c.define+" => 2201B\n"+
				"SET check_function_bodies = off\n"+c.define+" => 2201B"+
				skipping+c.define+leave+c.use)
		})
	}
}

func TestLikeCopiesRoleConstants(t *testing.T) {
	const create = "CREATE TABLE t (r regrole CHECK (r <> 'postgres'::regrole))"
	runScript(t, leave+create+" => 0A000\nSET check_function_bodies = off"+skipping+create+leave+
		"CREATE TABLE copy (LIKE t INCLUDING ALL) => CREATE TABLE")
}

func TestQueriesRejectGoPatterns(t *testing.T) {
	runScript(t, `
		SELECT repeat('a', 300) ~ '^.{1,300}$' => 2201B
		SELECT 'ab' SIMILAR TO '[a-z]{1,1000}' => 2201B
		SELECT regexp_matches('a-.', '^[\w-.]+$') => 2201B
		DO $$BEGIN PERFORM 'a' ~ '\p{L}'; END$$ => 2201B`)
}

func TestOtherTextsAreNotGoPatterns(t *testing.T) {
	runScript(t, `
		RESET check_function_bodies; SET seqd.skip_unsupported = off
		CREATE TABLE t (a text DEFAULT '\p{L}' CHECK (a <> '\pL' AND a ~ '^\\p' AND '\pL' ~ a)) => CREATE TABLE
		CREATE VIEW pieces AS SELECT a ~ ('^\d{1,' || length(a) || '}') x, a ~ ('a{1' || ',2}') y, regexp_like(a, 'a{1' || a) z FROM t => CREATE VIEW
		CREATE VIEW arguments AS SELECT regexp_replace('\pL', a, '\pL') x, regexp_like(a, '\pL', 'q') y, a LIKE '\pL' z FROM t => CREATE VIEW
		CREATE FUNCTION invalid() RETURNS bool LANGUAGE plpgsql AS $$BEGIN /* a ~ '\pL' */ RETURN 'a' ~ '('; END$$ => CREATE FUNCTION`)
}

func TestRaiseRejectsLongText(t *testing.T) {
	runScript(t, `
		DO $$BEGIN RAISE '%', repeat('x', 65536); EXCEPTION WHEN raise_exception THEN ASSERT length(sqlerrm) = 65536; END$$ => DO
		DO $$BEGIN RAISE '%.', repeat('x', 65536); EXCEPTION WHEN OTHERS THEN NULL; END$$ => 54000
		DO $$BEGIN RAISE NOTICE 'a' USING DETAIL = repeat('x', 65537); END$$ => 54000
		DO $$BEGIN ASSERT false, repeat('x', 65537); END$$ => 54000`)
}
