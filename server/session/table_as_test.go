package session_test

import (
	"slices"
	"testing"
)

// If the name is taken while the query runs, IF NOT EXISTS must not skip the table, which would lose the deleted rows.
func TestTableAsFailsIfNameIsTakenAfterItsWrites(t *testing.T) {
	c := connect(t, startServer(t).Addr())
	c.exec(`CREATE TABLE t (i int); INSERT INTO t VALUES (1);
		CREATE FUNCTION take_name() RETURNS int LANGUAGE plpgsql AS 'BEGIN CREATE TABLE x (); RETURN 1; END'`)

	r := c.ask(query("CREATE TABLE IF NOT EXISTS x AS WITH m AS (DELETE FROM t RETURNING take_name()) TABLE m"))
	if kept := c.exec("TABLE t"); r.code != "42P07" || !slices.Equal(kept, []string{"1"}) {
		t.Errorf("got %q and the rows %q, want 42P07 and the old row", r.code, kept)
	}
}

// A dump can skip a statement that restores a large object, but not the query of another statement.
func TestSkippedCallAsInnerQuery(t *testing.T) {
	c := connect(t, startServer(t).Addr())
	c.exec("SET check_function_bodies = off")

	for _, outer := range []string{"CREATE TABLE x AS", "DECLARE c CURSOR WITH HOLD FOR"} {
		if got := c.ask(query(outer + " SELECT lo_create(1)")).code; got != "0A000" {
			t.Errorf("%s: got %q, want 0A000", outer, got)
		}
	}
}
