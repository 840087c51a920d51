package options

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/sqltest"
)

// warnings runs a script in a new session on the second node, and returns the messages of its warnings.
func (db *database) warnings(script string) (messages []string) {
	db.t.Helper()

	collect := func(n *pgconn.Notice) {
		if n.Severity != "WARNING" || n.Hint == "" {
			db.t.Errorf("not a warning with a hint: %+v", n)
		}
		messages = append(messages, n.Message)
	}

	s := connect(db.t, db.dsn(1), sqltest.OnNotice(collect))
	defer s.Close()

	s.script(script)
	return messages
}

func TestLabelWarnings(t *testing.T) {
	const (
		shuffle = "\nLABEL t_id_seq 'values=shuffled'"
		// The position encodes 2^41 - 1 milliseconds after the epoch.
		last = "CREATE SEQUENCE s; SELECT setval('s', 9223372036854775807)\n"
	)

	db := newDatabase(t, "")
	for _, c := range []struct{ script, want string }{
		{"CREATE SEQUENCE s WITH (values = shuffled)\nALTER SEQUENCE s RESTART", ""},
		{"CREATE SEQUENCE s WITH (order = node, audit = blocks)\nLABEL s 'order=strict audit=blocks'\nALTER SEQUENCE s RESET (audit)", ""},
		{"CREATE TABLE t (id serial)" + shuffle + "\nINSERT INTO t DEFAULT VALUES\nLABEL t_id_seq 'order=node'",
			"gets unordered values"},
		{last + "LABEL s 'values=time'\nLABEL s 'values=time audit=blocks'", "encodes 2094-09-07 15:47:35 UTC"},
		{"CREATE SEQUENCE s\nLABEL s 'values=time epoch=1288834974657'\nSELECT nextval('s')\nLABEL s 'values=time epoch=2025-01-01'",
			"ahead of the clock"},
		{"CREATE SEQUENCE s\nLABEL s 'values=time'\nSELECT nextval('s')\nLABEL s 'values=time shift=20'",
			"ahead of the clock"},
		{"CREATE SEQUENCE s START 1000000\nLABEL s 'values=time'\nSELECT nextval('s')\nLABEL s NULL\nLABEL s 'values=time'", "were removed"},
	} {
		got := db.warnings(c.script)
		if len(got) != min(len(c.want), 1) || !strings.Contains(strings.Join(got, ""), c.want) {
			t.Errorf("%s\nthe warnings are %q, want %q", c.script, got, c.want)
		}
		db.Exec("DROP TABLE IF EXISTS t; DROP SEQUENCE IF EXISTS s")
	}
}

// TestShufflingOverIDsFails checks the evidence that keeps a sequence from becoming shuffled, the safe cases that
// resemble it, and the statements that the hints name.
func TestShufflingOverIDsFails(t *testing.T) {
	const (
		shuffle = "\nLABEL s 'values=shuffled'"
		fails   = shuffle + " => 55000"
		used    = "CREATE SEQUENCE s\nSELECT nextval('s') FROM generate_series(1, 50)\n"
		table   = "CREATE SEQUENCE s AS int; CREATE TABLE t (a int, id int DEFAULT nextval('s'), k serial PRIMARY KEY); ALTER TABLE t DROP a\n"
		filled  = table + "INSERT INTO t VALUES (NULL), (0), (50)"
		domain  = "CREATE SEQUENCE s AS int; CREATE DOMAIN d AS int DEFAULT nextval('s')\n"
		foreign = filled + "; ALTER SEQUENCE s OWNER TO labeler"
	)

	move := func(n int) string { return fmt.Sprintf("ALTER SEQUENCE s MINVALUE %d START %[1]d RESTART", n) }
	// Moving the sequence to n in the same transaction is just enough.
	needs := func(n int) string {
		return "\nBEGIN; " + move(n-1) + fails + "\nROLLBACK\nBEGIN; " + move(n) + shuffle + "\nCOMMIT"
	}

	db := newDatabase(t, "CREATE ROLE labeler")
	for _, script := range []string{
		"CREATE SEQUENCE s START 5000 WITH (values = shuffled) => 55000\n" +
			"CREATE SEQUENCE s MINVALUE 5000 START 5000 WITH (values = shuffled)",
		"CREATE SEQUENCE s START 5000" + fails + "\n" + move(5000) + shuffle,
		"CREATE SEQUENCE s START 5000\nALTER SEQUENCE s RESTART WITH 1" + shuffle,
		"CREATE SEQUENCE s START 5000; SET check_function_bodies = off" + fails,
		"CREATE TABLE t (k serial PRIMARY KEY, id int GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME s))" + shuffle +
			"\nALTER SEQUENCE s START 5000\nCREATE TABLE u (LIKE t INCLUDING ALL)",

		used + "BEGIN; ALTER SEQUENCE s RESTART" + fails + "\nROLLBACK" + needs(51),
		used + "ALTER SEQUENCE s RESTART" + fails + needs(51),
		used + "ALTER SEQUENCE s RESTART WITH 1000" + fails + needs(1000),
		used + move(50) + fails + needs(100),
		used + move(51) + shuffle,
		used + move(1000000) + shuffle,
		"CREATE SEQUENCE s MINVALUE 5000\nSELECT nextval('s')\nALTER SEQUENCE s RESTART" + fails + needs(5001),

		// The statistics do not show where a sequence began, but they do count the values that setval has skipped.
		"CREATE SEQUENCE s START 500\nSELECT nextval('s')\n" + move(1000) + fails + needs(1001),
		used + "SELECT setval('s', 5000)\nALTER SEQUENCE s RESTART" + needs(5001),
		used + "SELECT setval('s', 5000)\n" + move(1000) + fails + needs(6000),

		filled + fails + needs(51),
		domain + "CREATE TABLE t (id d); INSERT INTO t VALUES (50)" + fails + needs(51),
		domain + "CREATE DOMAIN e AS d; CREATE TABLE t (id e); INSERT INTO t VALUES (50)" + fails,
		domain + "CREATE TABLE t (id d DEFAULT 1, list d[]); INSERT INTO t VALUES (50, '{50}')" + shuffle,
		"CREATE TABLE t (id int); INSERT INTO t VALUES (50)\n" +
			"CREATE SEQUENCE s AS int OWNED BY t.id WITH (values = shuffled) => 55000",
		table + "INSERT INTO t VALUES (2147483647)" + fails,
		filled + "\nBEGIN; DELETE FROM t" + shuffle + "\nCOMMIT",
		filled + "; SET check_function_bodies = off" + fails,
		filled + "; SET check_function_bodies = off; SELECT set_config('search_path', '', false)\n" +
			"SECURITY LABEL FOR seqd ON SEQUENCE public.s IS 'values=shuffled'",
		"CREATE SEQUENCE s; CREATE TABLE t (id numeric DEFAULT nextval('s')); INSERT INTO t VALUES (5)" + fails,
		"CREATE SEQUENCE s; CREATE TEMP TABLE t (id bigint DEFAULT nextval('s')); INSERT INTO t VALUES (5)" + fails +
			"\nDROP TABLE t",
		foreign + "; SET ROLE labeler" + shuffle,
		foreign + "; GRANT SELECT ON t TO labeler; SET ROLE labeler" + fails,
	} {
		if got := db.warnings(script); got != nil {
			t.Errorf("%s\nthe warnings are %q", script, got)
		}
		db.Exec("DROP TABLE IF EXISTS t, u; DROP DOMAIN IF EXISTS e, d; DROP SEQUENCE IF EXISTS s")
	}
}

// TestConnectingShuffledSequenceToIDsFails checks the statements that make a shuffled sequence fill a column with rows.
func TestConnectingShuffledSequenceToIDsFails(t *testing.T) {
	const (
		setup = "CREATE SEQUENCE s MINVALUE 100 MAXVALUE 9999999 CACHE 3 " +
			"WITH (values = shuffled, secret = '$SECRET')\n" +
			"CREATE DOMAIN d AS int; CREATE DOMAIN e AS int DEFAULT nextval('s')\n" +
			"CREATE TABLE t (k serial PRIMARY KEY, id d)\n"
		own      = "INSERT INTO t (id) SELECT nextval('s') FROM generate_series(1, 30)\n"
		foreign  = "INSERT INTO t (id) VALUES (500)\n"
		outside  = "INSERT INTO t (id) VALUES (NULL), (99), (10000000)\n"
		attach   = "ALTER TABLE t ALTER id SET DEFAULT nextval('s')"
		stranger = "ALTER TABLE t OWNER TO connector; SET ROLE connector\n"
		fails    = " => 55000"
	)

	scripts := []string{
		own + attach + "\n" + attach + "\nALTER TABLE t ALTER id DROP DEFAULT\n" + attach,
		attach + "\n" + foreign + attach + "\nALTER TABLE t ADD x int\nALTER SEQUENCE s OWNED BY t.id",
		"ALTER SEQUENCE s OWNED BY t.id\n" + foreign + attach + fails,
		"ALTER TABLE t ALTER id TYPE e, ALTER id SET DEFAULT 1\n" + foreign +
			"ALTER TABLE t ALTER id DROP DEFAULT" + fails,
		foreign + attach + "::int + 10000000",
		foreign + `ALTER SEQUENCE s RENAME TO "s(1)"; ALTER TABLE t ALTER id SET DEFAULT nextval('"s(1)"'::text)` + fails,
		foreign + attach + "::int::bigint << 24",
		foreign + "ALTER TABLE t ADD n int DEFAULT nextval('s'), ADD m e",
		"BEGIN; ALTER SEQUENCE s CACHE 1\n" + own + attach + "\nCOMMIT",
		own + "ALTER SEQUENCE s RESTART\n" + attach + fails +
			"\nSELECT seqd.advance_shuffled('s', array_agg(id::bigint)) FROM t\n" + attach,
		foreign + "SET check_function_bodies = off\n" + attach + fails,
		foreign + "SET check_function_bodies = off; SELECT set_config('search_path', '', false)\n" +
			"ALTER TABLE ONLY public.t ALTER id SET DEFAULT nextval('public.s')",
		outside + attach + "\nALTER SEQUENCE s MINVALUE 10000000 MAXVALUE 99999999 START 10000000 RESTART" + fails +
			"\nALTER SEQUENCE s MINVALUE 10000001 MAXVALUE 99999999 START 10000001 RESTART",

		// The result tells another role only whether the sequence has been used.
		foreign + stranger + attach + fails,
		own + foreign + stranger + attach,
	}
	for _, statement := range []string{
		attach,
		"ALTER TABLE t ALTER id SET DEFAULT nextval('s'::text)",
		attach + "::int",
		attach + "::d",
		"ALTER TABLE t ALTER id SET DEFAULT nextval('s'::text)::int",
		attach + "::numeric(9)::int",
		"ALTER DOMAIN d SET DEFAULT nextval('s')::int",
		"ALTER TABLE t ALTER id TYPE e",
		"ALTER SEQUENCE s OWNED BY t.id",
		"ALTER DOMAIN d SET DEFAULT nextval('s')",
	} {
		scripts = append(scripts, foreign+statement+fails, own+foreign+statement+fails, own+outside+statement)
	}

	db := newDatabase(t, "CREATE ROLE connector")
	for _, script := range scripts {
		if got := db.warnings(setup + script); got != nil {
			t.Errorf("%s\nthe warnings are %q", script, got)
		}
		db.Exec("DROP TABLE t CASCADE; DROP DOMAIN IF EXISTS d, e; DROP SEQUENCE IF EXISTS s")
	}
}
