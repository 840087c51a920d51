package session

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

func TestLargeStatementIsLoggedInParts(t *testing.T) {
	sql := "SELECT length($1), '" + strings.Repeat("€", 200_000) + "', $2::text"
	argument := strings.Repeat("é", 300_000)
	const maxLine = 256 << 10
	var log bytes.Buffer

	c := &script{in: []pgproto3.FrontendMessage{
		simple("SET log_statement = 'all'"), &pgproto3.Parse{Query: sql},
		&pgproto3.Bind{Parameters: [][]byte{[]byte(argument), nil}}, &pgproto3.Execute{}, &pgproto3.Sync{},
	}}

	s := open(t, newMemory(), c)
	s.log = slog.New(slog.NewJSONHandler(&log, nil))
	if _, err := runSession(t, s); err != io.EOF {
		t.Fatal(err)
	}

	got := map[string]string{}
	for text := range bytes.Lines(log.Bytes()) {
		var line struct {
			Statement  string
			Parameters map[string]string
		}
		if err := json.Unmarshal(text, &line); err != nil || len(text) > maxLine+1000 {
			t.Fatalf("a line has %d bytes: %v", len(text), err)
		}

		got["statement"] += line.Statement
		for key, part := range line.Parameters {
			got[key] += part
		}
	}

	for key, want := range map[string]string{"statement": sql, "$1": argument, "$2": "NULL"} {
		if got[key] != want {
			t.Errorf("%s: got %d bytes, want %d", key, len(got[key]), len(want))
		}
	}
}
