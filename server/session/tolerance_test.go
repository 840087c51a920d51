package session

import (
	"strings"
	"testing"
)

// cmd/e2e/testserver lets PostgreSQL judge these statements, and more.

// answersTo runs sql on a new server that has the enum e and the table t.
func answersTo(t *testing.T, sql string, isTestServer bool) string {
	const schema = "CREATE TYPE e AS ENUM ('a'); CREATE TABLE t (id int PRIMARY KEY, s text)"

	directory := NewDirectory()
	directory.TestServer = isTestServer
	return strings.Join(answersIn(t, newMemory(), directory, "postgres", schema, sql), "\n")
}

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
			got := answersTo(t, sql, isTestServer)
			if strings.Contains(got, severity) != (code != "") || !strings.Contains(got, code) {
				t.Errorf("%s\ngot %s, want %s %q", sql, got, severity, code)
			}
		}
	}
}

// TestVersionsDiffer checks that a test server only warns if a later version of PostgreSQL accepts a statement, and
// still rejects similar statements that every version rejects.
func TestVersionsDiffer(t *testing.T) {
	const create, use = "CREATE TYPE n AS ENUM ('a'); ", "ALTER TYPE n ADD VALUE 'b'; SELECT 'b'::n"
	index := func(definition, value string) string {
		return "CREATE INDEX ON t " + definition + "; INSERT INTO t VALUES (1, '" + value + "')"
	}

	for _, c := range []struct {
		sql, code string
		rejected  bool
	}{
		{create + use, "55P04", false},
		{create + "SAVEPOINT s; RELEASE s; " + use, "55P04", false},
		{create + "SAVEPOINT s; " + use, "55P04", true},
		{"SAVEPOINT s; " + create + "RELEASE s; " + use, "55P04", true},
		{create + "COMMIT AND CHAIN; " + use, "55P04", true},
		{index("((s::jsonb::int))", "null"), "22023", false},
		{index("((s::jsonb::int))", "[]"), "22023", true},
		{index("((s::oid))", "0x1F"), "22P02", false},
		{index("((s::oid))", "x"), "22P02", true},
		{index("((interval '1 day' * s::float8))", "inf"), "22008", false},
		{index("((to_timestamp(s::float8) - to_timestamp(0)))", "inf"), "22008", false},
		{index("(id) WHERE id > 0 AND s::int > 0", "x"), "22P02", true},
	} {
		got := answersTo(t, "BEGIN; "+c.sql, true)
		if !strings.Contains(got, c.code) || strings.Contains(got, "ERROR") != c.rejected {
			t.Errorf("%s\ngot %s, want %s, rejected: %v", c.sql, got, c.code, c.rejected)
		}
	}
}
