package setguard

import (
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/dumprules"
	"seqd/server/sql/query"
)

// The database of the tests has one sequence and three tables without rows.
const (
	seqOID    engine.OID = engine.FirstNormalObjectID + iota
	unused               // Has never had rows.
	emptied              // Has had rows.
	truncated            // Has lost rows of a dump.
)

// session has one sequence, which starts at 1 and has returned the values up to 3.
type session struct {
	db          *engine.Database
	at          sequence.State
	reclaimable dumprules.Reclaimable
	disposable  bool
}

func newSession(t *testing.T) *session {
	catalog := engine.NewStore().Catalog()
	db, _ := catalog.Database("postgres")
	tx := engine.Begin(catalog, db.OID, nil)

	table := func(oid engine.OID, name string) *engine.Table {
		return &engine.Table{OID: oid, Schema: engine.PublicNamespace, Name: name, Owner: engine.BootstrapSuperuser}
	}
	for _, o := range []engine.Object{
		table(unused, "a"), table(emptied, "b"), table(truncated, "c"), engine.HadRowsMarker(emptied),
	} {
		if err := tx.Put(o); err != nil {
			t.Fatal(err)
		}
	}

	return &session{db: tx.Database(), at: sequence.State{LastValue: 3, IsCalled: true}}
}

func (s *session) Tables() dumprules.Tables {
	noRows := func(engine.OID) *engine.Rows { return nil }
	return dumprules.Tables{DB: s.db, Rows: noRows, Pending: map[engine.OID]string{truncated: dumprules.RejectedRows}}
}

func (s *session) Reclaimable(oid engine.OID) (*dumprules.Reclaimable, engine.SequenceID) {
	return &s.reclaimable, engine.SequenceID{Sequence: oid}
}

func (s *session) Sequence(oid engine.OID) (*engine.Sequence, error) {
	return &engine.Sequence{OID: oid, Name: "s", Params: sequence.Params{Start: 1, Increment: 1, Min: 1, Max: 100}}, nil
}

func (s *session) Settable(oid engine.OID, _ string) (*engine.Sequence, error) {
	return s.Sequence(oid)
}

func (s *session) Disposable() bool                                 { return s.disposable }
func (s *session) HadOversizedMessage() bool                        { return false }
func (s *session) Notice(*sqlstate.Error)                           {}
func (s *session) Epoch(engine.OID) uint64                          { return 1 }
func (s *session) Cached(engine.OID) uint64                         { return 0 }
func (s *session) HadCommittedRows(engine.OID) bool                 { return false }
func (s *session) SequenceState(engine.OID) (sequence.State, error) { return s.at, nil }
func (s *session) Advance(_ engine.OID, value int64) (int64, error) { return value, nil }

func (s *session) SetVal(_ engine.OID, value int64, isCalled bool) (int64, error) {
	s.at = sequence.State{LastValue: value, IsCalled: isCalled}
	return value, nil
}

func (s *session) SetValAsRange(_ engine.OID, value engine.SetvalArgument, isCalled bool) (int64, bool, error) {
	last, _ := value(s.at.LastValue + 1)
	s.at = sequence.State{LastValue: last, IsCalled: isCalled}
	return last, true, nil
}

func TestGuard(t *testing.T) {
	for _, test := range []struct {
		name                       string
		source                     engine.OID
		firstRows                  []int64 // The values that went to INSERTs into a table without rows.
		forward, backward, advance bool    // Whether each call is allowed.
	}{
		{"a table that has had rows", emptied, nil, true, true, true},
		{"a table that has never had rows", unused, nil, true, false, true},
		{"all values were rolled back", unused, []int64{1, 2, 3}, true, true, true},
		{"one value went elsewhere", unused, []int64{1, 3}, true, false, true},
		{"an incomplete table", truncated, []int64{1, 2, 3}, false, false, false},
	} {
		check := func(call string, allowed bool, run func(*Guard, *session) (int64, error)) {
			s := newSession(t)
			for _, value := range test.firstRows {
				(&Guard{Targets: []engine.OID{unused}}).Allocated(s, seqOID, value)
			}

			before := s.at
			_, err := run(&Guard{Sources: []query.Source{{Table: test.source}}}, s)
			rejected := sqlstate.CodeOf(err) == sqlstate.ObjectNotInPrerequisiteState && s.at == before
			if (allowed && err != nil) || (!allowed && !rejected) {
				t.Errorf("%s, %s: got %v, want allowed=%t", test.name, call, err, allowed)
			}
		}

		check("forward", test.forward, func(g *Guard, s *session) (int64, error) {
			return g.SetVal(s, seqOID, 10, true)
		})
		check("backward", test.backward, func(g *Guard, s *session) (int64, error) {
			return g.SetVal(s, seqOID, 1, false)
		})
		check("seqd.advance", test.advance, func(g *Guard, s *session) (int64, error) {
			return g.Advance(s, seqOID, 10)
		})
	}
}

// A range only moves a sequence forward, so only an incomplete table leaves the call to SetVal, which rejects it.
func TestSetValAsRange(t *testing.T) {
	for source, want := range map[engine.OID]bool{emptied: true, unused: true, truncated: false} {
		s := newSession(t)
		before := s.at
		g := &Guard{Sources: []query.Source{{Table: source}}}

		_, ok, err := g.SetValAsRange(s, seqOID, func(next int64) (int64, bool) { return next + 9, true }, true)
		if moved := s.at != before; err != nil || ok != want || moved != want {
			t.Errorf("table %d: got ok=%t, moved=%t, %v; want %t", source, ok, moved, err, want)
		}
	}
}

func TestDisposableServerGuardsOnlyIncompleteTables(t *testing.T) {
	for source, allowed := range map[engine.OID]bool{unused: true, truncated: false} {
		s := newSession(t)
		s.disposable = true
		_, err := (&Guard{Sources: []query.Source{{Table: source}}}).SetVal(s, seqOID, 1, false)
		if allowed != (err == nil) {
			t.Errorf("table %d: got %v, want allowed=%t", source, err, allowed)
		}
	}
}
