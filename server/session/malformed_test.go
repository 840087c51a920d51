package session_test

import (
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

const enterDumpMode = "SET check_function_bodies = false;"

// TestMalformedMessageInDump checks that no sequence can be set from a table whose rows were in a rejected message.
func TestMalformedMessageInDump(t *testing.T) {
	const (
		invalid = "INSERT INTO café VALUES (2, '\xff')"
		setval  = "SELECT setval('café_id_seq', max(id)) FROM café"
	)

	for name, c := range map[string]struct {
		before     string
		in         messages
		code       string
		incomplete bool
	}{
		"Query": {enterDumpMode, query(invalid), "22021", true},
		"Parse": {enterDumpMode, messages{&pgproto3.Parse{Query: invalid}, &pgproto3.Sync{}}, "22021", true},
		"other encoding": {enterDumpMode + "SET client_encoding = WIN1252",
			query("INSERT INTO caf\xe9 VALUES (2, '\x81')"), "22P05", true},
		"no rows":        {enterDumpMode, query("COMMENT ON TABLE café IS '\xff'"), "22021", false},
		"outside a dump": {"SELECT", query(invalid), "22021", false},
	} {
		t.Run(name, func(t *testing.T) {
			addr := startServer(t).Addr()
			loader := connect(t, addr)
			loader.exec("CREATE TABLE café (id serial, note text); INSERT INTO café VALUES (1)")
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
