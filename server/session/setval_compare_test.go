package session_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/wire"
)

// TestSetvalRunsAsRange checks that setval(s, nextval(s) + k) is one range wherever it is written. With is_called =
// false, another session can see that: a range stores its last value, and two calls store the value after it.
func TestSetvalRunsAsRange(t *testing.T) {
	const (
		recipe = "setval('s', nextval('s') + 10, false)"
		serial = "pg_get_serial_sequence('t', 'id')"
	)

	bound := messages{
		&pgproto3.Parse{Query: "SELECT setval($1, nextval($1) + $2 - 1, $3)"},
		&pgproto3.Bind{Parameters: [][]byte{[]byte("s"), []byte("11"), []byte("f")}},
		&pgproto3.Execute{},
		&pgproto3.Sync{},
	}

	for name, in := range map[string]messages{
		"constants":       query("SELECT " + recipe),
		"parameters":      bound,
		"a serial column": query("SELECT setval(" + serial + ", nextval(" + serial + ") + 10, false)"),
		"in FROM":         query("SELECT * FROM " + recipe),
		"a table's rows":  query("SELECT setval('s', nextval('s') + sum(id), false) FROM t"),
		"INSERT":          query("INSERT INTO t SELECT " + recipe),
		"a default":       query("CREATE TABLE d (id bigint DEFAULT " + recipe + "); INSERT INTO d DEFAULT VALUES"),
		"a view":          query("CREATE VIEW v AS SELECT " + recipe + "; TABLE v"),
		"DO":              query("DO 'DECLARE n int; BEGIN SELECT max(id) INTO n FROM t; PERFORM setval(''s'', nextval(''s'') + n, false); END'"),
		"an SQL function": query("CREATE FUNCTION f(seq regclass, n int) RETURNS bigint " +
			"RETURN setval(seq, nextval(seq) + n, false); SELECT f('s', 10)"),
		"PL/pgSQL": query("CREATE FUNCTION f(seq text, n int) RETURNS bigint LANGUAGE plpgsql " +
			"AS 'BEGIN RETURN setval(seq, nextval(seq) + n, false); END'; SELECT f('s', 10)"),
		"a stable function as a term": query("CREATE FUNCTION size() RETURNS int STABLE RETURN 10; " +
			"SELECT setval('s', nextval('s') + size(), false)"),
	} {
		t.Run(name, func(t *testing.T) {
			addr := startServer(t).Addr()
			c := connect(t, addr)
			c.exec("CREATE TABLE t (id int); INSERT INTO t VALUES (10); CREATE SEQUENCE s OWNED BY t.id")
			c.must(in)

			got := connect(t, addr).exec("SELECT last_value || ' ' || is_called FROM s")
			if want := []string{"11 false"}; !slices.Equal(got, want) {
				t.Errorf("got the position %q, want %q", got, want)
			}
		})
	}
}

// A range does not bypass the warning about the rows of an oversized message, and the two calls do not repeat it.
func TestSetvalOfNextvalWarnsOnce(t *testing.T) {
	c := connect(t, startServer(t).Addr())
	c.exec(partlyLoaded + "; CREATE SEQUENCE cached CACHE 5")
	c.ask(query(strings.Repeat(" ", wire.DefaultMaxMessageSize)))

	c.wantRowsWarnings(query("SELECT setval('t_id_seq', nextval('t_id_seq') + max(id)) FROM t"), 1)
	c.wantRowsWarnings(query("SELECT setval('cached', nextval('cached') + max(id)) FROM t"), 1)
	c.wantRowsWarnings(query("SELECT setval('t_id_seq', nextval('t_id_seq') + 9)"), 0)
}

func TestRangeAsDefault(t *testing.T) {
	c := connect(t, startServer(t).Addr())
	c.exec("CREATE SEQUENCE s; CREATE TABLE t (id bigint DEFAULT (seqd.nextval_range('s', 5)).first)")

	got := c.exec("INSERT INTO t VALUES (DEFAULT), (DEFAULT) RETURNING id")
	if want := []string{"1", "6"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A term that reads seqd's statistics sees the nextval before it, like one that reads the sequence.
func TestSetvalTermReadsStatistics(t *testing.T) {
	c := connect(t, startServer(t).Addr())
	c.exec(`CREATE SEQUENCE s; CREATE FUNCTION pad() RETURNS bigint STABLE LANGUAGE sql
		AS 'SELECT 100 - last_value % 100 FROM seqd.stat_sequences()'`)
	c.exec("SELECT nextval('s')")

	if got := c.exec("SELECT setval('s', nextval('s') + pad())"); !slices.Equal(got, []string{"100"}) {
		t.Errorf("got %q, want 100", got)
	}
}
