package engine

import (
	"testing"

	"seqd/protocol/sqlstate"
)

// TestViewRaces verifies that if CREATE VIEW races with a change to the view's table, the transaction that commits
// second is rejected.
func TestViewRaces(t *testing.T) {
	for name, change := range map[string]func(*Tx, *Table) error{
		"table dropped": func(tx *Tx, t *Table) error { return tx.Drop(t) },
		"column dropped": func(tx *Tx, t *Table) error {
			t.Columns[0] = DroppedColumn(1)
			return tx.Put(t)
		},
		"type changed": func(tx *Tx, t *Table) error {
			t.Columns[0].Type = 25
			return tx.Put(t)
		},
	} {
		for first := range 2 {
			s := newScript(t)
			table := s.table("t", "a")
			view := s.table("v", "a")
			view.View = &View{Query: "TABLE t", Uses: []Use{{Ref: TableRef(table.OID, 1), Type: 20}}}
			s.must(s.put(table))
			both := [2]*Tx{s.begin(), s.begin()}
			s.must(both[0].Put(view))
			s.must(change(both[1], table.Clone()))

			won, lost := s.commit(both[first]).Err, s.commit(both[1-first]).Err
			if won != nil || lost == nil || lost.Code != sqlstate.SerializationFailure {
				t.Errorf("%s, transaction %d first: %v, then %v", name, first, won, lost)
			}
		}
	}
}
