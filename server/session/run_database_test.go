package session

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

// TestRenamedDefaultDatabase checks the two names of dbname.Run, which PostgreSQL cannot judge.
func TestRenamedDefaultDatabase(t *testing.T) {
	// Each case lists statements for a session in "postgres". Only the last one may fail, with the given SQLSTATE.
	for statements, code := range map[string]string{
		"CREATE DATABASE a TEMPLATE seqd_run; CREATE DATABASE b TEMPLATE postgres":          "",
		"GRANT ALL ON DATABASE postgres TO PUBLIC; COMMENT ON DATABASE postgres IS 'a'":     "",
		"SELECT pg_database_size('postgres'), has_database_privilege('postgres', 'CREATE')": "",
		"CREATE DATABASE seqd_run ENCODING 'UTF8' TEMPLATE template0":                       "",
		"CREATE TABLE t (); DROP DATABASE seqd_run; CREATE DATABASE seqd_run":               "",
		"CREATE DATABASE seqd_run; ALTER DATABASE seqd_run RENAME TO a":                     "",
		"CREATE TEMP TABLE t (); CREATE DATABASE seqd_run":                                  "",
		"CREATE ROLE r CREATEDB; SET ROLE r; DROP DATABASE seqd_run":                        "",

		"CREATE DATABASE seqd_run; CREATE DATABASE seqd_run":                         "42P04",
		"CREATE DATABASE seqd_run LC_CTYPE 'C.UTF-8'; CREATE DATABASE seqd_run":      "42P04",
		"DROP DATABASE seqd_run; CREATE DATABASE seqd_run; CREATE DATABASE seqd_run": "42P04",
		"DROP DATABASE seqd_run; DROP DATABASE seqd_run":                             "3D000",
		"ALTER DATABASE seqd_run IS_TEMPLATE true; DROP DATABASE seqd_run":           "42809",
		"CREATE DATABASE postgres":                                                   "42P04",
		"DROP DATABASE postgres":                                                     "55006",
		"CREATE ROLE r; SET ROLE r; DROP DATABASE seqd_run":                          "42501",
	} {
		answers := answersIn(t, renamedBackend(t), testDirectory(), "postgres", strings.Split(statements, "; ")...)

		got := strings.Join(answers, "\n")
		last := answers[len(answers)-2] // ReadyForQuery follows it.
		problems := strings.Count(got, "ERROR") + strings.Count(got, "WARNING")
		if problems != min(len(code), 1) || !strings.Contains(last, code) {
			t.Errorf("%s\ngot %q, want %q", statements, answers, code)
		}
	}
}

func TestCreatingRunDatabaseKeepsItsContents(t *testing.T) {
	const (
		table   = "CREATE TABLE t (); "
		create  = "CREATE DATABASE seqd_run"
		kept    = "NOTICE 00000 database \"seqd_run\" keeps its contents"
		refused = "ERROR 42P04 database \"seqd_run\" already exists"
	)

	for statements, want := range map[string][]string{
		create:                                 nil,
		table + create:                         {kept},
		table + create + "; " + create:         {kept, refused},
		table + create + " TEMPLATE postgres":  nil,
		table + create + " TEMPLATE template0": {kept},
		table + create + " OWNER postgres":     {kept},

		"CREATE EXTENSION pgcrypto; " + create:                {kept},
		"GRANT ALL ON SCHEMA public TO PUBLIC; " + create:     {kept},
		"GRANT ALL ON DATABASE postgres TO PUBLIC; " + create: {kept},
		"ALTER DATABASE postgres SET a.b = 1; " + create:      {kept},

		table + create + " LC_CTYPE 'C.UTF-8'; " + create:                            {refused, kept},
		table + create + " IS_TEMPLATE true":                                         {refused},
		table + "CREATE ROLE r; " + create + " OWNER r; SET ROLE r; CREATE SCHEMA a": {kept},
		table + "CREATE ROLE r CREATEDB; SET ROLE r; " + create:                      {refused},
		table + "CREATE DATABASE a TEMPLATE postgres; " + create + " TEMPLATE a":     {refused},
	} {
		answers := answersIn(t, renamedBackend(t), testDirectory(), "postgres", strings.Split(statements, "; ")...)
		got := slices.DeleteFunc(answers, func(answer string) bool {
			return !strings.HasPrefix(answer, "NOTICE") && !strings.HasPrefix(answer, "ERROR")
		})
		if !slices.Equal(got, want) {
			t.Errorf("%s\ngot %q, want %q", statements, got, want)
		}
	}
}

func TestQualifiedNamesAcceptBothNames(t *testing.T) {
	statements := []string{
		"CREATE SEQUENCE DB.public.s",
		"CREATE TYPE DB.public.e AS ENUM ('a')",
		"CREATE TABLE DB.public.t (id int DEFAULT nextval('DB.public.s'), e DB.public.e)",
		"CREATE FUNCTION DB.public.f() RETURNS int RETURN 1",
		"INSERT INTO DB.public.t DEFAULT VALUES",
		"CREATE VIEW DB.public.v AS SELECT DB.public.t.id, DB.public.f(), DB.pg_catalog.abs(1) FROM DB.public.t",
		"TABLE DB.public.v",
		"SELECT nextval('DB.public.s')",
		"SELECT 'DB.public.t'::regclass, 'DB.public.e'::regtype, 'DB.public.f'::regproc",
		"REINDEX DATABASE DB",
		"DROP TABLE DB.public.t CASCADE",
	}

	for _, c := range []struct {
		login, qualifier string
		errors           int
	}{
		{"seqd_run", "postgres", 0},
		{"seqd_run", "seqd_run", 0},
		{"postgres", "postgres", 0},
		{"postgres", "seqd_run", 0},
		{"template1", "postgres", len(statements)},
		{"seqd_run", "template1", len(statements)},
	} {
		var script []string
		for _, sql := range statements {
			script = append(script, strings.ReplaceAll(sql, "DB", c.qualifier))
		}

		got := strings.Join(answersIn(t, renamedBackend(t), testDirectory(), c.login, script...), "\n")
		if strings.Count(got, "ERROR") != c.errors {
			t.Errorf("%+v: got\n%s", c, got)
		}
	}
}

func TestSessionAppearsUnderItsLoginName(t *testing.T) {
	const query = `SELECT current_database(), current_catalog,
		(SELECT datname FROM pg_stat_activity WHERE pid = pg_backend_pid()),
		(SELECT string_agg(datname, ' ') FROM pg_stat_database WHERE numbackends > 0),
		(SELECT datname FROM pg_database WHERE oid = (SELECT database FROM pg_locks WHERE locktype = 'advisory')),
		(SELECT count(DISTINCT oid) FROM pg_database),
		(SELECT count(*) FROM pg_database WHERE datname = 'postgres'),
		(SELECT count(*) FROM pg_database WHERE datname = 'seqd_run')`

	for _, login := range []string{"postgres", "seqd_run", "template1"} {
		answers := answersIn(t, renamedBackend(t), testDirectory(), login, "SELECT pg_advisory_lock(1)", query)
		want := strings.Repeat(` "`+login+`"`, 5) + ` "4" "1" "1"`
		if got := strings.Join(answers, "\n"); !strings.Contains(got, want) {
			t.Errorf("got %s, want%s", got, want)
		}
	}
}

func TestFunctionsAcceptTheOIDsOfBothNames(t *testing.T) {
	const query = `SELECT count(*) FROM pg_database
		WHERE has_database_privilege(oid, 'CONNECT') AND pg_database_size(oid) = pg_database_size(datname)
		AND pg_describe_object(1262, oid, 0) IS NOT NULL AND (pg_identify_object(1262, oid, 0)).name IS NOT NULL`

	for _, login := range []string{"postgres", "seqd_run"} {
		if got := answersIn(t, renamedBackend(t), testDirectory(), login, query); !slices.Contains(got, `DataRow "4"`) {
			t.Errorf("a session in %s got %q", login, got)
		}
	}

	const update = "UPDATE pg_database SET datconnlimit = 5 WHERE datname = 'postgres'"
	got := answersIn(t, renamedBackend(t), testDirectory(), "seqd_run", update)
	if !slices.Contains(got, "CommandComplete UPDATE 1") {
		t.Errorf("the update of the other name got %q", got)
	}

	got = answersIn(t, newMemory(), NewDirectory(), "postgres", "SELECT pg_database_size(6::oid) IS NULL")
	if !slices.Contains(got, `DataRow "t"`) {
		t.Errorf("without the rename, got %q", got)
	}
}

// renamedBackend returns a backend whose default database has the name that seqd run gives it.
func renamedBackend(t *testing.T) Backend {
	backend := newMemory()
	answersIn(t, backend, testDirectory(), "template1", "ALTER DATABASE postgres RENAME TO seqd_run")
	return backend
}

// testDirectory returns the Directory of a test server.
func testDirectory() *Directory {
	directory := NewDirectory()
	directory.TestServer = true
	return directory
}

// A restore can bring the renamed default database to a real server.
func TestRealServerCreatesAndDropsRunDatabaseAsUsual(t *testing.T) {
	created := answersIn(t, renamedBackend(t), NewDirectory(), "template1", "CREATE DATABASE seqd_run")
	if got := strings.Join(created, "\n"); !strings.Contains(got, "42P04") {
		t.Errorf("CREATE DATABASE got\n%s", got)
	}

	answers := answersIn(t, renamedBackend(t), NewDirectory(), "template1",
		"CREATE ROLE r CREATEDB", "SET ROLE r", "DROP DATABASE seqd_run",
		"RESET ROLE", "DROP DATABASE seqd_run", "SELECT count(*) FROM pg_database")

	got := strings.Join(answers, "\n")
	if strings.Count(got, "ERROR") != 1 || !strings.Contains(got, "42501") || !strings.Contains(got, `DataRow "2"`) {
		t.Errorf("got\n%s", got)
	}
}

func TestRealServerWarnsOnceAboutLoginsToOldName(t *testing.T) {
	followedHint := renamedBackend(t)
	answersIn(t, followedHint, NewDirectory(), "template1", "ALTER DATABASE seqd_run RENAME TO postgres")

	for name, c := range map[string]struct {
		backend   Backend
		directory *Directory
		database  string
		warnings  int
	}{
		"old name":      {renamedBackend(t), NewDirectory(), "postgres", 1},
		"new name":      {renamedBackend(t), NewDirectory(), "seqd_run", 0},
		"test server":   {renamedBackend(t), testDirectory(), "postgres", 0},
		"followed hint": {followedHint, NewDirectory(), "postgres", 0},
	} {
		var log strings.Builder
		for range 2 {
			cfg := configIn(c.backend, c.directory, c.database, &script{})
			cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))

			s, err := New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			s.close()
		}

		if strings.Count(log.String(), "evades the authentication rules") != c.warnings {
			t.Errorf("%s: the server log has:\n%s", name, &log)
		}
	}
}

func TestOnlyTestServerGivesDefaultDatabaseTheRunName(t *testing.T) {
	const rename = "ALTER DATABASE a RENAME TO seqd_run"
	for statements, rejected := range map[string]bool{
		"ALTER DATABASE postgres RENAME TO seqd_run":     true,
		"ALTER DATABASE postgres RENAME TO a; " + rename: true,
		"ALTER DATABASE postgres RENAME TO a":            false,
		"CREATE DATABASE a TEMPLATE postgres; " + rename: false,
		"CREATE DATABASE seqd_run TEMPLATE postgres":     false,
	} {
		answers := answersIn(t, newMemory(), NewDirectory(), "template1", strings.Split(statements, "; ")...)
		got := strings.Join(answers, "\n")
		if strings.Contains(got, "ERROR") != rejected || strings.Contains(got, "42939") != rejected {
			t.Errorf("%s: got\n%s", statements, got)
		}
	}
}

func TestSessionLearnsThatItStaysBehind(t *testing.T) {
	for database, want := range map[string]bool{"seqd_run": true, "postgres": false, "template1": false} {
		got := strings.Join(answersIn(t, renamedBackend(t), testDirectory(), database, "CREATE DATABASE seqd_run"), "\n")
		if strings.Contains(got, "is now named") != want {
			t.Errorf("a session in %s got:\n%s", database, got)
		}
	}
}

func TestCreatedRunDatabaseIsOrdinary(t *testing.T) {
	answers := answersIn(t, newMemory(), NewDirectory(), "template1",
		"CREATE DATABASE seqd_run", "DROP DATABASE postgres", "DROP DATABASE postgres")
	if got := strings.Join(answers, "\n"); !strings.Contains(got, "3D000") {
		t.Errorf("the name postgres has led to another database:\n%s", got)
	}
}

func TestOnlyTestServerDropsOpenRunDatabase(t *testing.T) {
	for _, c := range []struct {
		testServer     bool
		database, want string
	}{
		{true, "seqd_run", "CommandComplete DROP DATABASE"},
		{true, "app", "55006"},
		{false, "seqd_run", "55006"},
	} {
		backend := newMemory()
		directory := NewDirectory()
		directory.TestServer = c.testServer
		answersIn(t, backend, directory, "postgres", "CREATE DATABASE "+c.database)

		answers := answersIn(t, backend, directory, c.database, "CREATE TEMP TABLE t ()", "DROP DATABASE "+c.database)
		if got := strings.Join(answers, "\n"); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got\n%s", c, got)
		}
	}
}

func TestDroppingOpenRunDatabaseWithExtendedProtocol(t *testing.T) {
	type messages = []pgproto3.FrontendMessage
	execute := func(sql string) messages {
		return messages{&pgproto3.Parse{Query: sql}, &pgproto3.Bind{}, &pgproto3.Execute{}}
	}
	const (
		dropped = "CommandComplete DROP DATABASE"
		closed  = "FATAL 57P01 terminating connection due to administrator command"
	)
	nextval := execute("SELECT nextval('s')")

	for _, c := range []struct {
		next messages
		want []string
	}{
		{messages{&pgproto3.Sync{}}, []string{"ReadyForQuery I"}},
		{messages{&pgproto3.Close{ObjectType: 'S'}, &pgproto3.Sync{}}, []string{"CloseComplete", "ReadyForQuery I"}},
		{append(messages{&pgproto3.Sync{}}, nextval...), []string{"ReadyForQuery I", closed}},
		{nextval, []string{closed}},
	} {
		backend := newMemory()
		directory := testDirectory()
		answersIn(t, backend, directory, "postgres", "CREATE DATABASE seqd_run")

		in := slices.Concat(messages{simple("CREATE SEQUENCE s")}, execute("DROP DATABASE seqd_run"), c.next)
		conn := &script{waits: true, in: in}
		s := openIn(t, backend, directory, "seqd_run", conn)
		if _, err := runSession(t, s); err != nil && !slices.Contains(conn.answers, closed) {
			conn.answers = append(conn.answers, closed)
		}
		s.close()

		if got := conn.answers[slices.Index(conn.answers, dropped)+1:]; !slices.Equal(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

// answersIn runs statements in a new session of the given database.
func answersIn(t *testing.T, backend Backend, directory *Directory, database string, statements ...string) []string {
	c := &script{waits: true}
	s := openIn(t, backend, directory, database, c)
	defer s.close()

	for _, sql := range statements {
		c.in = append(c.in, simple(sql))
	}
	if _, err := runSession(t, s); err != nil {
		t.Fatal(err)
	}
	return c.answers
}

func openIn(t *testing.T, backend Backend, directory *Directory, database string, c *script) *Session {
	s, err := New(configIn(backend, directory, database, c))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func configIn(backend Backend, directory *Directory, database string, c *script) Config {
	return Config{
		Backend:    backend,
		Conn:       c,
		Statements: NewStatementCache(),
		Logger:     slog.New(slog.DiscardHandler),
		PID:        1,
		User:       "postgres",
		Database:   database,
		Directory:  directory,
	}
}
