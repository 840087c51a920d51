package dumprules_test

import "testing"

func TestOtherErrorsAreReported(t *testing.T) {
	const script = `
		CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL CHECK (n > 0)); CREATE TABLE c (id int REFERENCES t); CREATE TABLE d (id int)
		INSERT INTO t VALUES (1, 1); INSERT INTO d VALUES (7), (7), (NULL)
		CREATE POLICY p ON t USING (true) => SKIPPED
		CREATE MATERIALIZED VIEW m AS SELECT 1 WITH NO DATA => SKIPPED
		INSERT INTO t VALUES (1, 1) => 23505
		INSERT INTO t VALUES (2, 0) => 23514
		INSERT INTO t VALUES (2, NULL) => 23502
		INSERT INTO t VALUES (2, 'x') => 22P02
		INSERT INTO t (id, typo) VALUES (2, 1) => 42703
		INSERT INTO c VALUES (2) => 23503
		INSERT INTO typo VALUES (1) => 42P01
		COPY t FROM STDIN <= 1	1 => 23505
		COPY t FROM STDIN <= 2	x => 22P02
		COPY t (typo) FROM STDIN <= 2 => 42703
		COPY typo FROM STDIN <= 1 => 42P01
		ALTER TABLE d ADD UNIQUE (id) => 23505
		CREATE UNIQUE INDEX ON d (id) => 23505
		ALTER TABLE d ALTER id SET NOT NULL => 23502
		ALTER TABLE d ADD CHECK (id < 0) => 23514
		ALTER TABLE d ADD FOREIGN KEY (id) REFERENCES t => 23503
		ALTER TABLE typo ADD CHECK (true) => 42P01
		CREATE INDEX ON public.typo (id) => 42P01
		GRANT SELECT ON typo TO PUBLIC => 42P01
		CREATE FUNCTION number() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN NEW.id := nextval('typo'); RETURN NEW; END$$
		CREATE TRIGGER x BEFORE INSERT ON d FOR EACH ROW EXECUTE FUNCTION number()
		INSERT INTO d VALUES (NULL) => 42P01
		CREATE OR REPLACE FUNCTION number() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.id := typo(); RETURN NEW; END'
		COPY d FROM STDIN <= 1 => 42883
		CREATE OR REPLACE FUNCTION number() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE feature_not_supported; END'
		INSERT INTO d VALUES (1) => 0A000
		COPY d FROM STDIN <= 1 => 0A000
		CREATE UNIQUE INDEX ON t (typo) => 42703
		ALTER TABLE t ALTER typo SET NOT NULL => 42703
		ALTER TABLE t RENAME typo TO m => 42703
		CREATE TABLE u (a int CHECK (typo > 0)) => 42703
		CREATE FUNCTION known(int) RETURNS bool LANGUAGE sql AS 'SELECT $1 IN (SELECT id FROM t)'
		CREATE FUNCTION positive(int) RETURNS bool LANGUAGE sql AS 'SELECT $1 > 0'
		CREATE TABLE checked (a int CHECK (known(a)), b int CHECK (positive(b)))
		INSERT INTO checked VALUES (2, 1) => 23514
		INSERT INTO checked VALUES (1, 0) => 23514`

	runScript(t, pgDump+script)
	runScript(t, "SET client_min_messages = warning"+script+`
		CREATE TABLE u (a typo) => 42704
		CREATE TABLE u (a int DEFAULT nextval('typo')) => 42P01
		CREATE TABLE u (a int REFERENCES typo) => 42P01
		CREATE VIEW v AS SELECT typo FROM t => 42703
		CREATE FUNCTION f() RETURNS int RETURN typo() => 42883
		CREATE VIEW v AS SELECT id FORM t t => 42601
		CREATE FUNCTION broken(int) RETURNS bool LANGUAGE sql AS 'SELEC true'; CREATE TABLE u (a int CHECK (broken(a))) => 42601
		GRANT SELECT ON t TO typo => 42704
		DROP TABLE typo => 42P01`)
}

func TestSkipsExplainErrors(t *testing.T) {
	const schema = `
		CREATE TYPE pair AS (a int, b int); CREATE TABLE typed OF pair; CREATE MATERIALIZED VIEW m AS SELECT 1 a WITH NO DATA
		CREATE VIEW v AS SELECT a FROM public.m => SKIPPED
		CREATE TABLE parent (id int PRIMARY KEY, i interval); CREATE TABLE child (id int); INSERT INTO child VALUES (1)
		CREATE TABLE ordered (low pair, high pair, n int CHECK (n > 0), CHECK (low < high))
		CREATE FUNCTION xml_ok(text) RETURNS bool LANGUAGE plpgsql AS 'BEGIN PERFORM ''infinity''::interval; EXCEPTION WHEN OTHERS THEN RETURN false; END'
		CREATE TABLE docs (body text CHECK (xml_ok(body)))
		CREATE TABLE computed (a int, g int GENERATED ALWAYS AS (skipped(a)) STORED); ALTER TABLE computed ADD PRIMARY KEY (a, g)
		COPY parent FROM STDIN <= 1	infinity => COPY 0
		`

	const data = `
		TRUNCATE TABLE ONLY public.typed => SKIPPED
		TRUNCATE typo => 42P01
		COPY public.typed FROM STDIN <= 1	2 => COPY 0
		INSERT INTO typed VALUES (1, 2) => SKIPPED
		CREATE INDEX i ON public.m (a) => SKIPPED
		COMMENT ON INDEX i IS 'x' => SKIPPED
		GRANT SELECT ON v TO PUBLIC => SKIPPED
		ALTER TABLE child ADD FOREIGN KEY (id) REFERENCES parent => SKIPPED
		COPY computed (a) FROM STDIN <= 1 => COPY 0
		INSERT INTO computed (a) VALUES (NULL) => 23502
		INSERT INTO docs VALUES ('x') => INSERT 0 1
		INSERT INTO ordered VALUES ('(9,0)', '(10,0)', 1)
		INSERT INTO ordered VALUES ('(1,0)', '(2,0)', 0) => 23514
		SELECT count(*) FROM pg_description WHERE description = 'skipped' => 0`

	runScript(t, schema+data)

	// The jobs of pg_restore connect after the session that has created the schema has closed.
	runScript(t, pgDump+schema+reconnect+pgDump+data+reconnect+`
		INSERT INTO typed VALUES (1, 2) => 42P01
		ALTER TABLE child ADD FOREIGN KEY (id) REFERENCES parent => 23503`)
}

func TestPartialDumps(t *testing.T) {
	runScript(t, pgDump+`
		ALTER TABLE ONLY public.t DROP CONSTRAINT k => SKIPPED
		DROP TABLE public.t => SKIPPED
		CREATE TABLE t (id int, kind public.elsewhere)
		ALTER TABLE t OWNER TO nobody => SKIPPED
		ALTER TABLE t ADD FOREIGN KEY (id) REFERENCES public.elsewhere => SKIPPED
		COPY public.config FROM STDIN <= 1 => 42P01
		ALTER TABLE t ALTER gone DROP DEFAULT => SKIPPED
		ALTER TABLE t ADD UNIQUE (oid) => SKIPPED
		GRANT SELECT (newer) ON pg_catalog.pg_class TO PUBLIC => SKIPPED
		CREATE FUNCTION valid(t) RETURNS bool LANGUAGE sql AS 'SELECT true'
		ALTER TABLE t ADD CHECK (valid(t.*)) => SKIPPED
		SELECT set_config('search_path', '', false)
		CREATE TABLE public.u (a public.elsewhere[], b abstime, c regclass CHECK (c <> 'public.elsewhere'::regclass)) => CREATE TABLE
		CREATE TABLE public.v (a intger) => 42704
		CREATE TABLE public.v (a int REFERENCES typo) => 42P01
		ALTER TABLE public.t ADD FOREIGN KEY (id) REFERENCES typo => 42P01`)
}

// A data-only dump fires the triggers of the target, whose functions rarely qualify their names.
func TestTriggersWithHiddenNames(t *testing.T) {
	const schema = `
		CREATE EXTENSION "uuid-ossp"; CREATE EXTENSION citext; CREATE SEQUENCE s; CREATE TABLE log (n int); CREATE TYPE mood AS ENUM ('a')
		CREATE FUNCTION helper() RETURNS int LANGUAGE sql AS 'SELECT 1'; CREATE PROCEDURE p() LANGUAGE sql AS 'SELECT 1'
		CREATE TABLE t (id int, v text, g int GENERATED ALWAYS AS (id) STORED)
		CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN EXECUTE NEW.v; RETURN NEW; END$$
		CREATE TRIGGER x BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()
		CREATE TRIGGER y AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()`

	runScript(t, schema+reconnect+pgDump+`
		SELECT set_config('search_path', '', false)
		COPY public.t (id, v) FROM STDIN <= 1	INSERT INTO log VALUES (1)/2	SELECT nextval('s')/3	SELECT helper()/4	CALL p() => COPY 4
		INSERT INTO public.t VALUES (5, 'SELECT NULL::mood[]'), (6, 'SELECT uuid_nil()'), (7, 'SELECT NULL::citext') => INSERT 0 3
		INSERT INTO public.t (v) VALUES ('SELECT nextval(''s'')') => 42P01
		INSERT INTO public.t VALUES (DEFAULT, 'SELECT helper()') => 42883
		INSERT INTO public.t VALUES (8, 'SELECT nextval(''typo'')') => 42P01
		INSERT INTO public.t VALUES (8, 'SELECT typo()') => 42883
		INSERT INTO public.t VALUES (8, 'SELECT public.helper(1)') => 42883
		SELECT count(*) FROM public.t => 7`)
}

func TestTablesOfSkippedExtensions(t *testing.T) {
	runScript(t, pgDump+`
		CREATE SCHEMA gis; CREATE EXTENSION cube => SKIPPED
		COPY public.typo FROM STDIN <= 1 => 42P01
		CREATE EXTENSION postgis WITH SCHEMA gis; CREATE EXTENSION pg_cron WITH SCHEMA pg_catalog`+reconnect+pgDump+`
		COPY public.typo FROM STDIN <= 1 => 42P01
		COPY cron.job FROM STDIN <= 1 => COPY 0
		ALTER TABLE gis.spatial_ref_sys DISABLE TRIGGER ALL => SKIPPED
		COPY gis.spatial_ref_sys FROM STDIN <= 1 => COPY 0
		GRANT SELECT ON gis.spatial_ref_sys TO PUBLIC => SKIPPED
		CREATE INDEX ON gis.typo (a) => 42P01`)
}

func TestHeaderOfPgDump(t *testing.T) {
	const strings, bodies, messages = "SET standard_conforming_strings = on;",
		"SET check_function_bodies = false;", "SET client_min_messages = warning;"
	for header, want := range map[string]string{
		strings + bodies + messages +
			"SET search_path = public, pg_catalog": "SKIPPED",
		strings + "SET ROLE postgres;" + bodies + "SET xmloption = content;" + messages +
			"SET row_security = off": "SKIPPED",
		strings + "SELECT set_config('search_path', '', false);" + bodies + messages +
			"SET search_path TO public": "SKIPPED",
		bodies + messages: "42704",
		// A migration on a connection of Rails.
		messages + strings + "SET intervalstyle = iso_8601;" + bodies + messages: "42704",
		strings + bodies + messages + bodies:                                     "42704",
	} {
		runScript(t, header+"\nGRANT USAGE ON SCHEMA public TO nobody => "+want)
	}
}

// PostgreSQL accepts these rows in a UTF-8 locale, except for those that are expected to fail.
func TestConstraintsThatDependOnTheSource(t *testing.T) {
	const schema = `
		CREATE EXTENSION citext; CREATE TYPE pair AS (a numeric); CREATE DOMAIN wrapped AS pair; CREATE COLLATION nocase (provider = icu)
		CREATE FUNCTION ok(text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RETURN $1 ~ '^\w+$'; END$$
		CREATE DOMAIN word AS varchar CHECK (VALUE ~ '^[[:alpha:]]+$')
		CREATE TABLE t (f text CHECK (ok(f)), r text CHECK (r ~ '^\w+$'), d word, u text CHECK (u <> lower(u)), n int CHECK (n > 0), l text CHECK (length(l) < 2), j jsonb CHECK (j->>'a' ~ ANY ('{^\\w$}')))
		CREATE TABLE o (lo text COLLATE "und-x-icu", hi text COLLATE "und-x-icu", CHECK (lo < hi))
		CREATE TABLE g (v text, w text GENERATED ALWAYS AS (substring(v, '\w+')) STORED NOT NULL)
		CREATE TABLE s (v text, e text, w text GENERATED ALWAYS AS (regexp_replace(v, '\W', '')) STORED)
		CREATE TABLE k (p pair UNIQUE, c text COLLATE nocase UNIQUE); CREATE TABLE m (d wrapped UNIQUE, i citext UNIQUE, v text UNIQUE)
		CREATE TABLE r (p pair, c text, d wrapped, i citext); CREATE TABLE plain (v text, i citext); CREATE TABLE early (p pair REFERENCES k (p))`

	runScript(t, pgDump+schema+reconnect+pgDump+`
		COPY t (f, r, d, u, j) FROM STDIN <= José	José	José	É	{"a": "é"} => COPY 1
		INSERT INTO o VALUES ('a', 'B') => INSERT 0 1
		INSERT INTO g VALUES ('é') => INSERT 0 0
		INSERT INTO t (r) VALUES ('a b') => 23514
		INSERT INTO t (d) VALUES ('a b') => 23514
		INSERT INTO t (r, n) VALUES ('José', 0) => 23514
		INSERT INTO t (l) VALUES ('éé') => 23514
		INSERT INTO s VALUES ('é', 'a'), ('è', 'A')
		CREATE UNIQUE INDEX ON s (regexp_replace(v, '\W', '')) => SKIPPED
		ALTER TABLE s ADD UNIQUE (w) => SKIPPED
		ALTER TABLE s ADD CHECK (v ~ '\w') => SKIPPED
		CREATE UNIQUE INDEX ON s (lower(e)) => 23505
		INSERT INTO k VALUES ('(1.0)', 'a'); INSERT INTO m VALUES ('(1.0)', 'é', 'a')
		INSERT INTO r VALUES ('(1.00)', 'A', '(1.00)', 'É'); INSERT INTO plain VALUES ('é', 'b')
		INSERT INTO early VALUES ('(1.00)') => INSERT 0 0
		INSERT INTO k VALUES ('(1.0)') => 23505
		ALTER TABLE r ADD FOREIGN KEY (p) REFERENCES k (p) => SKIPPED
		ALTER TABLE r ADD FOREIGN KEY (c) REFERENCES k (c) => SKIPPED
		ALTER TABLE r ADD FOREIGN KEY (i) REFERENCES m (i) => SKIPPED
		CREATE TABLE byDomain (d wrapped); INSERT INTO byDomain VALUES ('(1.00)'); CREATE TABLE keys (d wrapped UNIQUE)
		ALTER TABLE byDomain ADD FOREIGN KEY (d) REFERENCES keys (d) => SKIPPED
		CREATE TABLE names (v text UNIQUE, i citext UNIQUE)
		ALTER TABLE plain ADD FOREIGN KEY (v) REFERENCES names (v) => 23503
		ALTER TABLE plain ADD FOREIGN KEY (i) REFERENCES names (i) => 23503`+reconnect+`
		INSERT INTO t (r) VALUES ('José') => 23514`)
}

// No locale makes PostgreSQL accept the statements that are expected to fail.
func TestErrorsThatTheLocaleDoesNotExplain(t *testing.T) {
	runScript(t, pgDump+`
		CREATE EXTENSION citext; CREATE TABLE twins (n int, v text, i citext); INSERT INTO twins VALUES (1, 'é', 'é'), (2, 'é', 'é')
		CREATE FUNCTION word(text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RETURN regexp_replace($1, '\W', ''); END$$
		CREATE UNIQUE INDEX ON twins (lower(v)) => 23505
		CREATE UNIQUE INDEX ON twins (word(v)) => 23505
		ALTER TABLE twins ADD UNIQUE (i) => 23505
		CREATE UNIQUE INDEX ON twins (lower(v)) WHERE v !~ '\w' => SKIPPED
		CREATE FUNCTION ratio(text) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RETURN 1 / length(regexp_replace($1, '\W', '')); END$$
		CREATE TABLE g (v text, n int GENERATED ALWAYS AS (ratio(v)) STORED)
		INSERT INTO g VALUES ('-') => 22012
		INSERT INTO g VALUES ('é') => INSERT 0 1
		CREATE DOMAIN filled AS varchar CHECK (VALUE > ''); CREATE TABLE o (v text CHECK (v > ''), d filled, lo text, hi text, CHECK (lo < hi))
		INSERT INTO o (v) VALUES ('') => 23514
		INSERT INTO o (d) VALUES ('') => 23514
		INSERT INTO o (lo, hi) VALUES ('é', 'é') => 23514
		INSERT INTO o (lo, hi) VALUES ('a', 'B') => INSERT 0 1
		ALTER TABLE twins ADD CHECK (v < '') => 23514`)
}

func TestSkipsOfDroppedTables(t *testing.T) {
	runScript(t, pgDump+`
		CREATE TABLE t (v text COLLATE "und-x-icu" PRIMARY KEY); CREATE TABLE r (v text); INSERT INTO r VALUES ('é')
		CREATE SCHEMA other; CREATE TABLE other.t (v text); DROP TABLE other.t; CREATE TABLE IF NOT EXISTS t (v text)
		ALTER TABLE r ADD FOREIGN KEY (v) REFERENCES t => SKIPPED
		DROP TABLE t; CREATE TABLE t (v text PRIMARY KEY)
		ALTER TABLE r ADD FOREIGN KEY (v) REFERENCES t => 23503
		INSERT INTO t (typo) VALUES (1) => 42703`)
}

func TestChildrenInheritConstraints(t *testing.T) {
	runScript(t, `
		CREATE TABLE p (a int PRIMARY KEY, n int CHECK (n > 0)) PARTITION BY RANGE (a); CREATE UNIQUE INDEX ON p (n, (a / 2))
		CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (10); INSERT INTO p1 VALUES (2, 1)
		INSERT INTO p1 VALUES (2, 2) => 23505
		INSERT INTO p1 VALUES (3, 1) => 23505
		INSERT INTO p1 VALUES (4, 0) => 23514
		CREATE TABLE t (n int UNIQUE CONSTRAINT positive CHECK (n > 0), CHECK (n > 5) NO INHERIT)
		CREATE TABLE c () INHERITS (t); INSERT INTO c VALUES (1), (1)
		INSERT INTO c VALUES (0) => 23514
		CREATE TABLE merged (CONSTRAINT positive CHECK (n > 0)) INHERITS (t, c) => CREATE TABLE`)
}

// TestUndeclaredNamesAreOmitted checks that a restore keeps the tables that use a locale's collation or an operator of
// pg_trgm, and their rows.
func TestUndeclaredNamesAreOmitted(t *testing.T) {
	runScript(t, pgDump+`
		SELECT set_config('search_path', '', false)
		CREATE EXTENSION pg_trgm WITH SCHEMA public
		CREATE DOMAIN public.d AS text COLLATE pg_catalog."en_US.utf8" CHECK (VALUE OPERATOR(public.%) 'a') => CREATE DOMAIN
		CREATE TABLE public.t (a text COLLATE pg_catalog."en-x-icu" CHECK (a < ('n' COLLATE "en_US")), b public.d CHECK (b OPERATOR(public.%) 'a'), c real GENERATED ALWAYS AS (a OPERATOR(public.<->) 'a') STORED, e text DEFAULT lower('A' COLLATE "en-x-icu")) => CREATE TABLE
		CREATE VIEW public.v AS SELECT a COLLATE "en-x-icu" AS a FROM public.t => SKIPPED
		CREATE VIEW public.w AS SELECT a FROM public.t WHERE a OPERATOR(public.%) 'a' => SKIPPED
		ALTER TABLE public.w OWNER TO postgres => SKIPPED
		COPY public.t (a, e) FROM STDIN <= a	b => COPY 1
		CREATE INDEX i ON public.t (a COLLATE "en_US.utf8") => SKIPPED
		CREATE INDEX j ON public.t (a) WHERE a OPERATOR(public.%) 'a' => SKIPPED
		COMMENT ON INDEX public.j IS 'similar' => SKIPPED`)
}
