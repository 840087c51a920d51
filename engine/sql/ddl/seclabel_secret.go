package ddl

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// A position from a dump suspends a shuffled sequence unless a statement has supplied its secret (see
// engine.SecretSuppliedMarker). This file records where the secret came from, and ends that suspension.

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
	case replaceable && l.reset["secret"]:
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
func (s *executor) noteSecret(old, next *engine.Sequence, l sequenceLabel) error {
	suspended, same := s.Database().Suspension(old).OfSecret(), sameValues(old, next)
	if !l.specified["secret"] || engine.IsTemporary(old.OID) || same && !suspended && !s.RestoringDump() {
		return nil
	}
	if same && suspended && !s.RestoringDump() {
		s.Notice(sqlstate.Warningf(sqlstate.Warning, "sequence \"%s\" is resumed with the secret that it already had", old.Name).
			WithHint("If the source of the dump has another secret, give the sequence a new range above its MAXVALUE."))
	}
	if err := s.Changes().Put(engine.SecretSuppliedMarker(old.OID)); err != nil {
		return err
	}
	return s.Changes().SetSuspension(old.OID, "")
}

// resumeInNewRange ends the suspension of a shuffled sequence that moves to a range in which no secret has been used.
func (s *executor) resumeInNewRange(old, next *engine.Sequence) error {
	if !s.Database().Suspension(old).OfSecret() || sameRange(old.Params, next.Params) {
		return nil
	}
	return s.Changes().SetSuspension(old.OID, "")
}
