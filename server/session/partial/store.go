package partial

import (
	"context"
	"maps"
	"slices"
	"time"

	"seqd/engine"
	"seqd/engine/counters"
	"seqd/engine/sql/keyext"
	"seqd/engine/sql/restore"
	"seqd/protocol/sqlstate"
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

// Store commits the marks in the name of the session owner, and empties n. It must be called after both commit and
// rollback, because rejected rows are missing in either case. It returns a warning for the client, or nil.
func (n *Notes) Store(b Backend, database engine.OID, owner uint64) (warning *sqlstate.Error) {
	taken := n.n
	if n.n = nil; taken == nil || len(taken.pending) == 0 {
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
		suspends := suspendKeys(ctx, b, tx, markTables(tx, taken.pending))
		if !tx.Dirty() {
			return nil
		}
		result, err := b.Commit(ctx, owner, tx.Commit())
		if err == nil && result.Err != nil {
			err = result.Err
		}
		retry := err != nil && ctx.Err() == nil && (attempt < attempts || sqlstate.CodeOf(err) == sqlstate.SerializationFailure)
		if !retry || b.CatchUp(ctx) != nil {
			if suspends {
				return restore.MissingKeysWarning(err == nil)
			}
			return nil
		}
	}
}

// markTables adds the markers of the pending tables to tx, and returns the pending sequences.
func markTables(tx *engine.Tx, pending map[engine.OID]string) (sequences []*engine.Sequence) {
	db := tx.Database()
	for _, oid := range slices.Sorted(maps.Keys(pending)) {
		marker := engine.RowsMissing(oid, pending[oid])
		if seq, ok := db.SequenceByOID(oid); ok {
			sequences = append(sequences, seq)
		} else if t, ok := db.TableByOID(oid); ok && keyext.TableOf(db, t) == "" && !db.HasMarker(marker) {
			_ = tx.Put(marker) // Cannot fail: the table exists.
		}
	}
	return sequences
}

// suspendKeys makes tx suspend the keys of the given sequences. It returns false if there is nothing to suspend.
//
// A sequence may already be suspended by a running COPY, so the transaction always touches the keys (see keyload.Batches).
func suspendKeys(ctx context.Context, b Backend, tx *engine.Tx, sequences []*engine.Sequence) bool {
	db := tx.Database()
	if !db.HasKeysExtension() { // The markers keep the keys from restarting after CREATE EXTENSION.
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
	current := b.CatchUpKeys(ctx) == nil // Otherwise this node may see a suspension that has already ended.
	for _, seq := range sequences {
		set, err := b.Counters(ctx, engine.SequenceID{Database: db.OID, Sequence: seq.OID})
		if err != nil || !current || !set.Suspended() {
			_ = tx.SuspendKeys(seq) // It fails only if the sequence cannot have keys.
		}
	}
	return true
}
