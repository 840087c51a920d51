package daemon

import (
	"strings"
	"testing"
	"time"
	"unicode"

	"seqd/cmd/seqd/daemon/console"
)

// consoleOf returns the parts of a server that the console needs for its sequences.
func consoleOf(m *member) *runningServer {
	f, _ := manualMonitor(m)
	f.keys = &keyMonitor{source: followerKeys{m.node}, full: f.reachedUsedThreshold}
	return &runningServer{node: m.node, access: &access{member: m}, exhaustion: f}
}

// sequencesNow returns what the console shows once its statistics and scans are up to date.
func (x *runningServer) sequencesNow(q console.Query) *console.Data {
	x.access.member.usage.Count(x.node.Uses)
	x.exhaustion.expires = time.Time{}
	x.exhaustion.keys.scan(nil)

	d := &console.Data{}
	x.addSequences(d, q)
	return d
}

// TestRemedies runs the statements that the console shows for an exhausted sequence. They must end the warning, must
// not repeat a value even if they are run twice, and must fail in a copy of the database.
func TestRemedies(t *testing.T) {
	const (
		next   = "SELECT nextval(seqrelid) FROM pg_sequence"
		insert = "INSERT INTO t DEFAULT VALUES RETURNING id"
		keyed  = "SELECT nextval('s', 'a')"
		odd    = `"<script>'A  b""$$\;` + "\n\u202e" + `"`
	)

	s := startSQL(t)
	admin := s.connect("postgres")
	for _, c := range []struct{ name, create, call, noSQL string }{
		{"MAXVALUE", "CREATE SEQUENCE s AS integer MAXVALUE 9 START 9", next, ""},
		{"MINVALUE", "CREATE SEQUENCE s AS integer INCREMENT -1 MINVALUE -9 START -9", next, ""},
		{"MAXVALUE near the type's", `CREATE SEQUENCE s AS integer MAXVALUE 2000000000; SELECT setval('s', 1999999999);
			CREATE TABLE t (id int DEFAULT nextval('s'))`, insert, ""},
		{"foreign keys", `CREATE TABLE t (id serial PRIMARY KEY, parent int REFERENCES t);
			SELECT setval('t_id_seq', 2147483646);
			CREATE TABLE u (id bigint PRIMARY KEY REFERENCES t); CREATE TABLE v (id int REFERENCES u)`,
			`INSERT INTO t DEFAULT VALUES; UPDATE t SET parent = id; INSERT INTO u SELECT max(id) FROM t;
			INSERT INTO v SELECT max(id) FROM u RETURNING id`, ""},
		{"gapless", "CREATE EXTENSION seqd_keys; CREATE SEQUENCE s MINVALUE 0 MAXVALUE 1 START 1 WITH (keys = gapless)",
			"SELECT nextval('s', 'a', gen_random_uuid()::text)", ""},
		{"late time", "CREATE SEQUENCE s WITH (values = time, shift = 22); SELECT setval('s', 9000000000000000000)",
			next, ""},
		{"type", "CREATE SEQUENCE s AS smallint START 32767", next, ""},
		{"descending", "CREATE SEQUENCE s AS smallint INCREMENT -1 START -32768", next, ""},
		{"serial", "CREATE TABLE t (id serial PRIMARY KEY); SELECT setval('t_id_seq', 2147483646)", insert, ""},
		{"identity", "CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY (START 2147483647))", insert, ""},
		{"descending identity",
			"CREATE TABLE t (id smallint GENERATED ALWAYS AS IDENTITY (INCREMENT -1 START -32768))", insert, ""},
		{"two columns", `CREATE SEQUENCE s START 2147483647; CREATE TABLE t (id int DEFAULT nextval('s'));
			CREATE TABLE u (id int DEFAULT nextval('s'))`, insert, ""},
		{"numeric", `CREATE SEQUENCE s MAXVALUE 99 START 99; CREATE TABLE t (id numeric(4, 2) DEFAULT nextval('s'))`,
			insert, ""},
		{"cycle", `CREATE SEQUENCE s CYCLE START 32767; CREATE TABLE t (id smallint DEFAULT nextval('s'))`, insert, ""},
		{"keys", "CREATE EXTENSION seqd_keys; CREATE SEQUENCE s MINVALUE 0 MAXVALUE 1 START 1", keyed, ""},
		{"time-ordered", `CREATE SEQUENCE s MAXVALUE 9000000000000000000; ALTER SEQUENCE s SET (values = time);
			SELECT setval('s', 8999999999999999999)`, next, ""},
		{"shuffled", `CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY (MINVALUE 100000000 MAXVALUE 999999999));
			ALTER SEQUENCE t_id_seq SET (values = shuffled); ALTER SEQUENCE t_id_seq RESTART 999999999`, insert, ""},
		{odd, "CREATE SCHEMA " + odd + "; SET search_path = " + odd + ";" +
			"CREATE SEQUENCE " + odd + " MAXVALUE 1000000; ALTER SEQUENCE " + odd + " SET (values = shuffled);" +
			"ALTER SEQUENCE " + odd + " RESTART 1000000", next, ""},
		{"Odd column", "CREATE TABLE " + odd + "(" + odd + " smallserial);" +
			"SELECT setval(seqrelid, 32766) FROM pg_sequence",
			"INSERT INTO " + odd + " DEFAULT VALUES RETURNING *", ""},

		{"bigint", "CREATE SEQUENCE s START 9223372036854775807", next, "cannot be extended"},
		{"negative half", "CREATE SEQUENCE s AS integer MINVALUE -2147483648 MAXVALUE -1 START -2147483648;" +
			"SELECT setval('s', -2)", next, "may be in use"},
		{"last time",
			"CREATE SEQUENCE s; ALTER SEQUENCE s SET (values = time); SELECT setval('s', 9223372036854775806)",
			next, "replace the sequence"},
		{"all shuffled", `CREATE SEQUENCE s MAXVALUE 9000000000000000000; ALTER SEQUENCE s SET (values = shuffled);
			ALTER SEQUENCE s RESTART 9000000000000000000`, next, "no room"},
	} {
		t.Run(c.name, func(t *testing.T) {
			admin := admin.For(t)
			admin.Exec(`CREATE DATABASE "My shop"`)
			defer admin.Exec(`DROP DATABASE "My shop" WITH (FORCE)`)

			conn := s.connect("My%20shop").For(t)
			conn.Exec(c.create)
			seen := map[string]bool{conn.Rows(c.call).First(): true}

			x := consoleOf(s.member)
			warned := func() *console.Sequence {
				if row := x.sequencesNow(console.Query{}).Listing.Rows[0]; row.Ending || row.KeyLow {
					return row
				}
				return nil
			}

			row := warned()
			if row == nil {
				t.Fatal("there is no warning")
			}

			advice, sql := row.Remedy()
			if (sql == "") != (c.noSQL != "") || !strings.Contains(advice, c.noSQL) ||
				strings.ContainsFunc(sql, func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }) {
				t.Fatalf("unexpected remedy %q, %q", advice, sql)
			}
			if sql == "" {
				return
			}

			admin.WantCode(sql, "0A000")
			before := conn.Rows("SELECT max_value FROM pg_sequences").First()
			conn.Exec(sql)
			if strings.Contains(sql, "RESTART") && // A few shuffled values would hardly reveal an overlap.
				conn.Rows("SELECT count(*) FROM pg_sequences WHERE min_value > "+before).First() != "1" {
				t.Errorf("the new range does not start above %s after %s", before, sql)
			}

			for range 2 {
				value := conn.Rows(c.call).First()
				if seen[value] {
					t.Errorf("%s is repeated after %s", value, sql)
				}
				seen[value] = true
				_ = conn.TryExec(sql) // The second run may fail.
			}

			// A time-ordered sequence also uses up the new range.
			if row := warned(); row != nil && c.name != "time-ordered" {
				t.Errorf("there is still a warning after %s: %+v", sql, row)
			}
		})
	}
}

// TestRemedyWithView checks that a remedy names the view that makes it fail, and that it is one statement.
func TestRemedyWithView(t *testing.T) {
	s := startSQL(t)
	conn := s.connect("postgres")
	conn.Exec(`CREATE TABLE t (id serial, n int); SELECT setval('t_id_seq', 2147483647);
		CREATE VIEW ids AS SELECT id FROM t; CREATE VIEW other AS SELECT n FROM t`)

	advice, sql := consoleOf(s.member).sequencesNow(console.Query{}).Listing.Rows[0].Remedy()
	if !strings.Contains(advice, ": postgres.public.ids. ") || !strings.HasPrefix(sql, "DO $$") {
		t.Errorf("unexpected remedy %q, %q", advice, sql)
	}

	conn.WantCode(sql, "0A000")
	conn.WantCode("SELECT nextval('t_id_seq')", "2200H")
	conn.Exec("DROP VIEW ids;" + sql + "INSERT INTO t DEFAULT VALUES")
}
