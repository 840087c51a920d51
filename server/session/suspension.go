package session

import (
	"slices"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// This file enforces the suspensions that are stored as markers (see engine.Cause).
//
// Invariant: the commit that suspends all calls of a sequence starts a new epoch, which invalidates every cached value.
// A session looks for the marker whenever it receives values of another epoch, so other calls pay nothing.

// suspensionsEnforced reports whether every node enforces engine.SuspensionMarker. Until then, the caller must also
// stop the sequence by means that older releases understand.
func (s *state) suspensionsEnforced() (bool, error) {
	err := s.backend.RequireFormat(s.interrupt, engine.SuspensionFormat)
	if err == nil || sqlstate.CodeOf(err) == sqlstate.FeatureNotSupported {
		return err == nil, nil
	}
	return false, s.clientError(err)
}

// setSuspension makes the transaction suspend a sequence and warns the client, or resumes it if the cause is empty.
func (s *state) setSuspension(seq *engine.Sequence, cause engine.Cause) error {
	if db := s.changes().Database(); cause != "" && cause != db.Suspension(seq) {
		w := cause.Err(seq, s.displayName(seq))
		s.notice(sqlstate.Warningf(w.Code, "%s", w.Message).WithDetail("%s", w.Detail).WithHint("%s", w.Hint))
	}
	return s.changes().SetSuspension(seq.OID, cause)
}

// checkKeysUsable returns an error if a marker suspends the keys of a sequence. The committed marker counts even if
// the transaction has removed it, because the keys that the transaction has loaded are not committed either.
func (s *state) checkKeysUsable(seq *engine.Sequence) error {
	committed, _ := s.backend.Catalog().DatabaseByOID(s.database)
	for _, db := range [...]*engine.Database{committed, s.db()} {
		if db == nil {
			continue
		}
		if cause := db.Suspension(seq); cause != "" {
			return cause.Err(seq, s.displayName(seq))
		}
	}
	return nil
}

// checkSecret returns an error if a sequence of db is suspended because its secret is missing. db may be nil.
func (s *state) checkSecret(db *engine.Database, oid engine.OID) error {
	if db == nil {
		return nil
	}
	if seq, ok := db.SequenceByOID(oid); ok {
		if cause := db.Suspension(seq); cause.OfSecret() {
			return cause.Err(seq, s.displayName(seq))
		}
	}
	return nil
}

// checkCommittedSecret is like checkSecret for a shared sequence. After a failure, fetchShared repeats the check before
// it asks for values, so that clients that retry do not use up the range.
func (s *state) checkCommittedSecret(m *sequenceEntry) error {
	db, _ := s.backend.Catalog().DatabaseByOID(s.database)
	err := s.checkSecret(db, m.oid)
	if err != nil {
		m.mappedEpoch = noEpoch
	}
	return err
}

// isForeignPosition reports whether a dump sets a position of a shuffled sequence that is defined differently from seq.
// An error would not do, because psql would continue and leave the sequence in service.
func (s *state) isForeignPosition(seq *engine.Sequence, to sequence.State) bool {
	if !s.loadsPgDump() || s.db() == nil || engine.IsTemporary(seq.OID) || to == (sequence.State{LastValue: seq.Params.Start}) {
		return false
	}
	return s.db().HasMarker(engine.LabelSkippedMarker(seq.OID)) ||
		seq.Values() == engine.ShuffledValues && engine.CheckSetVal(seq, to.LastValue) != nil
}

// suspendWithoutSecret suspends a locked shuffled sequence that a dump moves between two positions, unless its secret
// was supplied or the source has returned no values. It returns the position to store.
func (s *state) suspendWithoutSecret(seq *engine.Sequence, from, to sequence.State) (sequence.State, error) {
	db, unused := s.changes().Database(), sequence.State{LastValue: seq.Params.Start}
	cause := db.Suspension(seq)
	if cause == "" && (to == unused || engine.IsTemporary(seq.OID) || db.HasMarker(engine.SecretSuppliedMarker(seq.OID))) {
		return to, nil
	}
	if cause == "" {
		used, err := s.wasUsed(seq, from)
		if err != nil {
			return to, err
		}
		if cause = engine.SecretNotLoaded; used {
			cause = engine.SecretInUse
		}
	}
	return s.suspendAt(seq, to, cause)
}

// suspendAt suspends all calls of a locked sequence that is about to get a position. It returns the position to store.
func (s *state) suspendAt(seq *engine.Sequence, to sequence.State, cause engine.Cause) (sequence.State, error) {
	enforced, err := s.suspensionsEnforced()
	if err != nil {
		return to, err
	}
	if !enforced {
		to = sequence.State{LastValue: seq.Params.Max, IsCalled: true}
		s.notice(sqlstate.Warningf(sqlstate.Warning, "sequence \"%s\" is set to its maximum, because some nodes run a release that cannot suspend it", seq.Name).
			WithHint("After you have supplied the secret, load the sequence's position from the dump again."))
	}
	return to, s.setSuspension(seq, cause)
}

// wasUsed reports whether a sequence at the given position has returned a value. The nodes fill their caches of an
// offline sequence before it is used, so only the statistics can tell in that case.
func (s *state) wasUsed(seq *engine.Sequence, at sequence.State) (bool, error) {
	if !at.IsCalled || seq.Offline() == 0 {
		return at.IsCalled, nil
	}
	uses, err := s.session.evaluator().SequenceUses()
	return slices.ContainsFunc(uses, func(u engine.SequenceUse) bool { return u.ID.Sequence == seq.OID && u.Values > 0 }), err
}
