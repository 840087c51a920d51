package session

import (
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine"
)

// TestSuspensionOfRelease050 ends a suspension whose cause only release 0.5.0 stores. That release suspended a shuffled
// sequence in use when a dump moved it backward.
func TestSuspensionOfRelease050(t *testing.T) {
	m := newMemory()
	run := newNode(t, m)
	run(`CREATE SEQUENCE stopped MINVALUE 100000000 MAXVALUE 999999999 WITH (values = shuffled);
		CREATE TABLE ids AS SELECT nextval('stopped') AS id FROM generate_series(1, 5)`, "")

	tx := engine.Begin(m.Catalog(), engine.PostgresDatabase, nil)
	for seq := range tx.Database().Sequences {
		must.OK(t, tx.SetMarkedCause(seq.OID, engine.SecretInUse))
	}
	_, err := m.Commit(t.Context(), 0, tx.Commit())
	must.OK(t, err)

	run = newNode(t, m)
	run("SET check_function_bodies = off", "")
	run("SELECT setval('stopped', 100000000)", "")
	run("SELECT nextval('stopped')", "ERROR")
	run("SELECT cause FROM seqd.suspended_sequences", `DataRow "secret_in_use"`)
	run("SELECT label LIKE '%hidden%' FROM pg_seclabels WHERE objname = 'stopped'", `DataRow "f"`)
	run("ALTER SEQUENCE stopped RESET (secret)", "")
	run("SELECT seqd.advance_shuffled('stopped', array_agg(id)) FROM ids", "")
	run("SELECT seqd.position_of('stopped', nextval('stopped'))", `DataRow "100000005"`)
}
