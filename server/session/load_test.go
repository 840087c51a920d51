package session

import (
	"io"
	"log/slog"
	"strings"
	"testing"

	"seqd/server/session/capacity"
)

// skipping starts a load that skips what seqd cannot store.
const skipping = "set seqd.skip_unsupported = on; set check_function_bodies = off; "

// TestPartialImportCannotSetSequence checks that after an import that only partly fits in table memory, a sequence
// cannot be set from the table's largest key, which would cause duplicates.
func TestPartialImportCannotSetSequence(t *testing.T) {
	const load = "insert into t select i, repeat('x', 1000) from generate_series(%, % + 9) i"
	rows := func(from string) string { return strings.ReplaceAll(load, "%", from) }
	const reset, marked = "select setval('t_id_seq', (select max(id) from t))",
		"ERROR 55000 cannot set sequence \"t_id_seq\" from a table that is missing rows"
	for name, x := range map[string][][2]string{
		"statement by statement": {
			{rows("1"), "INSERT"},
			{rows("11"), "INSERT"},
			{rows("21"), "ERROR 53200"},
			{"select setval('t_id_seq', 30)", "SELECT 1"},
			{reset, marked},
			{"select nextval('t_id_seq')", "SELECT 1"},
			{"select setval('t_id_seq', 31)", "SELECT 1"},
			{"truncate t", "TRUNCATE TABLE"},
			{rows("1"), "INSERT"},
			{reset, "SELECT 1"},
		},
		"a load that leaves out": {
			{skipping + "" + rows("1"), "INSERT"},
			{skipping + "begin; " + rows("11") + "; " + rows("21") + "; commit", "COMMIT"},
			{reset, marked},
		},
		"a transaction": {
			{rows("1"), "INSERT"},
			{"begin; " + rows("11") + "; " + rows("21"), "ERROR 53200"},
			{reset, marked},
		},
		"keys from nextval": {
			{rows("1"), "INSERT"},
			{"select setval('t_id_seq', 10)", "SELECT 1"},
			{"insert into t (filler) values (repeat('x', 15000))", "ERROR 53200"},
			{reset, "SELECT 1"},
		},
		"comments": {
			{rows("1"), "INSERT"},
			{rows("11") + ";" + rows("21"), "ERROR 53200"},
			{"select 1 / count(*) from pg_description where objoid = 't'::regclass", "ERROR 22012"},
			{reset, marked},
		},
	} {
		m := newMemory()
		bound := capacity.New(25_000, 0, slog.New(slog.DiscardHandler))
		for _, step := range append([][2]string{{
			"create table t (id serial primary key, filler text)",
			"CREATE TABLE",
		}}, x...) {
			c := &script{in: nil}
			s := open(t, m, c)
			s.capacity = bound
			c.in = append(c.in, simple(step[0]))

			if _, err := runSession(t, s); err != io.EOF {
				t.Fatal(err)
			}

			got := strings.TrimPrefix(c.answers[len(c.answers)-2], "CommandComplete ")
			if !strings.HasPrefix(got, step[1]) {
				t.Errorf("%s: %s: %s, want %s", name, step[0], got, step[1])
			}
		}
	}
}

// A load that is canceled before its text has been read must still mark its table.
func TestCanceledParsingMarksTables(t *testing.T) {
	long := "INSERT INTO a VALUES (1, '" + strings.Repeat("x; ", 2000) + strings.Repeat("x", 100_000) + "');"
	for sql, want := range map[string]int{long: 1, long + " INSERT INTO b VALUES (1)": 2, "SELECT " + long[21:]: 0} {
		m := newMemory()
		play(t, m, simple("CREATE TABLE a (id serial PRIMARY KEY, v text); CREATE TABLE b (id serial PRIMARY KEY)"))
		s := openBudgeted(t, m, nil, nil, 1)
		s.send(simple("SET check_function_bodies = off"))
		s.start()
		s.interrupt.Begin()
		s.Cancel()

		if _, err := s.parseText(sql); err == nil || len(s.partialTables().Tables().Pending) != want {
			t.Errorf("%.20s…%s: %v, and %d tables are marked, want %d",
				sql, sql[len(sql)-20:], err, len(s.partialTables().Tables().Pending), want)
		}
	}
}
