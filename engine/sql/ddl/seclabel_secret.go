package ddl

import (
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// A position from a dump suspends a shuffled sequence unless a statement has supplied its secret (see
// engine.SecretSuppliedMarker). This file records where the secret came from, and ends that suspension.

// noteDumpedRange is called when CREATE SEQUENCE finds that its name is taken. psql continues after that error, with the
// label and the position.
func (s *executor) noteDumpedRange(existing engine.Relation, dumped sequence.Params) {
	if seq, ok := existing.(*engine.Sequence); ok && s.DumpedRanges() != nil {
		s.DumpedRanges()[seq.OID] = sameRange(seq.Params, dumped)
	}
}

// labelExisting applies the label of a shuffled sequence in a dump to a locked sequence that the dump has not created.
// A secret reproduces the source's order only in the source's range. If that range is unknown, as for an identity
// column, the sequence takes no new secret. If the label does not fit, a marker makes the position suspend the sequence.
func (s *executor) labelExisting(seq *engine.Sequence, pos engine.Position, l sequenceLabel) error {
	same, known := s.DumpedRanges()[seq.OID]
	if known && !same || s.checkShuffled(seq, seq, engine.Definition{Params: seq.Params, State: pos.State}) != nil {
		s.Notice(sqlstate.Warningf(sqlstate.ObjectNotInPrerequisiteState, "skipping the label of sequence \"%s\", which has another range or cannot be shuffled", seq.Name).
			WithHint("Drop the sequence and load the dump again."))
		return s.Changes().Put(engine.LabelSkippedMarker(seq.OID))
	}
	if err := s.Changes().Drop(engine.LabelSkippedMarker(seq.OID).Key()); err != nil {
		return err
	}
	l.hiddenSecret = l.hiddenSecret || !known && l.specified["secret"] && l.options.Secret != optionsOf(seq).Secret
	return s.applyLabel(seq, pos, l)
}

// admitSecret is called before a label is resolved. If a dump has a secret that the sequence cannot take, the label
// loses that option, and the sequence's own secret no longer counts as supplied. An error would not do, because psql
// would continue with the position.
func (s *executor) admitSecret(seq *engine.Sequence, l *sequenceLabel) error {
	shuffled := seq.Values() == engine.ShuffledValues
	replaceable := s.Database().Suspension(seq) == engine.SecretNotLoaded
	switch {
	case l.hiddenSecret && !s.RestoringDump():
		return sqlstate.New(sqlstate.InvalidParameterValue, "label option \"secret\" is hidden").
			WithDetail("The label contains a placeholder instead of the secret, because it was read by a role that does not have permission to see the secret.").
			WithHint("Read the label as the sequence's owner, a superuser or a member of pg_read_all_data.")
	case l.hiddenSecret:
	case shuffled && l.reset["secret"]:
		return errShuffleFixed(seq, seq)
	case shuffled && !replaceable && s.RestoringDump() && l.specified["secret"] && l.options.Secret != seq.Options.Secret:
		s.Notice(sqlstate.Warningf(sqlstate.ObjectNotInPrerequisiteState, "shuffled sequence \"%s\" keeps its secret, which differs from the one in the dump", seq.Name).
			WithHint("Drop the sequence and load the dump again."))
	default:
		return nil
	}
	delete(l.specified, "secret")
	return s.Changes().Drop(engine.SecretSuppliedMarker(seq.OID).Key())
}

// noteSecret is called after a label has been applied. Repeating the current secret proves nothing, because a client
// may just have read it. It counts only in a dump, or as the answer to a suspension.
func (s *executor) noteSecret(old, next *engine.Sequence, at sequence.State, l sequenceLabel) error {
	cause := s.Database().Suspension(old)
	suspended, same := cause.OfSecret(), sameValues(old, next)
	if !l.specified["secret"] || cause == engine.DefinitionDiffers || engine.IsTemporary(old.OID) || same && !suspended && !s.RestoringDump() {
		return nil
	}
	if same && suspended && !s.RestoringDump() {
		s.Notice(sqlstate.Warningf(sqlstate.Warning, "sequence \"%s\" is resumed with the secret that it already had", old.Name).
			WithHint("If the source of the dump has another secret, give the sequence a new range above its MAXVALUE."))
	}
	if cause == engine.SecretNotLoaded {
		if err := s.Changes().Put(engine.SecretUntriedMarker(old.OID, at)); err != nil {
			return err
		}
	}
	if err := s.Changes().Put(engine.SecretSuppliedMarker(old.OID)); err != nil {
		return err
	}
	return s.Changes().SetSuspension(old.OID, "")
}

// resumeInNewRange ends the suspension of a sequence that moves to a range in which no secret has been used.
func (s *executor) resumeInNewRange(old, next *engine.Sequence) error {
	if !s.Database().Suspension(old).OfSecret() || next.Params.Min <= old.Params.Max {
		return nil
	}
	return s.Changes().SetSuspension(old.OID, "")
}
