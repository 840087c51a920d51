package session

import (
	"context"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sql/keyext"
)

// notePartialKeys adds sequences to s.partial if the table that lacks rows belongs to seqd_keys. The missing rows are
// unknown, so it adds every sequence whose keys the current role has permission to load.
func (s *state) notePartialKeys(table engine.OID, reason string) {
	db := s.db()
	if db == nil {
		return
	}
	if t, _ := db.TableByOID(table); keyext.TableOf(db, t) == "" {
		return
	}
	for seq := range db.Sequences {
		if engine.CheckKeyed(seq) == nil && s.checkRelationPrivilege(seq.OID, acl.Update) == nil {
			s.partial[seq.OID] = reason
		}
	}
}

// suspendKeys suspends the keys of a sequence in tx, unless the sequence does not exist or is already suspended.
func (s *state) suspendKeys(ctx context.Context, tx *engine.Tx, oid engine.OID) {
	seq, ok := tx.Database().SequenceByOID(oid)
	if !ok || !tx.Database().HasKeysExtension() {
		return
	}
	if set, err := s.backend.Counters(ctx, engine.SequenceID{Database: s.database, Sequence: oid}); err != nil || !set.Suspended() {
		_ = tx.SuspendKeys(seq) // It fails only if the sequence cannot have keys.
	}
}
