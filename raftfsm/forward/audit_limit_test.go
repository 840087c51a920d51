package forward

import (
	"fmt"
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
)

const quietSequence engine.OID = 20000

// storeNode is a leader that has only a catalog.
type storeNode struct {
	Node
	store *engine.Store
}

func (n storeNode) Catalog() *engine.Catalog { return n.store.Catalog() }

// auditedStore returns a store with n sequences of the superuser after quietSequence, which has another owner. Each has
// one audit page, and the pages are dated in the order of the OIDs.
func auditedStore(t *testing.T, n engine.OID) *engine.Store {
	s := engine.NewStore()
	c := &engine.Commit{Database: engine.PostgresDatabase}
	for oid, owner := quietSequence, engine.PgReadAllStats; oid <= quietSequence+n; oid, owner = oid+1,
		engine.BootstrapSuperuser {
		page := engine.AppendRecords(oid, nil, []engine.AllocationRecord{{From: int64(oid), Until: int64(oid)}})[0]
		c.Writes = append(c.Writes, &engine.PutSequence{
			Position: &sequence.State{LastValue: 1},
			Sequence: engine.Sequence{
				OID:         oid,
				Schema:      engine.PublicNamespace,
				Name:        fmt.Sprint("s", oid),
				Owner:       owner,
				Persistence: engine.Permanent,
				Params: sequence.Params{
					Type:      sequence.BigInt,
					Start:     1,
					Increment: 1,
					Min:       1,
					Max:       1 << 62,
					Cache:     1,
				},
			},
		}, &engine.Put{Object: page})
	}

	if err := s.Apply(1, c).Err; err != nil {
		t.Fatal(err)
	}

	return s
}

// TestStoredRecordsShrinkToTheLimit starts far above the limit, with one page for each sequence, and with a branch
// that shares the pages.
func TestStoredRecordsShrinkToTheLimit(t *testing.T) {
	const sequences, limit = maxDroppedPages + 1000, 100_000
	s := auditedStore(t, sequences)
	branch := engine.DatabaseInfo{OID: 40000, Name: "branch", Owner: engine.BootstrapSuperuser}
	if err := s.Apply(2, &engine.CreateDatabase{Database: branch, Template: engine.PostgresDatabase}).Err; err != nil {
		t.Fatal(err)
	}

	for range 2 {
		for database, writes := range excessPages(s.Catalog(), limit) {
			if err := s.Apply(3, &engine.Commit{Database: database, Writes: writes}).Err; err != nil {
				t.Fatal(err)
			}
		}
	}

	if bytes := new(engine.AuditSizer).Measure(s.Catalog()); bytes > limit || bytes < limit*7/8 {
		t.Errorf("the pages take %d bytes", bytes)
	}

	db, _ := s.Catalog().DatabaseByOID(engine.PostgresDatabase)
	for seq, want := range map[engine.OID]int{quietSequence: 1, quietSequence + 1: 0, quietSequence + sequences: 1} {
		if got := len(db.AuditPages(seq)); got != want {
			t.Errorf("sequence %d has %d pages, want %d", seq, got, want)
		}
	}
}

func TestBufferOfAllSequencesIsBounded(t *testing.T) {
	const sequences = 300
	b := &Backend{name: "a", node: storeNode{store: auditedStore(t, sequences)}}
	for seq := quietSequence; seq <= quietSequence+sequences; seq++ {
		for i := range int64(1000) {
			b.addRecord(engine.SequenceID{Database: engine.PostgresDatabase, Sequence: seq},
				engine.AllocationRecord{
					Block: sequence.Block{First: 2 * i, Last: 2 * i, Increment: 1},
					Taker: engine.Taker{PID: 7},
				})
		}
	}

	quiet := 0
	all := 0
	for _, x := range b.drainAudit() {
		all += len(x.Records)
		if x.ID.Sequence == quietSequence {
			quiet = len(x.Records)
		}
	}

	if quiet != 1000 || all > maxBufferedRecords {
		t.Errorf("%d records, with %d of the quiet role", all, quiet)
	}
}

func TestAuditLimitYieldsToDefinitions(t *testing.T) {
	for definitions, want := range map[int64]int64{0: 800, 800: 800, 1200: 400, 1800: 100} {
		if got := auditLimit(1600, definitions); got != want {
			t.Errorf("beside %d bytes of definitions: %d, want %d", definitions, got, want)
		}
	}
}
