package session

import (
	"cmp"
	"fmt"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine"
)

// storedFacts is one combination of the stored facts that can suspend a sequence.
type storedFacts struct {
	hold      string       // "none", "held" or "resumed".
	marked    engine.Cause // The text of the SuspensionMarker.
	lost      string       // Where lost allocations are recorded: "nowhere", "set" or "kept".
	announced bool         // A dump has announced suspended keys, which has no effect yet.
}

// TestEveryViewAgreesWithNextval walks through all combinations of storedFacts.
func TestEveryViewAgreesWithNextval(t *testing.T) {
	markers := []engine.Cause{"", engine.KeysNotLoaded, engine.KeysUnknown, engine.SourceSuspended,
		engine.SecretNotLoaded, engine.SecretInUse, engine.DefinitionDiffers}

	for _, hold := range []string{"none", "held", "resumed"} {
		for _, marked := range markers {
			for _, lost := range []string{"nowhere", "set", "kept"} {
				for _, announced := range []bool{false, true} {
					f := storedFacts{hold, marked, lost, announced}
					t.Run(fmt.Sprint(f), f.check)
				}
			}
		}
	}
}

func (f storedFacts) shuffled() bool {
	return f.marked.OfSecret() && f.marked != engine.DefinitionDiffers
}

// store returns a backend whose sequence s has these facts.
func (f storedFacts) store(t *testing.T) *memory {
	m := newMemory()
	run := newNode(t, m)
	if f.lost != "kept" {
		run("CREATE EXTENSION seqd_keys", "")
	}
	if f.shuffled() {
		run("CREATE SEQUENCE s MAXVALUE 999999999 WITH (values = shuffled)", "")
	} else {
		run("CREATE SEQUENCE s", "")
	}
	if f.lost == "set" {
		m.SuspendKeys()
	}

	tx := engine.Begin(m.Catalog(), engine.PostgresDatabase, nil)
	for seq := range tx.Database().Sequences {
		must.OK(t, tx.SetMarkedCause(seq.OID, f.marked))
		must.OK(t, tx.SetKeptKeys(seq.OID, engine.DumpedKeys{Suspended: f.lost == "kept"}))
		must.OK(t, tx.SetDumpedKeys(seq.OID, engine.DumpedKeys{Suspended: f.announced}))
		if f.hold != "none" {
			must.OK(t, tx.BeginHold("hold"))
		}
		if f.hold == "resumed" {
			must.OK(t, tx.ResumeHeld(seq.OID))
		}
	}
	_, err := m.Commit(t.Context(), 0, tx.Commit())
	must.OK(t, err)

	return m
}

func (f storedFacts) check(t *testing.T) {
	var position, keys, secret engine.Cause
	if f.hold == "held" {
		position = engine.Held
	}
	if f.lost != "nowhere" && !f.shuffled() {
		keys = engine.LostAllocations
	}
	if f.marked.OfSecret() {
		secret = f.marked
	} else if f.marked != "" {
		keys = f.marked
	}
	cause := cmp.Or(secret, position, keys)

	m := f.store(t)
	run := newNode(t, m)
	either := func(suspended bool, yes, no string) string {
		return map[bool]string{true: yes, false: no}[suspended]
	}

	run("SELECT nextval('s')", either(secret != "" || position != "", "ERROR 55000", "DataRow"))
	if f.lost != "kept" && !f.shuffled() {
		run("SELECT nextval('s', 'k')", either(cause != "", "ERROR 55000", "DataRow"))
	}
	if !f.shuffled() {
		run("SELECT count(*) FROM seqd.stat_keys() WHERE suspended", either(cause != "", `DataRow "1"`, `DataRow "0"`))
	}
	run("SELECT coalesce(min(cause), '') FROM seqd.suspended_sequences", fmt.Sprintf("DataRow %q", cause))

	var overview engine.Missing
	m.KeyOverview().Each(func(_ *engine.Database, _ *engine.Sequence, s engine.KeyState) { overview = s.Missing })
	if want := (engine.Missing{Position: position, Keys: keys, Secret: secret}); overview != want {
		t.Errorf("the overview has %+v, want %+v", overview, want)
	}

	dump := newNode(t, m)
	dump("SET application_name = pg_dump", "")
	dump("SELECT count(*) FROM pg_description WHERE description LIKE '%keys=suspended%'",
		either(keys != "", `DataRow "1"`, `DataRow "0"`))

	run("SELECT seqd.resume('s', 0)",
		either(secret != "", "ERROR 55000", either(cause != "", `DataRow "t"`, `DataRow "f"`)))
	run("SELECT count(*) FROM seqd.suspended_sequences", either(secret != "", `DataRow "1"`, `DataRow "0"`))
}

// TestDumpAfterCrashedLoad dumps sequences whose loader is gone, before any call has noticed that and suspended them.
func TestDumpAfterCrashedLoad(t *testing.T) {
	m := newMemory()
	run := newNode(t, m)
	run("CREATE EXTENSION seqd_keys; CREATE SEQUENCE idle; CREATE SEQUENCE called; CREATE SEQUENCE keyed", "")
	run("SELECT nextval('called'), nextval('keyed', 'k')", "")

	tx := engine.Begin(m.Catalog(), engine.PostgresDatabase, nil)
	for seq := range tx.Database().Sequences {
		must.OK(t, tx.SetUnpositioned(seq.OID, engine.Unpositioned{Loader: engine.Loader{PID: 4711, Start: 1}}))
	}
	_, err := m.Commit(t.Context(), 0, tx.Commit())
	must.OK(t, err)

	run("SET application_name = pg_dump", "")
	run("SELECT string_agg(objoid::regclass::text, ',') FROM pg_description WHERE description ~ 'keys=suspended'",
		`DataRow "idle"`)
	run("SELECT string_agg(sequence::text, ',') FROM sequence_keys WHERE key ~ 'keys=suspended'", `DataRow "idle"`)
}
