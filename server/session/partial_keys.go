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
	if t, _ := db.TableByOID(table); keyext.TableOf(db, t) != "" {
		s.noteLostKeys(reason)
	}
}

// noteLostKeys adds the sequences for notePartialKeys. It also serves if the database lacks the extension.
func (s *state) noteLostKeys(reason string) {
	if s.partial == nil {
		s.partial = map[engine.OID]string{}
	}
	for seq := range s.db().Sequences {
		if engine.CheckKeyed(seq) == nil && s.checkRelationPrivilege(seq.OID, acl.Update) == nil {
			s.partial[seq.OID] = reason
		}
	}
}

// suspendKeys makes tx suspend the keys of the given sequences. It returns false if there is nothing to suspend.
//
// A sequence may already be suspended by a running COPY, so the transaction always touches the keys (see keyBatches).
func (s *state) suspendKeys(ctx context.Context, tx *engine.Tx, sequences []*engine.Sequence) bool {
	if db := tx.Database(); !db.HasKeysExtension() { // The markers keep the keys from restarting after CREATE EXTENSION.
		for _, seq := range sequences {
			if db.Suspension(seq) == "" {
				_ = tx.SetSuspension(seq.OID, engine.KeysUnknown) // Cannot fail: the sequence exists.
			}
		}
		return len(sequences) > 0
	}
	if len(sequences) == 0 || tx.TouchKeys() != nil {
		return false
	}
	current := s.backend.CatchUpKeys(ctx) == nil // Otherwise this node may see a suspension that has already ended.
	for _, seq := range sequences {
		set, err := s.backend.Counters(ctx, engine.SequenceID{Database: s.database, Sequence: seq.OID})
		if err != nil || !current || !set.Suspended() {
			_ = tx.SuspendKeys(seq) // It fails only if the sequence cannot have keys.
		}
	}
	return true
}
