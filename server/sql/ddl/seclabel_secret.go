package ddl

import (
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// A position from a dump suspends a shuffled sequence unless its secret is in use, or a statement has supplied it (see
// engine.SecretSuppliedMarker). This file records both facts, and ends that suspension.

// SecretInUse reports whether seq is a shuffled sequence that has returned values and is not suspended. The argument is
// its position. The nodes fill their caches of an offline sequence before it is used, so only the statistics can tell
// in that case.
func SecretInUse(s Session, seq *engine.Sequence, at sequence.State) (bool, error) {
	switch db := s.Database(); {
	case seq.Values() != engine.ShuffledValues || db.MarkedCause(seq) != "":
		return false, nil
	case db.HasMarker(engine.SecretUsedMarker(seq.OID)):
		return true, nil
	case !at.IsCalled || seq.Offline() == 0:
		return at.IsCalled, nil
	}

	return hasReturnedValues(s, seq)
}

// noteDumpedRange is called when CREATE SEQUENCE finds that its name is taken. psql continues after that error, with
// the label and the position.
func (s *executor) noteDumpedRange(existing engine.Relation, dumped sequence.Params) {
	if seq, ok := existing.(*engine.Sequence); ok && s.DumpedRanges() != nil {
		s.DumpedRanges()[seq.OID] = sameRange(seq.Params, dumped)
	}
}

// labelExisting applies the label of a shuffled sequence in a dump to a locked sequence that the dump has not created.
// A secret reproduces the source's order only in the source's range. If that range is unknown, as for an identity
// column, the sequence takes no new secret. If the label does not fit a plain or unused sequence, a marker makes the
// position suspend it. An error would not do, because psql would continue with the position.
func (s *executor) labelExisting(seq *engine.Sequence, pos engine.Position, l sequenceLabel) error {
	same, known := s.DumpedRanges()[seq.OID]
	switch inUse, err := SecretInUse(s.Session, seq, pos.State); {
	case err != nil:
		return err
	case inUse && known && !same:
		return s.rejectLabel(seq, "range")
	case inUse:
	case (known && !same) || s.checkShuffled(seq, seq, engine.Definition{Params: seq.Params, State: pos.State}) != nil:
		s.Notice(sqlstate.Warningf(sqlstate.ObjectNotInPrerequisiteState,
			"skipping the label of sequence \"%s\", which has another range or cannot be shuffled", seq.Name).
			WithHint("Drop the sequence and load the dump again."))
		return s.Changes().SetComment(engine.LabelSkippedMarker(seq.OID))
	case !known && l.specified["secret"] && l.Secret != seq.ValueOptions().Secret:
		l.hiddenSecret = true
	}

	if err := s.Changes().DropMarker(engine.LabelSkippedMarker(seq.OID)); err != nil {
		return err
	}

	return s.applyLabel(seq, pos, l)
}

// rejectLabel returns the error for a dump that has another secret or range than a sequence in use.
func (s *executor) rejectLabel(seq *engine.Sequence, part string) error {
	s.LabelRejected(seq.OID)
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
		"shuffled sequence \"%s\" is in use, and the dump has another %s for it", seq.Name, part).
		WithDetail("The sequence keeps serving, and can return IDs that the source of the dump has used.").
		WithHint("Drop the sequence before you load the dump, or give it a new range above its MAXVALUE and the source's, with MINVALUE, MAXVALUE, START and RESTART.")
}

// admitSecret is called before a label is resolved for a sequence at the given position. If a dump has a secret that an
// unused sequence cannot take, the label loses that option, and the sequence's own secret no longer counts as supplied.
func (s *executor) admitSecret(seq *engine.Sequence, at sequence.State, l *sequenceLabel) error {
	shuffled := seq.Values() == engine.ShuffledValues
	cause := s.Database().MarkedCause(seq)
	switch {
	case l.hiddenSecret && !s.RestoringDump():
		return sqlstate.New(sqlstate.InvalidParameterValue, "label option \"secret\" is hidden").
			WithDetail("The label contains a placeholder instead of the secret, because it was read by a role that does not have permission to see the secret.").
			WithHint("Read the label as the sequence's owner, a superuser or a member of pg_read_all_data.")
	case l.hiddenSecret:
	case shuffled && l.reset["secret"] && cause.OfSecret():
		l.specified["secret"], l.Secret = true, seq.Options.Secret // The owner stops waiting for another secret.
		return nil
	case shuffled && l.reset["secret"]:
		return errShuffleFixed(seq, seq)
	case shuffled && cause != engine.SecretNotLoaded && s.RestoringDump() &&
		l.specified["secret"] && l.Secret != seq.Options.Secret:
		if inUse, err := SecretInUse(s.Session, seq, at); err != nil {
			return err
		} else if inUse {
			return s.rejectLabel(seq, "secret")
		}
		s.Notice(sqlstate.Warningf(sqlstate.ObjectNotInPrerequisiteState,
			"shuffled sequence \"%s\" keeps its secret, which differs from the one in the dump", seq.Name).
			WithHint("Drop the sequence and load the dump again."))
	default:
		return nil
	}

	delete(l.specified, "secret")
	return s.Changes().DropMarker(engine.SecretSuppliedMarker(seq.OID))
}

// noteSecret is called after a label has been applied. Repeating the current secret proves nothing, because a client
// may just have read it. It counts only in a dump, or as the answer to a suspension.
func (s *executor) noteSecret(old, next *engine.Sequence, at sequence.State, l sequenceLabel) error {
	cause := s.Database().MarkedCause(old)
	suspended := cause.OfSecret()
	same := old.ValueOptions() == next.ValueOptions()
	if !l.specified["secret"] || (cause == engine.DefinitionDiffers && !l.reset["secret"]) ||
		engine.IsTemporary(old.OID) || (same && !suspended && !s.RestoringDump()) {
		return nil
	}

	if same && suspended && !s.RestoringDump() {
		s.Notice(sqlstate.Warningf(sqlstate.Warning,
			"sequence \"%s\" is resumed with the secret that it already had", old.Name).
			WithHint("If the source of the dump has another secret or range, give the sequence a new range above its MAXVALUE. " +
				"If the dump has moved it backward, pass the IDs in use to seqd.advance_shuffled."))
	}

	if cause == engine.SecretNotLoaded {
		if err := s.Changes().SetComment(engine.SecretUntriedMarker(old.OID, at)); err != nil {
			return err
		}
	}

	if err := s.Changes().SetComment(engine.SecretSuppliedMarker(old.OID)); err != nil {
		return err
	}

	return s.Changes().SetMarkedCause(old.OID, "")
}

// noteRestart is called when a sequence is restarted from the given position. A new range ends any suspension for a
// secret, because no secret has been used in it. A plain sequence needs only a position, which the owner has chosen.
func (s *executor) noteRestart(old, next *engine.Sequence, from sequence.State) error {
	if s.Database().MarkedCause(old).OfSecret() &&
		(old.Values() != engine.ShuffledValues || next.Params.Min > old.Params.Max) {
		return s.Changes().SetMarkedCause(old.OID, "")
	}
	if inUse, err := SecretInUse(s.Session, old, from); !inUse || engine.IsTemporary(old.OID) {
		return err
	}

	return s.Changes().SetMarker(engine.SecretUsedMarker(old.OID))
}
