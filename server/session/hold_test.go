package session

import (
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine"
)

// missEndOfHold makes the node lag behind an acknowledged end of the hold.
func (m *memory) missEndOfHold(t *testing.T) {
	m.missed = func() {
		tx := engine.Begin(m.Catalog(), engine.PostgresDatabase, nil)
		must.OK(t, tx.EndHold())
		_, err := m.Commit(t.Context(), 0, tx.Commit())
		must.OK(t, err)
	}
}

func TestOnHoldIsCurrent(t *testing.T) {
	m := newMemory()
	m.Hold()
	run := newNode(t, m)
	run("SHOW seqd.on_hold", `DataRow "on"`)

	m.missEndOfHold(t)
	run("SHOW seqd.on_hold", `DataRow "off"`)
}

func TestLaggingNodeObeysTheHold(t *testing.T) {
	m := newMemory()
	run := newNode(t, m)
	run(`CREATE ROLE app; CREATE TABLE counter AS SELECT 0 AS last;
		CREATE FUNCTION next() RETURNS int SECURITY DEFINER LANGUAGE sql
			AS 'UPDATE counter SET last = last + 1 RETURNING last'`, "")
	run("SET ROLE app; SELECT next()", `DataRow "1"`)

	m.missed = m.Hold
	run("SELECT next()", "ERROR 55000")

	m.missEndOfHold(t)
	run("SELECT next()", `DataRow "2"`)
}
