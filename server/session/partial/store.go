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
	Counters(ctx context.Context, id engine.SequenceID) (*counters.Set, error)
}

// Store commits the changes that n has recorded, and empties n. It marks the tables that lack rows, suspends the keys
// that may be incomplete, and removes engine.SecretSuppliedMarker where a dump's label was rejected. owner is the
// process ID of the calling session, so that the commit does not wait for that session's own locks.
//
// A session must call Store after each transaction, whether it has committed or rolled back, because rejected rows are
// missing in either case.
//
// If keys had to be suspended, Store returns a warning for the client, which says whether the commit succeeded.
// Otherwise it returns nil, even if the commit has failed.
func (n *Notes) Store(b Backend, database engine.OID, owner uint64) (warning *sqlstate.Error) {
	taken := n.n
	n.n = nil
	if taken == nil || len(taken.pending)+len(taken.keys)+len(taken.rejected) == 0 {
		return nil
	}

	// The statement's context would not do, because the session may be closing.
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()

	// Retry a conflict until the timeout, because any number of sessions can be marking the same objects.
	const attempts = 3 // The limit for other errors.
	for attempt := 1; ; attempt++ {
		tx := engine.Begin(b.Catalog(), database, nil)
		if tx.Database() == nil {
			return nil
		}

		markTables(tx, taken.pending)
		for _, seq := range taken.rejected {
			_ = tx.DropMarker(engine.SecretSuppliedMarker(seq)) // Cannot fail: nothing depends on a marker.
		}

		suspends := suspendKeys(ctx, b, tx, taken.keys)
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

		if suspends {
			return dumprules.MissingKeysWarning(err == nil)
		}
		return nil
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
		case err == nil && inUse(set) && !keysAhead[oid]:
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

// inUse reports whether a sequence has keys that are not suspended.
func inUse(set *counters.Set) bool { return set.Len() > 0 && !set.Suspended() }
