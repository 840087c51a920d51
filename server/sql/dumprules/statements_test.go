package dumprules_test

import (
	"strings"
	"testing"

	"seqd/server/sql/dumprules"
)

const (
	// header is the beginning of pg_dump's output, as psql sends it, in a session that skips nothing.
	header = `SET seqd.skip_unsupported = off
		SET standard_conforming_strings = on
		SET check_function_bodies = false
		SET client_min_messages = warning
		`
	// client starts a session that loads nothing.
	client = reconnect + "RESET check_function_bodies\n"
	// suspended is a query for the names of the suspended sequences.
	suspended = "SELECT coalesce(string_agg(sequencename, ',' ORDER BY sequencename), 'none') " +
		"FROM seqd.suspended_sequences"
	// announced counts the sequences that pg_dump shows with suspended keys. The expected number must follow it.
	announced = "SET application_name = pg_dump\n" +
		"SELECT count(*) FROM pg_description WHERE description LIKE '%keys=suspended%' => "
	// unsupported is a statement that fails by default.
	unsupported = "CREATE AGGREGATE a(int) (sfunc = int4pl, stype = int) => 0A000\n"
	// schema is a schema-only dump. Its last statement ends the load before the session closes.
	schema = header + `CREATE SEQUENCE s
		CREATE TABLE t (id serial PRIMARY KEY)
		RESET check_function_bodies`
)

func TestNothingIsSkippedByDefault(t *testing.T) {
	runScript(t, header+`
		CREATE TABLE parted (a int) PARTITION BY RANGE (a) => 0A000
		CREATE TABLE typed (a public.missing) => 42704
		CREATE TABLE collated (a text COLLATE "en_US") => 0A000
		CREATE TABLE defaulted (a int DEFAULT public.missing()) => 42883
		CREATE TABLE generated (a int GENERATED ALWAYS AS (public.missing()) STORED) => 42883
		CREATE TABLE excluding (a int, EXCLUDE (a WITH =)) => 0A000
		CREATE VIEW v AS SELECT public.missing() => 42883
		CREATE EXTENSION postgis => 0A000
		SELECT pg_catalog.lo_create('4711') => 0A000
		CREATE TABLE t (a int)
		ALTER TABLE t OWNER TO nobody => 42704
		CREATE FUNCTION fails() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN COMMIT; RETURN NEW; END'
		CREATE TRIGGER fails BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION fails()
		COPY t FROM stdin <= 1 => 0A000
		SELECT * FROM pg_catalog.pg_restore_relation_stats('relname', 't', 'relpages', '0'::integer) => SKIPPED`)
}

// TestEarlyFunctionsNeedNoSetting loads rows whose functions rely on search_path, or on rows that come later.
func TestEarlyFunctionsNeedNoSetting(t *testing.T) {
	runScript(t, header+`
		CREATE FUNCTION twice(a int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 2 * a; END'
		CREATE FUNCTION derived(a int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN twice(a); END'
		CREATE FUNCTION known(int) RETURNS bool LANGUAGE sql AS 'SELECT count(*) > 0 FROM public.later WHERE id = $1'
		CREATE TABLE later (id int)
		CREATE TABLE t (a int CHECK (known(a)), b int GENERATED ALWAYS AS (derived(a)) STORED)
		SELECT pg_catalog.set_config('search_path', '', false)
		COPY public.t (a) FROM stdin <= 3 => COPY 1
		SELECT b FROM public.t => 6`)
}

func TestFailedLoadSuspendsSequences(t *testing.T) {
	runScript(t, header+`CREATE SEQUENCE positioned
		CREATE SEQUENCE before
		CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY)
		SELECT pg_catalog.setval('public.positioned', 500, true)
		`+unsupported+`CREATE SEQUENCE after
		CREATE SEQUENCE reached
		CREATE SEQUENCE rolled_back
		SELECT pg_catalog.setval('public.reached', 1, false)
		BEGIN; ALTER SEQUENCE rolled_back CACHE 2; SELECT pg_catalog.setval('public.rolled_back', 9, true); ROLLBACK`+
		client+suspended+` => after,before,rolled_back,t_id_seq
		SELECT nextval('positioned'), nextval('reached') => 501|1
		SELECT nextval('before') => 55000
		INSERT INTO t DEFAULT VALUES => 55000
		SELECT seqd.resume('before') => 55000
		ALTER SEQUENCE before START 2
		SELECT seqd.resume('before') => 55000
		SELECT seqd.advance('before', 70)
		SELECT nextval('before') => 55000
		SELECT seqd.resume('before') => t
		SELECT nextval('before') > 70 => t
		SELECT seqd.resume(sequence, skip => 0) FROM seqd.suspended_sequences WHERE cause = 'position_not_loaded' => t
		SELECT nextval('after'), nextval('t_id_seq') => 1|1`)
}

// TestFailedLoadOfDeclaredKeys checks that only the operator's keys let a sequence with the option keys resume.
func TestFailedLoadOfDeclaredKeys(t *testing.T) {
	const (
		create      = "CREATE EXTENSION seqd_keys\nCREATE SEQUENCE g WITH (keys = gapless)\n"
		oneKey      = "INSERT INTO sequence_keys VALUES ('g', 'a', 5)\n"
		failingKey  = "INSERT INTO sequence_keys VALUES ('x', 'k', 2) => 42P01\n"
		failingKeys = "COPY sequence_keys FROM stdin <= x => 42P01\n"
		position    = "SELECT pg_catalog.setval('g', 1, false)\n"
		present     = "COMMENT ON SEQUENCE g IS 'seqd_keys: keys=present'\n"
		fromSource  = create + "COMMENT ON SEQUENCE g IS 'seqd_keys: keys=suspended'\n" + header + oneKey + position
		onlyRequest = header + create + present + position + client +
			"INSERT INTO sequence_requests VALUES ('g', 'a', 'r', 1)\n"
	)

	for name, load := range map[string]string{
		"before the keys":           header + create + unsupported,
		"after some keys":           header + create + oneKey + unsupported,
		"in the keys":               header + create + failingKeys,
		"in the keys, data only":    create + header + failingKeys,
		"at the second key":         create + header + oneKey + failingKey,
		"from a suspended source":   fromSource,
		"without the table of keys": create + header + position,
		"with only a request":       onlyRequest,
	} {
		t.Run(name, func(t *testing.T) {
			runScript(t, load+"SELECT 1"+client+announced+`1
				SELECT seqd.advance('g', 2)
				SELECT seqd.resume('g') => 55000
				BEGIN
				INSERT INTO sequence_keys VALUES ('g', 'k', 2)
				SELECT seqd.resume('g') => t
				COMMIT
				SELECT nextval('g', 'k', 'r') => 3
				`+announced+"0")
		})
	}

	runScript(t, header+create+failingKeys+client+"SELECT seqd.resume_keys('g'), seqd.resume('g') => 55000")

	// The hint after a failed load must work for a sequence that has never had keys.
	_, resumeKeys, _ := strings.Cut(dumprules.ReloadKeysHint, "run: ")
	runScript(t, create+header+failingKeys+client+resumeKeys+" => t\nSELECT nextval('g', 'k', 'r') => 1")

	// Loading a dump again cannot supply the keys that it lacks.
	for _, load := range []string{fromSource, onlyRequest} {
		runScript(t, load+client+"SELECT seqd.resume_keys('g') => 55000\n"+resumeKeys+" => SELECT 0")
	}
}

// TestDumpAfterFailedLoad checks that a dump announces the keys that a failed load may have lost. The exhausted
// position in such a dump stops only the calls without a key.
func TestDumpAfterFailedLoad(t *testing.T) {
	const (
		extension = "CREATE EXTENSION seqd_keys\n"
		create    = "CREATE SEQUENCE s\n"
		comment   = "COMMENT ON SEQUENCE s IS 'seqd_keys: keys=present'\n"
		position  = "SELECT pg_catalog.setval('s', 1, false)\n"
		oneKey    = "INSERT INTO sequence_keys VALUES ('s', 'a', 5)\n"
	)
	for name, c := range map[string]struct{ load, want string }{
		"before the comment":    {extension + create + unsupported, "1"},
		"the extension is lost": {create + comment + unsupported, "1"},
		"lost connection":       {extension + create + comment + loseConnection, "1"},
		"no sign of keys":       {create + unsupported, "0"},
		"no error":              {extension + create + comment + oneKey + position, "0"},
		"only a schema":         {extension + create + comment, "0"},
	} {
		t.Run(name, func(t *testing.T) { runScript(t, header+c.load+client+announced+c.want) })
	}
}

// TestLoadInSeveralSessions covers the data of a schema that an earlier session has loaded.
func TestLoadInSeveralSessions(t *testing.T) {
	const failingRows = "COPY t FROM stdin <= x => 22P02\n"
	for name, c := range map[string]struct{ between, load, want string }{
		"the data fails":      {"", failingRows, "s,t_id_seq"},
		"in a transaction":    {"", "BEGIN\n" + failingRows, "s,t_id_seq"},
		"the data arrives":    {"", "COPY t FROM stdin <= 1\nSELECT pg_catalog.setval('t_id_seq', 1, true)", "none"},
		"database in service": {"SELECT nextval('s')", failingRows, "none"},
		"the schema again":    {"", "CREATE SEQUENCE s => 42P07\n" + unsupported, "none"},
		"the rows again":      {"INSERT INTO t VALUES (1)", "COPY t FROM stdin <= 1 => 23505\n" + failingRows, "none"},
		"some rows again":     {"INSERT INTO t VALUES (1)", "COPY t FROM stdin <= 2\nCOPY t FROM stdin <= 1 => 23505", "s,t_id_seq"},
		"an edited dump":      {"", "SELECT now()\n" + failingRows, "s,t_id_seq"},
		"an extension":        {"", "CREATE EXTENSION postgis => 0A000", "none"},
		"in batches":          {"", "CREATE SEQUENCE a; CREATE SEQUENCE b\n" + unsupported, "a,b"},
		"another dump":        {"", "CREATE SEQUENCE other\n" + unsupported, "other"},
		"another role":        {"CREATE ROLE joe; SET ROLE joe", unsupported, "none"},
	} {
		t.Run(name, func(t *testing.T) {
			runScript(t, schema+client+c.between+"\n"+header+c.load+client+suspended+" => "+c.want+"\n")
		})
	}
}

// TestLoadsThatEndWithoutError covers dumps that are cut off, and the complete ones that resemble them.
func TestLoadsThatEndWithoutError(t *testing.T) {
	const (
		tables = header + "CREATE SEQUENCE s\nCREATE TABLE t (id serial)\nCREATE TABLE log (a int)\n"
		rows   = "COPY t (id) FROM stdin <= 1\n"
		key    = "ALTER TABLE ONLY t ADD CONSTRAINT k PRIMARY KEY (id)"
	)
	for name, c := range map[string]struct{ load, want string }{
		"cut off after rows":        {rows, "s,t_id_seq"},
		"cut off after other rows":  {rows + "COPY log FROM stdin <= 1", "s,t_id_seq"},
		"cut off among positions":   {rows + "SELECT pg_catalog.setval('s', 5, true)", "t_id_seq"},
		"cut off without an owner":  {"ALTER TABLE log ALTER a SET DEFAULT nextval('s')\nCOPY log FROM stdin <= 1", "s,t_id_seq"},
		"one position is excluded":  {rows + "SELECT pg_catalog.setval('t_id_seq', 1, true)", "none"},
		"positions are excluded":    {rows + key, "none"},
		"rows without IDs":          {"COPY log FROM stdin <= 1", "none"},
		"rows from a CSV file":      {"COPY t FROM stdin (FORMAT csv) <= 100", "none"},
		"lost in the schema":        {loseConnection, "s,t_id_seq"},
		"lost after rows":           {key + "\n" + rows + loseConnection, "s,t_id_seq"},
		"lost after a whole schema": {key + loseConnection, "none"},
	} {
		t.Run(name, func(t *testing.T) { runScript(t, tables+c.load+client+suspended+" => "+c.want) })
	}

	t.Run("cut off in one transaction", func(t *testing.T) {
		runScript(t, "BEGIN\n"+tables+rows+"COMMIT"+client+suspended+" => s,t_id_seq")
	})
}

func TestOtherErrorsSuspendNothing(t *testing.T) {
	const create = "CREATE SEQUENCE s\n"
	for name, script := range map[string]string{
		"migration":            "SET seqd.skip_unsupported = off\n" + create + unsupported,
		"after the dump":       header + create + "RESET check_function_bodies\n" + unsupported,
		"a pooled connection":  header + create + "SELECT a FROM missing => 42P01\n" + unsupported,
		"after a transaction":  header + "BEGIN\n" + create + "COMMIT\nSELECT count(*) FROM pg_class\n" + unsupported,
		"in the next dump":     header + create + header + "CREATE TABLE t (a int)\n" + unsupported,
		"in the previous dump": header + unsupported + header + create,
	} {
		t.Run(name, func(t *testing.T) { runScript(t, script+client+"SELECT nextval('s') => 1") })
	}
}

func TestRowSecurityClosesTable(t *testing.T) {
	const setUp = `CREATE ROLE app; CREATE ROLE keeper; CREATE ROLE exempt BYPASSRLS
		CREATE ROLE reader IN ROLE pg_read_all_data
		CREATE TABLE t AS SELECT 1 AS a; ALTER TABLE t OWNER TO keeper
		CREATE VIEW v WITH (security_invoker) AS SELECT a FROM t
		`
	const grant = "GRANT ALL ON t, v TO app, exempt; GRANT SELECT (a) ON t TO app\n"
	const closed = `SET ROLE app
		SELECT a FROM t => 42501
		SELECT a FROM v => 42501
		COPY t TO stdout => 42501
		COPY t FROM stdin <= 2 => 42501
		INSERT INTO t VALUES (2) => 42501
		DELETE FROM t => 42501
		SET ROLE reader; SELECT a FROM t => 42501
		SET ROLE exempt; SELECT a FROM t => 1
		SELECT reloptions[1] LIKE 'seqd_closed=_' FROM pg_class WHERE oid = 't'::regclass => t
		`
	const reopen = `SET ROLE keeper; SELECT a FROM t => 1
		ALTER TABLE t DISABLE ROW LEVEL SECURITY
		`
	const open = "SET ROLE app; SELECT a FROM t => 1"

	for name, c := range map[string]struct{ load, then string }{
		"skipped":         {"ALTER TABLE t ENABLE ROW LEVEL SECURITY => SKIPPED", closed + reopen},
		"rejected":        {header + "ALTER TABLE t ENABLE ROW LEVEL SECURITY => 0A000", closed + reopen},
		"rejected policy": {header + "CREATE POLICY p ON public.t USING (false) => 0A000", closed + reopen},
		"forced": {
			"ALTER TABLE ONLY t FORCE ROW LEVEL SECURITY\nALTER TABLE t ENABLE ROW LEVEL SECURITY",
			closed + "SET ROLE keeper; SELECT a FROM t => 42501\n" +
				"SET ROLE keeper; ALTER TABLE t NO FORCE ROW LEVEL SECURITY\n" + reopen,
		},
		"in a DO block": {"DO 'BEGIN ALTER TABLE t ENABLE ROW LEVEL SECURITY; END' => 0A000", closed + reopen},
		"failed migration": {reconnect + "SET seqd.skip_unsupported = off\nBEGIN\n" +
			"ALTER TABLE t ENABLE ROW LEVEL SECURITY => 0A000\nROLLBACK", ""},
		"from a dump of seqd": {
			"DROP TABLE t CASCADE; CREATE TABLE t (a int) WITH (seqd_closed='1'); INSERT INTO t VALUES (1)\n" +
				"ALTER TABLE t OWNER TO keeper; CREATE VIEW v WITH (security_invoker) AS SELECT a FROM t",
			closed + reopen,
		},
		"under a savepoint": {reconnect + "SET seqd.skip_unsupported = off\nBEGIN; SAVEPOINT a\n" +
			"ALTER TABLE t ENABLE ROW LEVEL SECURITY => 0A000\nROLLBACK TO a; COMMIT", closed + reopen},
		"only a policy": {"CREATE POLICY p ON t USING (false) => SKIPPED", ""},
		"only forced":   {"ALTER TABLE t FORCE ROW LEVEL SECURITY => SKIPPED", ""},
		"not the owner": {"SET ROLE app\nCREATE POLICY p ON t USING (false)\n" + header +
			"CREATE POLICY p ON t USING (false) => 0A000\nRESET ROLE", ""},
		"no load": {"RESET check_function_bodies\nALTER TABLE t ENABLE ROW LEVEL SECURITY => 0A000", ""},
	} {
		t.Run(name, func(t *testing.T) { runScript(t, setUp+c.load+"\n"+grant+client+c.then+open) })
	}
}
