package session_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/wire"
)

// TestMalformedMessageInDump checks that no sequence can be set from a table whose rows were in a rejected message.
func TestMalformedMessageInDump(t *testing.T) {
	const (
		dump    = "SET check_function_bodies = false"
		invalid = "INSERT INTO t VALUES (2, '\xff')"
		setval  = "SELECT setval('t_id_seq', max(id)) FROM t"
	)
	tooLong := query("INSERT INTO t VALUES (2, '" + strings.Repeat("x", wire.DefaultMaxMessageSize) + "')")

	for name, c := range map[string]struct {
		before     string
		in         messages
		code       string
		incomplete bool
	}{
		"too long":                 {dump, tooLong, "54000", true},
		"invalid":                  {dump, query(invalid), "22021", true},
		"invalid Parse":            {dump, messages{&pgproto3.Parse{Query: invalid}, &pgproto3.Sync{}}, "22021", true},
		"invalid comment":          {dump, query("COMMENT ON TABLE t IS '\xff'"), "22021", false},
		"too long, outside a dump": {"SELECT", tooLong, "54000", false},
	} {
		t.Run(name, func(t *testing.T) {
			addr := startServer(t).Addr()
			loader := connect(t, addr)
			loader.exec("CREATE TABLE t (id serial, note text); INSERT INTO t VALUES (1)")
			loader.exec(c.before)
			loader.onlyFails(c.in, c.code)

			if other := connect(t, addr); c.incomplete {
				other.onlyFails(query(setval), "55000")
			} else {
				other.exec(setval)
			}
		})
	}
}

// TestMalformedEndOfCopyIsIgnored checks a message that arrives after its COPY has failed.
func TestMalformedEndOfCopyIsIgnored(t *testing.T) {
	client := connect(t, startServer(t).Addr())
	client.must(append(messages{&pgproto3.CopyFail{Message: "\xff"}}, query("SELECT 1")...))
}
