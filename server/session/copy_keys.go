package session

import (
	"maps"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sql/keyext"
	"seqd/engine/sql/restore"
)

// A dump can have more keys than one transaction can hold. Loading only moves keys forward, so a dump's COPY into a
// table of seqd_keys commits its rows in batches, unless it is part of a larger transaction.
//
// Invariant: from the first batch until the COPY commits, every sequence that has received rows or has no keys is
// suspended. A failed load therefore leaves these sequences suspended even if the node crashes.
//
// Invariant: a COPY resumes nothing if another load has failed since it began, because that load relies on the same
// suspension. A failed load and a COPY that resumes both call Tx.TouchKeys, so neither can overlook the other.

// keyBatchBytes is the size at which a batch is committed. A batch fits in one Raft log entry, so other calls wait for
// at most one batch.
const keyBatchBytes = 128 << 10

// keyBatches holds the state of a COPY that loads keys in batches. A nil keyBatches does nothing.
type keyBatches struct {
	s         *Session
	version   uint64              // Database.KeysVersion at the start of the load.
	suspended map[engine.OID]bool // The sequences that the load has suspended; nil before the first batch.
	committed bool                // At least one batch has been committed.
}

// beginKeyLoad prepares a COPY into t, before the COPY changes the transaction. It returns nil unless the COPY may
// commit in batches.
func (s *Session) beginKeyLoad(t *engine.Table) (*keyBatches, error) {
	if !s.restoringDump() || keyext.TableOf(s.db(), t) == "" {
		return nil, nil
	}
	if s.authority().Superuser(s.currentRole().OID) {
		s.changes().UseKeyReserve()
	}
	if s.tx.state != txStarted || s.changes().Dirty() {
		return nil, nil
	}
	// Loads take turns. Otherwise one load could resume a sequence whose suspension another one relies on.
	db, err := s.lockKeyLoads()
	if err != nil {
		return nil, err
	}
	return &keyBatches{s: s, version: db.KeysVersion()}, nil
}

// rowAdded commits the current batch if it is full.
func (b *keyBatches) rowAdded() error {
	if b == nil || b.s.tx.overlay.RowUsage().Written < keyBatchBytes {
		return nil
	}
	return b.commit()
}

// finish commits the last batch, and makes the transaction resume the sequences that the load has suspended. The rows
// of a load that has not filled a batch stay in the transaction.
func (b *keyBatches) finish() error {
	if b == nil || !b.committed {
		return nil
	}
	if err := b.commit(); err != nil || len(b.suspended) == 0 {
		return err
	}
	db := b.s.changes().Database() // TouchKeys must see the same catalog.
	if db == nil || db.KeysVersion() != b.version {
		b.s.notice(restore.ConcurrentLoadWarning())
		return nil
	}
	if err := b.s.changes().TouchKeys(); err != nil {
		return err
	}
	for _, oid := range slices.Sorted(maps.Keys(b.suspended)) {
		if seq, ok := db.SequenceByOID(oid); ok {
			if err := b.s.changes().ResumeKeys(seq, 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// commit commits the rows that the transaction has collected, and suspends their sequences in the same log entry.
func (b *keyBatches) commit() error {
	s, db := b.s, b.s.db()
	if db == nil {
		return s.errNoDatabase()
	}
	first := b.suspended == nil
	if first {
		b.suspended = map[engine.OID]bool{}
	}
	for _, change := range s.changes().KeyChanges() {
		if seq, ok := db.SequenceByOID(change.Sequence); ok {
			if err := b.suspend(seq, true); err != nil {
				return err
			}
		}
	}
	if first {
		for seq := range db.Sequences {
			if engine.CheckKeyed(seq) != nil || s.checkRelationPrivilege(seq.OID, acl.Update) != nil {
				continue
			}
			if err := b.suspend(seq, false); err != nil {
				return err
			}
		}
	}
	c := s.changes().TakeKeys()
	if c == nil {
		return nil
	}
	s.yieldCPU()
	s.interrupt.beforeWait()
	return s.committing(func() error {
		const noSession = 0 // A commit in the session's name would release the transaction's locks.
		result, err := s.backend.Commit(s.interrupt, noSession, c)
		if err == nil && result.Err != nil {
			return result.Err
		}
		b.committed = b.committed || err == nil
		return err
	})
}

// suspend suspends a sequence that has rows in the batch. If it has none, its rows may come later. It is then suspended
// only if it has no keys, so that the load does not interrupt the clients of unrelated sequences.
func (b *keyBatches) suspend(seq *engine.Sequence, hasRows bool) error {
	s := b.s
	if hasRows {
		if err := (evaluator{s}).LockKeys(seq.OID, keyext.LoadLock); err != nil {
			return err
		}
	}
	set, err := s.backend.Counters(s.interrupt, engine.SequenceID{Database: s.database, Sequence: seq.OID})
	if err != nil || set.Suspended() || !hasRows && (set.Len() > 0 || b.suspended[seq.OID]) {
		return err
	}
	b.suspended[seq.OID] = true
	return s.changes().SuspendKeys(seq)
}

// explain adds to the error of a failed COPY that some of its rows have been committed.
func (b *keyBatches) explain(err error) error {
	if b == nil || !b.committed || err == nil {
		return err
	}
	e := *b.s.clientError(err)
	e.Detail = strings.TrimSpace(e.Detail + " Earlier rows of this COPY have been committed. Keys are now suspended, so nextval calls with a key fail.")
	e.Hint = strings.TrimSpace(e.Hint + " Fix the cause and load sequence_keys and sequence_requests again. " +
		"Then run: SELECT seqd.resume_keys(sequence) FROM seqd.stat_keys() WHERE suspended;")
	return &e
}
