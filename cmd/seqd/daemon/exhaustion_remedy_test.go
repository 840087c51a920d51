package daemon

import (
	"strings"
	"testing"
	"unicode"

	"seqd/cmd/seqd/daemon/console"
)

// consoleOf returns the parts of a server that the console needs for its sequences.
func consoleOf(m *member) *runningServer {
	f, _ := manualMonitor(m)
	f.keys = &keyMonitor{source: followerKeys{m.node}, full: f.reachedUsedThreshold}
	f.restored = m.node.RestoredFromArchive
	return &runningServer{node: m.node, access: &access{member: m}, exhaustion: f}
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

		{"bigint", "CREATE SEQUENCE s START 9223372036854775807", next, "cannot be raised"},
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
				s.member.usage.Count(s.member.node.Uses)
				x.exhaustion.list = nil
				x.exhaustion.keys.scan(nil)

				var d console.Data
				x.addSequences(&d, console.Query{})
				if row := d.Listing.Rows[0]; row.Ending || row.KeyLow {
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
			conn.Exec(sql)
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
