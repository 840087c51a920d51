package ddl

import (
	"crypto/rand"

	"seqd/engine"
	"seqd/engine/sequence/timeorder"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/keyext"
	"seqd/server/sql/parser"
)

// labelProvider is the security label provider for options. The sequence options that PostgreSQL does not
// have appear as a label, because pg_dump writes labels by default. WITH, SET and RESET change the same options.
const labelProvider = "seqd"

// securityLabel executes SECURITY LABEL. It performs its checks in the same order as PostgreSQL's ExecSecLabelStmt.
func (s *executor) securityLabel(l *parser.SecLabelStmt) (string, error) {
	const tag = "SECURITY LABEL"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}
	if l.Provider == keyext.Name {
		return tag, s.labelDumpedKeys(l)
	}
	if l.Provider != "" && l.Provider != labelProvider {
		return "", sqlstate.Errorf(sqlstate.InvalidParameterValue, "security label provider \"%s\" is not loaded", l.Provider)
	}

	seq, err := s.existing(l.Name, false)
	if err != nil {
		return "", err
	}

	label, err := parseLabel(l.Label)
	if err != nil {
		return "", err
	}

	seq, pos, again, err := s.lockFoundSequence(l.Name, seq, engine.ShareUpdateExclusive)
	if again {
		return s.securityLabel(l)
	}
	if err != nil {
		return "", err
	}
	if label.options.Values == engine.ShuffledValues && s.DumpedRanges() != nil && !s.CreatedByDump(seq.OID) {
		return tag, s.labelExisting(seq, pos, label)
	}

	return tag, s.applyLabel(seq, pos, label)
}

// setParameters executes WITH (…), SET (…) and RESET (…) on a locked sequence. Options that the list does not name
// keep their values.
func (s *executor) setParameters(seq *engine.Sequence, pos engine.Position, list []parser.SeqParameter) error {
	old := optionsOf(seq)
	label := sequenceLabel{order: seq.Order, audited: s.Database().Audited(seq.OID),
		options: engine.LabelOptions{ValueOptions: engine.ValueOptions{Values: old.Values}, Retain: old.Retain, Offline: old.Offline}}
	if err := label.parseParameters(list); err != nil {
		return err
	}

	return s.applyLabel(seq, pos, label)
}

// applyLabel validates a complete set of options, and gives it to a locked sequence.
func (s *executor) applyLabel(seq *engine.Sequence, pos engine.Position, label sequenceLabel) (err error) {
	if label.options.Values != engine.PlainValues {
		if seq, pos, err = s.dropOffset(seq, pos); err != nil {
			return err
		}
	}

	if err := s.admitSecret(seq, pos.State, &label); err != nil {
		return err
	}

	options, err := label.resolve(seq)
	if err != nil {
		return err
	}
	if err := s.checkOffline(seq, label.order, options); err != nil {
		return err
	}

	next := *seq
	next.Order, next.Options = label.order, nil
	if options != (engine.LabelOptions{}) {
		next.Options = &options
	}

	// A missing secret starts an epoch even if it is the current one. Nodes fill their caches during the suspension, and
	// engine.Database.SecretReplaceable would not notice the use of those values.
	supplied := label.specified["secret"] && s.Database().Suspension(seq) == engine.SecretNotLoaded
	if seq.Order != next.Order || options != optionsOf(seq) || supplied {
		if err := s.setOptions(seq, &next, pos); err != nil {
			return err
		}
	}

	if err := s.noteSecret(seq, &next, pos.State, label); err != nil {
		return err
	}

	s.warnDroppedOptions(seq, &next, label)
	return s.setAudited(seq.OID, label.audited)
}

// setOptions replaces the definition of a locked sequence with one that has other label options.
func (s *executor) setOptions(old, next *engine.Sequence, pos engine.Position) (err error) {
	if next.Options != nil {
		if err := s.Evaluator().RequireFormat(engine.KindsFormat); err != nil {
			return err
		}
	}

	read := pos.State
	if next.Values() == engine.ShuffledValues && old.Values() != engine.ShuffledValues {
		if pos.State, err = s.excludeNodeCaches(old, next, pos.State); err != nil {
			return err
		}
	}

	d := engine.Definition{Params: next.Params, State: pos.State}
	if err := s.checkLabeled(old, next, d); err != nil {
		return err
	}

	s.DiscardCachedValues(old.OID)
	if err := s.Changes().SetOptions(next, pos); err != nil {
		return err
	}
	if p, own := s.Changes().Private(old.OID); own && pos.State != read {
		p.Forward(pos.State)
	}

	return s.warnAboutLabel(old, next, pos.State.LastValue)
}

// optionsOf returns the label options of a sequence, which are zero if it has none.
func optionsOf(seq *engine.Sequence) engine.LabelOptions {
	if seq.Options == nil {
		return engine.LabelOptions{}
	}
	return *seq.Options
}

// resolve returns the options that seq has after the label is applied. An option that the label omits returns to
// its default, except for the options that determine the meaning of existing values. A shuffled sequence keeps
// "values" and "secret", and a sequence that remains time-ordered keeps "epoch" and "shift".
func (l sequenceLabel) resolve(seq *engine.Sequence) (engine.LabelOptions, error) {
	old, o := optionsOf(seq), l.options
	if old.Values == engine.ShuffledValues && !l.names("values") {
		o.Values = old.Values
	}

	for _, d := range []struct {
		name string
		kind engine.ValueKind
	}{{"epoch", engine.TimeValues}, {"shift", engine.TimeValues}, {"secret", engine.ShuffledValues}} {
		if l.specified[d.name] && o.Values != d.kind {
			return o, sqlstate.Errorf(sqlstate.InvalidParameterValue, "label option \"%s\" requires values=%s", d.name, d.kind).
				WithHint("Also specify values=%s, or omit the option \"%s\".", d.kind, d.name)
		}
	}

	if (l.specified["retain"] || o.Retain != 0) && o.Values != engine.PlainValues {
		return o, sqlstate.Errorf(sqlstate.InvalidParameterValue, "label option \"retain\" cannot be used with values=%s", o.Values).
			WithHint("Omit or RESET the option \"retain\". It applies to nextval calls that pass a request ID, and those calls require values=plain.")
	}

	defaults := defaultOptions(o.Values, seq)
	source := func(name string) *engine.LabelOptions {
		switch {
		case l.specified[name]:
			return &l.options
		case l.reset[name] || o.Values != old.Values:
			return &defaults
		}
		return &old
	}

	o.TimeEpoch, o.Shift, o.Secret = source("epoch").TimeEpoch, source("shift").Shift, source("secret").Secret
	return o, nil
}

// defaultOptions returns the options of a sequence whose label specifies only the kind of values.
func defaultOptions(kind engine.ValueKind, seq *engine.Sequence) engine.LabelOptions {
	o := engine.LabelOptions{ValueOptions: engine.ValueOptions{Values: kind}}
	switch kind {
	case engine.TimeValues:
		o.TimeEpoch, o.Shift = timeorder.DefaultEpoch, timeorder.DefaultShift(seq.Params.Max)
	case engine.ShuffledValues:
		rand.Read(o.Secret[:])
	}

	return o
}

// setAudited enables or disables the allocation audit of a sequence. Disabling it drops the audit records.
func (s *executor) setAudited(seq engine.OID, audited bool) error {
	tx := s.Changes()
	db, label := tx.Database(), engine.AuditLabel(seq)
	switch {
	case db.Audited(seq) == audited:
		return nil
	case audited:
		return tx.Put(label)
	}

	for _, page := range db.AuditPages(seq) {
		if err := tx.Drop(page); err != nil {
			return err
		}
	}

	return tx.Drop(tx.Get(label.Key()))
}
