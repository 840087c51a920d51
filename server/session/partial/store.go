package partial

import (
	"context"
	"maps"
	"slices"
	"time"

	"seqd/engine"
	"seqd/engine/counters"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/dumprules"
	"seqd/server/sql/keyext"
)

// storeTimeout limits the time that a session spends storing markers after a transaction.
const storeTimeout = 10 * time.Second

// Backend is the replicated engine. session.Backend documents the methods.
type Backend interface {
	Catalog() *engine.Catalog
	Commit(ctx context.Context, owner uint64, c *engine.Commit) (engine.Result, error)
	CatchUp(ctx context.Context) error
	CatchUpKeys(ctx context.Context) error
	Replicated(id engine.SequenceID) (engine.Position, bool)
	Counters(ctx context.Context, id engine.SequenceID) (*counters.Set, error)
}

// Store commits the changes that n has recorded, and empties n. It marks the tables that lack rows or row security,
// suspends the keys that may be incomplete, updates the markers of unpositioned sequences, and removes
// engine.SecretSuppliedMarker where a dump's label was rejected. owner is the process ID of the calling session, so
// that the commit does not wait for that session's own locks.
//
// A session must call Store after each transaction, whether it has committed or rolled back, because rejected rows are
// missing in either case.
//
// Store returns warnings for the client if it has suspended sequences, or has tried to suspend keys. If the commit
// fails, n keeps the row security for the next call, because the load may go on to grant privileges.
func (n *Notes) Store(b Backend, database engine.OID, owner uint64) (warnings []*sqlstate.Error) {
	taken := n.n
	n.n = nil
	if taken == nil || len(taken.pending)+len(taken.keys)+len(taken.rejected)+len(taken.rowSecurity)+
		len(taken.progress)+len(taken.positioned) == 0 {
		return nil
	}

	// The statement's context would not do, because the session may be closing.
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()

	if slices.ContainsFunc(taken.progress, func(p Progress) bool { return p.Stage != Finished }) {
		// Other sessions of the load may have used other nodes. Without a leader, the commit fails too.
		_ = b.CatchUp(ctx)
	}

	// Retry a conflict until the timeout, because any number of sessions can be marking the same objects.
	const attempts = 3 // The limit for other errors.
	for attempt := 1; ; attempt++ {
		tx := engine.Begin(b.Catalog(), database, nil)
		if tx.Database() == nil {
			return nil
		}

		markTables(tx, taken.pending)
		closeTables(tx, taken.rowSecurity)
		for _, seq := range taken.rejected {
			_ = tx.DropMarker(engine.SecretSuppliedMarker(seq)) // Cannot fail: nothing depends on a marker.
		}
		for _, seq := range taken.positioned {
			_ = tx.SetPositioned(seq) // Likewise.
		}

		suspended := 0
		for _, p := range taken.progress {
			suspended += p.apply(ctx, b, tx)
		}

		suspendsKeys := suspendKeys(ctx, b, tx, taken.keys)
		if !tx.Dirty() {
			return nil
		}

		result, err := b.Commit(ctx, owner, tx.Commit())
		if err == nil && result.Err != nil {
			err = result.Err
		}

		if err != nil && ctx.Err() == nil {
			conflict := sqlstate.CodeOf(err) == sqlstate.SerializationFailure
			if (conflict || attempt < attempts) && b.CatchUp(ctx) == nil {
				continue
			}
		}

		if err != nil && len(taken.rowSecurity) > 0 {
			n.n = newNotes()
			n.n.rowSecurity = taken.rowSecurity
		}
		if err == nil && suspended > 0 {
			warnings = append(warnings, suspendedWarning())
		}
		if suspendsKeys {
			warnings = append(warnings, dumprules.MissingKeysWarning(err == nil))
		}
		return warnings
	}
}

// closeTables adds flags to the row security of those tables that exist in tx.
func closeTables(tx *engine.Tx, flags map[engine.OID]engine.RowSecurity) {
	db := tx.Database()
	for _, oid := range slices.Sorted(maps.Keys(flags)) {
		if _, ok := db.TableByOID(oid); ok {
			_ = tx.SetRowSecurity(oid, db.RowSecurity(oid)|flags[oid]) // Cannot fail: the table exists.
		}
	}
}

// markTables adds the markers of the pending tables to tx.
func markTables(tx *engine.Tx, pending map[engine.OID]string) {
	db := tx.Database()
	for _, oid := range slices.Sorted(maps.Keys(pending)) {
		marker := engine.RowsMissing(oid, pending[oid])
		t, ok := db.TableByOID(oid)
		if ok && keyext.TableOf(db, t) == "" && !db.HasMarker(marker) {
			_ = tx.SetComment(marker) // Cannot fail: the table exists.
		}
	}
}

// suspendKeys makes tx suspend the keys of the sequences in keysAhead (see notes.keys). It spares a sequence whose keys
// are in use, if no row of the dump would have created or advanced one of them. It returns false if there is nothing to
// suspend.
//
// A sequence may already be suspended by a running COPY, so the transaction also touches the keys (see
// keyload.Batches).
func suspendKeys(ctx context.Context, b Backend, tx *engine.Tx, keysAhead map[engine.OID]bool) (suspends bool) {
	db := tx.Database()

	// A node that is not current may see a suspension that has ended.
	current := len(keysAhead) > 0 && b.CatchUpKeys(ctx) == nil

	for _, oid := range slices.Sorted(maps.Keys(keysAhead)) {
		seq, ok := db.SequenceByOID(oid)
		if !ok {
			continue
		}

		set, err := b.Counters(ctx, engine.SequenceID{Database: db.OID, Sequence: oid})
		switch {
		case !db.HasKeysExtension(): // The marker keeps the keys from restarting after CREATE EXTENSION.
			if db.MarkedCause(seq) == "" {
				_ = tx.SetMarkedCause(oid, engine.KeysUnknown) // Cannot fail: the sequence exists.
			}
		case err == nil && set.InUse() && !keysAhead[oid]:
			continue
		case err != nil || !current || !set.Suspended():
			_ = tx.SuspendKeys(seq) // It fails only if the sequence cannot have keys.
		}

		suspends = true
	}

	if suspends && db.HasKeysExtension() {
		return tx.TouchKeys() == nil
	}
	return suspends
}
