package session

import (
	"seqd/engine"
	"seqd/engine/sql/query"
)

// Peek implements query.Session.
func (e evaluator) Peek(table engine.OID) (query.Seen, error) {
	if tx := e.s.tx.overlay; tx != nil {
		if has, _ := tx.Has(table); has {
			committed := e.s.backend.Contents().Rows(e.s.database, table)
			if err := tx.Follow(table, committed); err != nil {
				return query.Seen{}, err
			}
			return query.Seen{Rows: tx.Peek(table), Committed: committed}, nil
		}
	}
	return e.Newest(table)
}
