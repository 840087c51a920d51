package session

import (
	"log/slog"
	"strings"
	"testing"
)

// cmd/e2e/testserver lets PostgreSQL judge these statements, and more.

func TestTolerate(t *testing.T) {
	const noise = "(SELECT string_agg(md5(g::text), '') FROM generate_series(1, 100) g)"
	for sql, code := range map[string]string{
		"BEGIN; ALTER TYPE e ADD VALUE 'b'; SELECT 'b'::e":                 "55P04",
		"BEGIN; ALTER TYPE e ADD VALUE 'b'; SELECT enum_range(NULL::e)":    "55P04",
		"CREATE INDEX ON t (s); INSERT INTO t VALUES (1, " + noise + ")":   "54000",
		"INSERT INTO t VALUES (1, " + noise + "); CREATE INDEX ON t (s)":   "54000",
		"CREATE INDEX ON t ((s::int)); INSERT INTO t VALUES (1, 'x')":      "22P02",
		"CREATE TEMP TABLE child (id int REFERENCES t)":                    "42P16",
		"BEGIN; ALTER TYPE e ADD VALUE 'b'; COMMIT; SELECT 'b'::e":         "",
		"CREATE INDEX ON t (s); INSERT INTO t SELECT 1, repeat('a', 9000)": "",
	} {
		for severity, isTestServer := range map[string]bool{"ERROR": true, "WARNING": false} {
			c, directory := &script{waits: true}, NewDirectory()
			directory.TestServer = isTestServer

			s, err := New(Config{Backend: newMemory(), Conn: c, Statements: NewStatementCache(), Logger: slog.New(slog.DiscardHandler), PID: 1,
				User: "postgres", Database: "postgres", Directory: directory})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(s.close)

			c.in = append(c.in, simple("CREATE TYPE e AS ENUM ('a'); CREATE TABLE t (id int PRIMARY KEY, s text)"), simple(sql))
			if _, err := runSession(t, s); err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(c.answers, "\n"); strings.Contains(got, severity) != (code != "") || !strings.Contains(got, code) {
				t.Errorf("%s\ngot %s, want %s %q", sql, got, severity, code)
			}
		}
	}
}
