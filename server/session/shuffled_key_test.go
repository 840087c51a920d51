package session_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"seqd/server/session/sessiontest"
)

// TestShuffledKeyWarnings checks the warning about keys that do not ascend, and the safe cases that resemble it. Only
// the last statement of a case can warn.
func TestShuffledKeyWarnings(t *testing.T) {
	const (
		shuffle  = "ALTER SEQUENCE t_id_seq SET (values = shuffled)"
		filled   = "id bigint DEFAULT nextval('shuffled')"
		keyed    = "CREATE TABLE t (" + filled + " PRIMARY KEY, n int)\n"
		unfilled = "CREATE TABLE t (id int PRIMARY KEY, n int)\n"
		rows     = " FROM generate_series(1, 30) v (n) " // Shuffled keys ascend with a probability of 1/30!.
		insert   = "INSERT INTO t (n) SELECT n" + rows
	)

	c := logIn(t, startServer(t).Pipe())
	c.exec("CREATE SEQUENCE shuffled AS int WITH (values = shuffled); CREATE SEQUENCE timed WITH (values = time)")
	c.exec(`CREATE FUNCTION next_id() RETURNS int RETURN nextval('shuffled'); CREATE DOMAIN wrapped AS int DEFAULT next_id();
		CREATE FUNCTION fill() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.id = next_id(); RETURN NEW; END'`)

	for script, warns := range map[string]bool{
		"CREATE TABLE t (id serial PRIMARY KEY)\n" +
			shuffle: true,
		"CREATE TABLE t (id serial)\n" +
			shuffle: true,
		"CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY, n int, PRIMARY KEY (n, id))\n" +
			shuffle: true,
		"CREATE TABLE t (id serial PRIMARY KEY)\nSECURITY LABEL FOR seqd ON SEQUENCE t_id_seq IS 'values=shuffled'": true,
		"CREATE TABLE t (" + filled +
			" PRIMARY KEY)": true,
		"CREATE TABLE t (id bigint DEFAULT nextval('shuffled'::text), PRIMARY KEY (id))":               true,
		unfilled + "ALTER TABLE t ALTER id SET DEFAULT nextval('shuffled'), ALTER n SET DEFAULT 1":     true,
		unfilled + "CREATE SEQUENCE s AS int OWNED BY t.id WITH (values = shuffled)":                   true,
		unfilled + "CREATE SEQUENCE s AS int WITH (values = shuffled)\nALTER SEQUENCE s OWNED BY t.id": true,
		keyed + "CREATE TABLE u (LIKE t INCLUDING ALL)":                                                true,
		"CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY)\n" + shuffle +
			"\nCREATE TABLE u (LIKE t INCLUDING ALL)": true,
		"CREATE TABLE t (n int PRIMARY KEY, " + filled +
			")\nALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id)": true,
		"CREATE TABLE t (" + filled +
			")\nCREATE UNIQUE INDEX i ON t (id)\nALTER TABLE t ADD PRIMARY KEY USING INDEX i": true,
		keyed + insert + "ORDER BY n RETURNING id": true,
		keyed + insert + "ORDER BY n RETURNING *":  true,
		unfilled + "INSERT INTO t (n, id) SELECT n, nextval('shuffled')" + rows +
			"ORDER BY n RETURNING id, id AS id__1": true,
		"CREATE TABLE t (id bigint DEFAULT 7 + nextval('shuffled') PRIMARY KEY, n int, m serial)\n" + insert +
			"ORDER BY n RETURNING id": true,
		"CREATE TABLE t (id wrapped PRIMARY KEY, n int)\n" + insert +
			"ORDER BY n RETURNING id": true,
		unfilled + "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION fill()\n" + insert +
			"ORDER BY n RETURNING id": true,
		"CREATE TABLE t (k serial PRIMARY KEY, n int, " + filled + ")\n" + insert +
			"ORDER BY n RETURNING id": true,

		"CREATE TABLE t (n int PRIMARY KEY, " + filled + ")\n" + insert +
			"ORDER BY n DESC RETURNING *": false,
		"CREATE TABLE t (id bigint DEFAULT -nextval('timed') PRIMARY KEY, n int)\n" + insert +
			"ORDER BY n RETURNING id": false,
		"CREATE TABLE t (n int PRIMARY KEY, " + filled + ")\n" + insert +
			"UNION SELECT 0 ORDER BY n DESC RETURNING *": false,
		"CREATE TABLE t (n serial PRIMARY KEY, id serial UNIQUE)\n" +
			shuffle: false,
		"CREATE TABLE t (n serial PRIMARY KEY, " + filled +
			" UNIQUE)": false,
		"CREATE TABLE t (n int)\nALTER TABLE t ADD " + filled +
			", ADD PRIMARY KEY (n)": false,
		"CREATE TABLE t (n int PRIMARY KEY, " + filled +
			")\nALTER TABLE t DROP CONSTRAINT t_pkey": false,
		"CREATE TABLE t (id bigint DEFAULT nextval('timed') PRIMARY KEY)": false,
		"SET check_function_bodies = off\nCREATE TABLE t (" + filled +
			")": false,
		keyed + "ALTER TABLE t ADD m int, ALTER n SET DEFAULT 1": false,
		keyed + "ALTER SEQUENCE shuffled CACHE 5":                false,
		keyed + "INSERT INTO t (n) VALUES (1), (2) RETURNING id": false,
		keyed + insert +
			"RETURNING id": false,
		keyed + insert +
			"ORDER BY n": false,
		keyed + insert +
			"ORDER BY n RETURNING n": false,
		keyed + insert +
			"ORDER BY n LIMIT 2 RETURNING id": false,
		keyed + insert +
			"WHERE n = 1 ORDER BY n RETURNING id": false,
		keyed + "INSERT INTO t (id) SELECT n" + rows +
			"ORDER BY n RETURNING id": false,
		"CREATE TABLE t (k serial PRIMARY KEY, n int, " + filled + ")\n" + insert +
			"ORDER BY n RETURNING *": false,
	} {
		var last response
		for statement := range strings.SplitSeq(script, "\n") {
			last = c.ask(query(statement))
			if last.code != "" {
				t.Fatalf("%s: %s", statement, last.message)
			}
		}

		want := 1 // The command tag.
		if warns {
			want++
		}
		if len(last.other) != want ||
			(warns && !strings.Contains(last.other[0], "gets unordered values from shuffled sequence")) {
			t.Errorf("%s\ngot %q, want a warning: %t", script, last.other, warns)
		}

		c.exec("RESET ALL; DROP TABLE IF EXISTS u, t")
	}
}

// TestOrderForShuffledKeysFails checks the statement with which SQLAlchemy 2 asks for ascending keys.
func TestOrderForShuffledKeysFails(t *testing.T) {
	list := "(0, 0)"
	for n := 1; n < 30; n++ { // Shuffled keys ascend with a probability of 1/30!.
		list += fmt.Sprintf(", (%d, %[1]d)", n)
	}

	c := logIn(t, startServer(t).Pipe())
	c.exec(`CREATE SEQUENCE s WITH (values = shuffled);
		CREATE TABLE t (id bigint PRIMARY KEY DEFAULT nextval('s'), n int);
		CREATE TABLE plain (id serial PRIMARY KEY, n int, number bigint DEFAULT nextval('s'))`)

	rows := " (n) SELECT p0::INTEGER FROM (VALUES " + list + ") AS imp_sen(p0, sen_counter) "
	for _, x := range []struct{ sql, want string }{
		{"INSERT INTO t" + rows + "ORDER BY sen_counter RETURNING id, id AS id__1", "0A000"},
		{"INSERT INTO t" + rows + "RETURNING id", ""},
		{"INSERT INTO t" + rows + "ORDER BY 1 RETURNING id", ""},
		{"INSERT INTO plain" + rows + "ORDER BY sen_counter RETURNING id, number, id AS id__1", ""},
	} {
		if got := c.ask(query(x.sql)); string(got.code) != x.want {
			t.Errorf("%s\ngot SQLSTATE %q, want %q", x.sql, got.code, x.want)
		}
	}
}

// TestShuffledKeyIsLogged checks that the operator sees the warning, which SQLAlchemy hides, but only once.
func TestShuffledKeyIsLogged(t *testing.T) {
	var log strings.Builder
	s, err := sessiontest.Start(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})))
	if err != nil {
		t.Fatal(err)
	}

	c := logIn(t, s.Pipe())
	c.exec("CREATE SEQUENCE s WITH (values = shuffled); CREATE TABLE t (id bigint PRIMARY KEY)")
	for range 2 {
		c.exec("INSERT INTO t SELECT nextval('s') FROM generate_series(1, 30) n ORDER BY n RETURNING id")
	}

	c.terminate()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if strings.Count(log.String(), "gets unordered values") != 1 {
		t.Errorf("want one warning in the log:\n%s", log.String())
	}
}
