package keyload

import (
	"maps"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/counters"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/dumprules"
	"seqd/server/sql/keyext"
)

// A dump can have more keys than one transaction can hold. Loading only moves keys forward, so a dump's COPY into a
// table of seqd_keys commits its rows in batches, unless it is part of a larger transaction.
//
// Invariant: from the first batch until the COPY commits, every sequence that has received rows or has no keys is
// suspended. A failed load therefore leaves these sequences suspended even if the node crashes.
//
// Invariant: a COPY resumes nothing if another load has failed since its first batch, because that load relies on the
// same suspension. A failed load and a COPY that resumes both call Tx.TouchKeys, so neither can overlook the other.

// batchBytes is the size at which a batch is committed. A batch fits in one Raft log entry, so other calls wait for
// at most one batch.
const batchBytes = 128 << 10

// BatchSession is a Session that can commit keys before its transaction ends.
type BatchSession interface {
	Session
	// Authority returns the privileges of all roles.
	Authority() engine.Access
	// CheckRelationPrivilege requires any of the privileges p.
	CheckRelationPrivilege(relation engine.OID, p acl.Privileges) error
	// StoredKeys returns the keys of a sequence as this node has applied them.
	StoredKeys(seq engine.OID) (*counters.Set, error)
	// CommitBatch commits changes without ending the transaction or releasing its locks.
	CommitBatch(c *engine.Commit) error
	// ClientError converts an error for the client.
	ClientError(err error) *sqlstate.Error
}

// Batches holds the state of a COPY that loads keys in batches. A nil Batches does nothing.
type Batches struct {
	s         BatchSession
	version   uint64              // Database.KeysVersion before the first batch.
	suspended map[engine.OID]bool // The sequences that the load has suspended; nil before the first batch.
	committed bool                // At least one batch has been committed.
}

// BeginBatches prepares a COPY into t, before the COPY changes the transaction. It returns nil unless the COPY may
// commit in batches.
func BeginBatches(s BatchSession, t *engine.Table) *Batches {
	if !s.RestoringDump() || keyext.TableOf(s.Database(), t) == "" {
		return nil
	}
	if s.Authority().Superuser(s.CurrentRole().OID) {
		s.Changes().UseKeyReserve()
	}
	if s.InBlock() || s.Changes().Dirty() {
		return nil
	}

	return &Batches{s: s}
}

// RowAdded commits the current batch if it is full.
func (b *Batches) RowAdded() error {
	if b == nil || b.s.Changes().RowUsage().Written < batchBytes {
		return nil
	}
	return b.commit()
}

// RowLost records a row that follows an error, so that the failed load suspends the keys that the row is ahead of.
func (b *Batches) RowLost(oid engine.OID, key string, value int64) {
	if seq, err := b.s.Keys().Sequence(oid); err == nil {
		_ = b.s.Keys().KeyLoaded(keyext.Keys, seq, key, value) // The statement already has an error.
	}
}

// Finish commits the last batch, and makes the transaction resume the sequences that the load has suspended. The rows
// of a load that has not filled a batch stay in the transaction.
func (b *Batches) Finish() error {
	if b == nil || !b.committed {
		return nil
	}
	if err := b.commit(); err != nil || len(b.suspended) == 0 {
		return err
	}

	db := b.s.Changes().Database() // TouchKeys must see the same catalog.
	if db == nil || db.KeysVersion() != b.version {
		b.s.Notice(dumprules.ConcurrentLoadWarning())
		return nil
	}
	if err := b.s.Changes().TouchKeys(); err != nil {
		return err
	}

	for _, oid := range slices.Sorted(maps.Keys(b.suspended)) {
		if seq, ok := db.SequenceByOID(oid); ok {
			if err := b.s.Changes().ResumeKeys(seq, 0); err != nil {
				return err
			}
		}
	}

	return nil
}

// commit commits the rows that the transaction has collected, and suspends their sequences in the same log entry.
func (b *Batches) commit() error {
	s := b.s

	// Loads in batches take turns. Otherwise one could resume a sequence whose suspension another one relies on.
	db, err := lockTable(s, keyext.Requests)
	if err != nil {
		return err
	}

	first := b.suspended == nil
	if first {
		b.suspended, b.version = map[engine.OID]bool{}, db.KeysVersion()
	}

	for _, change := range s.Changes().KeyChanges() {
		if seq, ok := db.SequenceByOID(change.Sequence); ok {
			if err := b.suspend(seq, true); err != nil {
				return err
			}
		}
	}

	if first {
		for seq := range db.Sequences {
			if engine.CheckKeyed(seq) != nil || s.CheckRelationPrivilege(seq.OID, acl.Update) != nil {
				continue
			}
			if err := b.suspend(seq, false); err != nil {
				return err
			}
		}
	}

	c := s.Changes().TakeKeys()
	if c == nil {
		return nil
	}

	err = s.CommitBatch(c)
	b.committed = b.committed || err == nil
	return err
}

// suspend suspends a sequence that has rows in the batch. If it has none, its rows may come later. It is then suspended
// only if it has no keys, so that the load does not interrupt the clients of unrelated sequences.
func (b *Batches) suspend(seq *engine.Sequence, hasRows bool) error {
	s := b.s
	set, err := s.StoredKeys(seq.OID)
	if err != nil || set.Suspended() || (!hasRows && (set.Len() > 0 || b.suspended[seq.OID])) {
		return err
	}

	b.suspended[seq.OID] = true
	return s.Changes().SuspendKeys(seq)
}

// Explain adds to the error of a failed COPY that some of its rows have been committed.
func (b *Batches) Explain(err error) error {
	if b == nil || !b.committed || err == nil {
		return err
	}

	e := *b.s.ClientError(err)
	e.Detail = strings.TrimSpace(e.Detail +
		" Earlier rows of this COPY have been committed. Keys are now suspended, so nextval calls with a key fail.")
	e.Hint = strings.TrimSpace(e.Hint + " " + dumprules.ReloadKeysHint)
	return &e
}
