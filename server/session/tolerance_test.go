package session

import (
	"strings"
	"testing"
)

// cmd/e2e/testserver lets PostgreSQL judge these statements, and more.

// answersTo runs sql on a new server that has the enum e and the table t.
func answersTo(t *testing.T, statements ...string) string {
	const schema = "CREATE TYPE e AS ENUM ('a'); CREATE TABLE t (id int PRIMARY KEY, s text)"
	return answersOn(t, newMemory(), append([]string{schema}, statements...)...)
}

// answersOn runs statements in a new session.
func answersOn(t *testing.T, backend Backend, statements ...string) string {
	return strings.Join(answersIn(t, backend, NewDirectory(), "postgres", statements...), "\n")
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
		got := answersTo(t, sql)
		if strings.Contains(got, "ERROR") != (code != "") || !strings.Contains(got, code) {
			t.Errorf("%s\ngot %s, want error %q", sql, got, code)
		}
	}
}

// TestDumpOfRejectedDefinitions loads what an earlier release could store, but seqd now rejects. Afterward, it must
// work in a session without seqd.skip_unsupported.
func TestDumpOfRejectedDefinitions(t *testing.T) {
	const header = `SET client_encoding = 'UTF8'; SET standard_conforming_strings = on;
		SELECT pg_catalog.set_config('search_path', '', false); SET check_function_bodies = false;
		SET xmloption = content; SET client_min_messages = warning; SET row_security = off`
	const schema = "CREATE EXTENSION btree_gist; CREATE UNLOGGED TABLE p (id int PRIMARY KEY); " +
		"CREATE TABLE t (id int, s text, j jsonb); INSERT INTO t VALUES (NULL, 'x')"
	const change = "UPDATE t SET j = '1'; ALTER TABLE t ALTER id TYPE bigint; INSERT INTO t (s) VALUES ('1'); " +
		"DELETE FROM t WHERE s = 'x'"

	for _, c := range []struct{ definition, check, want string }{
		{"CREATE INDEX i ON public.t ((s::int))", "SELECT pg_get_indexdef('i'::regclass)", "(s)::integer"},
		{"CREATE UNIQUE INDEX i ON public.t (s bpchar_ops)", "SELECT pg_get_indexdef('i'::regclass)", "bpchar_ops"},
		{"ALTER TABLE public.t ADD r regrole DEFAULT 'postgres'",
			"ALTER TABLE t ADD CHECK (s <> ''); SELECT r::text || '!' FROM t", "postgres!"},
		{"CREATE INDEX i ON public.t USING gist (j)", "SELECT pg_get_indexdef('i'::regclass)", "gist (j)"},
		{"ALTER TABLE public.t ADD FOREIGN KEY (id) REFERENCES public.p",
			"SELECT conname FROM pg_constraint WHERE contype = 'f'", "t_id_fkey"},
		{"ALTER DATABASE postgres SET timezone_abbreviations = 'India'", "SHOW timezone_abbreviations", "India"},
		{"ALTER ROLE postgres SET xmloption = document", "SELECT current_setting('xmloption') || '!'", "document!"},
		{"CREATE FUNCTION public.f() RETURNS text SET xmloption = document LANGUAGE sql " +
			"AS $$SELECT current_setting('xmloption') || '!'$$", "SELECT f()", "document!"},
	} {
		backend := newMemory()
		got := answersOn(t, backend, schema, c.definition)
		if !strings.Contains(got, "ERROR") {
			t.Errorf("%s\ngot %s, want an error", c.definition, got)
		}

		answersOn(t, backend, header, c.definition)
		if got = answersOn(t, backend, c.check); strings.Contains(got, c.want) {
			t.Errorf("%s\nloads without the setting", c.definition)
		}

		got = answersOn(t, backend, "SET seqd.skip_unsupported = on", header, c.definition)
		if strings.Contains(got, "ERROR") || !strings.Contains(got, "WARNING") {
			t.Errorf("%s\nwith the setting: got %s, want only a warning", c.definition, got)
		}

		got = answersOn(t, backend, change, c.check)
		if strings.Contains(got, "ERROR") || !strings.Contains(got, c.want) {
			t.Errorf("%s\nafter the load: got %s, want %s", c.definition, got, c.want)
		}
	}
}

// TestVersionsDiffer checks that seqd only warns if a later version of PostgreSQL accepts a statement, and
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
		got := answersTo(t, "BEGIN; "+c.sql)
		if !strings.Contains(got, c.code) || strings.Contains(got, "ERROR") != c.rejected {
			t.Errorf("%s\ngot %s, want %s, rejected: %v", c.sql, got, c.code, c.rejected)
		}
	}
}
