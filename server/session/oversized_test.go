package session_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/wire"
)

const (
	partlyLoaded = "CREATE TABLE t (id serial); INSERT INTO t VALUES (1), (2)"
	setFromTable = "SELECT setval('t_id_seq', max(id)) FROM t"
)

// wantRowsWarnings runs a statement, which must succeed, and counts its warnings about missing rows.
func (c *client) wantRowsWarnings(in messages, want int) {
	c.t.Helper()

	r := c.ask(in)
	if r.code != "" || strings.Count(strings.Join(r.other, "\n"), "may be missing rows") != want {
		c.t.Errorf("%+v: got %+v, want %d warnings", in[0], r, want)
	}
}

func TestSetvalAfterEachOversizedMessage(t *testing.T) {
	data := make([]byte, wire.DefaultMaxMessageSize)
	text := strings.Repeat(" ", wire.DefaultMaxMessageSize)
	parse := &pgproto3.Parse{Query: "INSERT INTO t VALUES ($1)"}
	bind := &pgproto3.Bind{Parameters: [][]byte{data}}
	copyData := messages{&pgproto3.CopyData{Data: data}, &pgproto3.CopyDone{}}

	for name, c := range map[string]struct {
		in       messages
		code     string
		warnings int
	}{
		"Query":    {query(text), "54000", 1},
		"Parse":    {messages{&pgproto3.Parse{Query: text}, &pgproto3.Sync{}}, "54000", 1},
		"Bind":     {messages{parse, bind, &pgproto3.Execute{}, &pgproto3.Sync{}}, "54000", 1},
		"CopyData": {append(query("COPY t FROM STDIN"), copyData...), "54000", 1},

		// PostgreSQL would not have stored these rows either.
		"invalid text":        {query("INSERT INTO t VALUES ('\xff')"), "22021", 0},
		"after a failed COPY": {append(query("COPY nowhere FROM STDIN"), copyData...), "42P01", 0},
		"after a failed Parse": {messages{&pgproto3.Parse{Query: "TABLE nowhere"}, bind, &pgproto3.Sync{}},
			"42P01", 0},
	} {
		t.Run(name, func(t *testing.T) {
			client := connect(t, startServer(t).Addr())
			client.exec(partlyLoaded)
			for range 3 { // Fill the caches of the fast paths.
				client.exec("SELECT nextval('t_id_seq')")
				client.wantRowsWarnings(query(setFromTable), 0)
			}

			if got := client.ask(c.in).code; got != c.code {
				t.Errorf("got %q, want %s", got, c.code)
			}

			client.wantRowsWarnings(query(setFromTable), c.warnings)
		})
	}
}

func TestStatementsAfterAnOversizedMessage(t *testing.T) {
	addr := startServer(t).Addr()
	client := connect(t, addr)
	client.exec(partlyLoaded)
	client.ask(query(strings.Repeat(" ", wire.DefaultMaxMessageSize)))

	const block = "DO $$DECLARE n int := (SELECT max(id) FROM t); BEGIN "
	for sql, warnings := range map[string]int{
		"SELECT setval('t_id_seq', id) FROM t":                               1,
		"SELECT seqd.advance('t_id_seq', max(id)) FROM t":                    1,
		"SELECT seqd.resume('t_id_seq', max(id)) FROM t":                     1,
		block + "PERFORM setval('t_id_seq', n); END$$":                       1,
		block + "EXECUTE 'ALTER SEQUENCE t_id_seq RESTART ' || n + 1; END$$": 1,

		"SELECT setval('t_id_seq', 50)":         0,
		"SELECT seqd.advance('t_id_seq', 50)":   0,
		"SELECT nextval('t_id_seq'), id FROM t": 0,
	} {
		client.wantRowsWarnings(query(sql), warnings)
	}

	extended := messages{&pgproto3.Parse{Query: setFromTable}, &pgproto3.Bind{}, &pgproto3.Execute{}, &pgproto3.Sync{}}
	client.wantRowsWarnings(extended, 1)
	connect(t, addr).wantRowsWarnings(query(setFromTable), 0)

	client.exec("DISCARD ALL")
	client.wantRowsWarnings(query(setFromTable), 0)
}
