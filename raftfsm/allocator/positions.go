package allocator

import (
	"context"

	"seqd/engine"
)

// Positions returns the exact positions of some sequences of a database, in the given order, up to the first sequence
// that does not exist. It is like Sequence.Position, but needs only one proof of leadership, and creates no handle.
func (a *Allocator) Positions(ctx context.Context, database engine.OID, oids []engine.OID) ([]engine.Position, error) {
	defer a.assertIntact()

	term := a.term.Load()
	if term == 0 {
		return nil, ErrNotServing
	}

	list := make([]engine.Position, 0, len(oids))
	for _, oid := range oids {
		at, ok := a.peekPosition(engine.SequenceID{Database: database, Sequence: oid})
		if !ok {
			break
		}
		list = append(list, at)
	}

	// The proof must follow the reads. Otherwise a replicated position could include another leader's reservation.
	if err := a.Confirm(ctx); err != nil {
		return nil, err
	}
	if a.term.Load() != term {
		return nil, ErrNotServing
	}
	return list, nil
}

// peekPosition returns a sequence's exact position, provided that this node is the serving leader. It fails if the
// sequence does not exist.
func (a *Allocator) peekPosition(id engine.SequenceID) (engine.Position, bool) {
	// Only a handle reserves values, and it stays until its sequence is dropped. The replicated position is therefore
	// exact if there is no handle, and a.mu keeps one from being created.
	a.mu.RLock()
	s := a.sequences[id]
	if s == nil {
		defer a.mu.RUnlock()
		_, at, exists := a.source.Sequence(id)
		return at, exists
	}
	a.mu.RUnlock()

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.serving() != nil {
		return engine.Position{}, false
	}
	return s.position(), true
}
