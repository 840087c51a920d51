package session_test

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/wire"
)

// TestOversizedMessageClosesTheSession checks that the client receives the error, and that no later statement can set a
// sequence from the remaining rows.
func TestOversizedMessageClosesTheSession(t *testing.T) {
	data := make([]byte, wire.DefaultMaxMessageSize)
	text := strings.Repeat(" ", wire.DefaultMaxMessageSize)
	parse := &pgproto3.Parse{Query: "INSERT INTO t VALUES ($1)"}
	bind := &pgproto3.Bind{Parameters: [][]byte{data}}
	rows := messages{&pgproto3.CopyData{Data: []byte("3\n")}, &pgproto3.CopyData{Data: data}, &pgproto3.CopyDone{}}

	for name, in := range map[string]messages{
		"Query":                query(text),
		"in a transaction":     slices.Concat(query("BEGIN; INSERT INTO t VALUES (3)"), query(text), query("COMMIT")),
		"Parse":                {&pgproto3.Parse{Query: text}, &pgproto3.Sync{}},
		"pipeline":             {parse, bind, &pgproto3.Execute{}, bind, &pgproto3.Execute{}, &pgproto3.Sync{}},
		"after a failed Parse": {&pgproto3.Parse{Query: "TABLE nowhere"}, bind, &pgproto3.Sync{}},
		"CopyData":             append(query("COPY t FROM STDIN"), rows...),
		"CopyData of a dump":   slices.Concat(query(enterDumpMode), query("COPY t FROM STDIN"), rows),
		"after a failed COPY":  append(query("COPY nowhere FROM STDIN"), rows...),
	} {
		t.Run(name, func(t *testing.T) {
			addr := startServer(t).Addr()
			client := connect(t, addr)
			client.exec("CREATE TABLE t (id serial); INSERT INTO t VALUES (1), (2); SELECT setval('t_id_seq', 50)")
			client.start(slices.Concat(in, query("SELECT setval('t_id_seq', max(id)) FROM t")))

			var last pgproto3.BackendMessage
			msg, err := client.frontend.Receive()
			for ; err == nil; msg, err = client.frontend.Receive() {
				last = msg
			}

			e, ok := last.(*pgproto3.ErrorResponse)
			if !ok || e.Severity != "FATAL" || e.Code != "54000" || !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("got %+v and %v, want FATAL 54000 and EOF", last, err)
			}

			got := connect(t, addr).exec("SELECT max(id) || ' ' || nextval('t_id_seq') FROM t")
			if !slices.Equal(got, []string{"2 51"}) {
				t.Errorf("the largest ID and the next one are %q, want 2 and 51", got)
			}
		})
	}
}
