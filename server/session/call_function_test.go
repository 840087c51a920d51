package session

import (
	"slices"
	"strings"
	"testing"

	"seqd/server/sql/budget"
)

func TestHandlersCannotIgnoreTimeouts(t *testing.T) {
	for _, handler := range []string{"OTHERS", "query_canceled"} {
		got := play(t, newMemory(), simple("SET statement_timeout = 20"),
			simple("DO $$ BEGIN LOOP BEGIN LOOP END LOOP; EXCEPTION WHEN "+handler+" THEN NULL; END; END LOOP; END $$"))
		if !slices.Contains(got, "ERROR 57014 canceling statement due to statement timeout") {
			t.Errorf("with a handler for %s: %q", handler, got)
		}
	}
}

func TestFunctionsReleaseTheirMemory(t *testing.T) {
	s := openBudgeted(t, newMemory(), nil, budget.NewNode(1<<30, 1<<30, 2), 1)
	s.send(simple(`CREATE TABLE t (a int PRIMARY KEY);
		CREATE FUNCTION put(n int) RETURNS int LANGUAGE sql AS 'INSERT INTO t VALUES (n) RETURNING a';
		CREATE FUNCTION f(n int) RETURNS int LANGUAGE plpgsql AS $$ DECLARE r record; BEGIN
			FOR r IN SELECT * FROM t LOOP PERFORM put(r.a); END LOOP;
			EXECUTE 'SELECT put(1); SELECT ' || n;
			RETURN n;
		EXCEPTION WHEN unique_violation THEN RETURN 0; END $$`))

	calls := simple("SELECT sum(f(g)) FROM generate_series(1, 100) g")
	s.send(calls)
	cached := s.account().routines.Bytes()
	s.send(calls)

	if cached == 0 || s.account().routines.Bytes() != cached || s.footprint().Cached < cached {
		t.Errorf("compiled functions took %d bytes, and then %d; the footprint is %+v",
			cached, s.account().routines.Bytes(), s.footprint())
	}

	// The last statement discards the cache while f is running.
	s.send(simple("BEGIN"), calls,
		simple("CREATE OR REPLACE FUNCTION put(n int) RETURNS int LANGUAGE sql AS 'DISCARD PLANS; SELECT 1'"), calls)
	s.dropCaches()
	if s.account().routines.Bytes() != 0 || len(s.tx.savepoints) != 0 || s.tx.frame != nil {
		t.Errorf("%d bytes and %d savepoints remain", s.account().routines.Bytes(), len(s.tx.savepoints))
	}

	s.send(simple("COMMIT"))
	defer s.resume() // Closing the session needs a transaction.

	s.trim()
	if s.memory.Load() != nil {
		t.Error("the idle session keeps its account")
	}
}

func TestFunctionMemoryIsLimited(t *testing.T) {
	s := openBudgeted(t, newMemory(), nil, budget.NewNode(8<<20, 8<<20, 2), 1)
	s.send(simple(`CREATE FUNCTION lines() RETURNS SETOF text LANGUAGE plpgsql AS
		$$ BEGIN FOR i IN 1..10000 LOOP RETURN NEXT repeat('x', 10000) || i; END LOOP; END $$`))

	for _, sql := range []string{
		"SELECT count(*) FROM lines()",
		"DO $$ BEGIN EXECUTE repeat('SELECT 1;', 100000); END $$",
	} {
		s.c.in = append(s.c.in, simple(sql))
		s.c.answers = nil
		_, err := runSession(t, s.Session)
		if err != nil || !strings.Contains(strings.Join(s.c.answers, "\n"), "ERROR 53200") {
			t.Errorf("%s: %v %q", sql, err, s.c.answers)
		}
	}
}
