package function

import (
	"cmp"
	"iter"
	"slices"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/keyext"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

func init() {
	register(map[string]Func{"seqd.resume": resume, "seqd.resume_keys": resumeOnlyKeys, "seqd.end_hold": endHold})
	registerSets(map[string]SetFunc{"seqd.suspended_sequences": suspendedSequences})
}

// ownedSequence returns the sequence that a regclass names, if the current role owns it.
func ownedSequence(s Session, name Value) (*engine.Sequence, error) {
	seq, err := s.Sequence(engine.OID(name.OID()))
	if err == nil && !(engine.Access{Catalog: s.Catalog(), Database: s.Database()}).Owns(CurrentRole(s), seq.Owner) {
		return nil, namespace.Denied("must be owner of sequence %s", seq.Name)
	}
	return seq, err
}

// isSuperuser reports whether the current role is a superuser.
func isSuperuser(s Session) bool {
	return (engine.Access{Catalog: s.Catalog(), Database: s.Database()}).Superuser(CurrentRole(s))
}

// schemaAndName returns the schema of a sequence, and the sequence's qualified name for use in SQL.
func schemaAndName(db *engine.Database, seq *engine.Sequence) (schema, qualified string) {
	if in, ok := db.SchemaByOID(seq.Schema); ok {
		schema = in.Name
	}
	return schema, parser.QuoteIdent(schema) + "." + parser.QuoteIdent(seq.Name)
}

// resumption is a call of seqd.resume or seqd.resume_keys. Both return false if there was nothing to resume.
//
// Invariant: a skip is applied or is an error, whether or not the sequence is suspended.
type resumption struct {
	s        Session
	seq      *engine.Sequence
	missing  engine.Missing // What was missing when the call began.
	onlyKeys bool           // The call is seqd.resume_keys.
	stated   bool           // The call has a skip, which may be 0.
	skip     uint64         // Number of values that the ordinary counter skips.
	keySkip  uint64         // Number of values that each key skips.
	skipped  bool           // The call has skipped values.
}

// newResumption reads the arguments of a call. The last skip is for the keys.
func newResumption(s Session, a []Value) (*resumption, error) {
	seq, err := ownedSequence(s, a[0])
	if err != nil {
		return nil, err
	}

	r := &resumption{s: s, seq: seq, stated: len(a) > 1}
	for i, skip := range a[1:] {
		if skip.Int() < 0 {
			return nil, sqlstate.Errorf(sqlstate.InvalidParameterValue, "%s must not be negative: %d",
				[]string{"skip", "key_skip"}[i], skip.Int())
		}
		r.keySkip = uint64(skip.Int())
	}
	if r.keySkip > 0 && seq.KeyUse() == engine.GaplessKeys {
		return nil, sqlstate.Errorf(sqlstate.InvalidParameterValue,
			"cannot skip numbers of sequence \"%s\", because it has the option keys=gapless", seq.Name).
			WithHint("Run seqd advance --resume, or insert the last number of every key into sequence_keys and call seqd.resume without a skip.")
	}
	if err := checkHasSecret(s, seq); err != nil {
		return nil, err
	}

	if err := settleLoads(s, slices.Values([]*engine.Sequence{seq})); err != nil {
		return nil, err
	}

	r.missing, _, err = new(keyext.Reader).Missing(s, seq)
	return r, err
}

// settleLoads calls Session.SettleLoad for each session that has yet to set the position of one of the sequences.
func settleLoads(s Session, sequences iter.Seq[*engine.Sequence]) error {
	settled := map[engine.Loader]bool{{}: true}
	db := s.Database()
	for seq := range sequences {
		if u, _ := db.Unpositioned(seq.OID); !u.Suspended && !settled[u.Loader] {
			settled[u.Loader] = true
			if err := s.SettleLoad(seq.OID, u.Loader); err != nil {
				return err
			}
		}
	}

	if len(settled) == 1 {
		return nil
	}
	return s.CatchUp()
}

// checkHasSecret returns an error if a sequence lacks its secret. No skip helps then, because the values of another
// secret are scattered over the whole range.
func checkHasSecret(s Session, seq *engine.Sequence) error {
	if cause := s.Catalog().Missing(s.Database(), seq, nil).Secret; cause != "" {
		_, name := schemaAndName(s.Database(), seq)
		return cause.Err(seq, name)
	}
	return nil
}

// resume implements seqd.resume. With key_skip, the argument skip applies only to the ordinary counter. Without it,
// skip applies to the keys, and also to the ordinary counter unless only the keys are suspended and there is no hold.
func resume(s Session, _ *Call, a []Value) (Value, error) {
	r, err := newResumption(s, a)
	if err != nil {
		return Value{}, err
	}

	hasKeySkip := len(a) == 3
	if hasKeySkip || (r.stated && (!r.missing.Cause().OfKeys() || s.Catalog().OnHold())) {
		r.skip = uint64(a[1].Int())
	}
	if err := r.checkKeyed(); err != nil && hasKeySkip && r.keySkip > 0 {
		return Value{}, err
	}
	if err := r.checkEvidence(); err != nil {
		return Value{}, err
	}

	// Nodes can fill their caches during a hold, with values below the position that the operator has checked.
	held := r.missing.Position == engine.Held
	if r.skip > 0 || (held && r.seq.Order == engine.OrderNode) {
		if err := s.LockKeysAndSequence(r.seq.OID, false /* alters */); err != nil {
			return Value{}, err
		}
		if _, err := s.Sequences().Skip("seqd.resume", r.seq.OID, r.checkedSkip, true); err != nil {
			return Value{}, err
		}
		r.skipped = r.skip > 0
	}

	resumed, err := r.finish()
	if err != nil || r.missing.Position == "" {
		return pgtypes.NewBool(resumed), err
	}

	tx, err := s.CatalogChanges("seqd.resume")
	if err != nil {
		return Value{}, err
	}

	if err := tx.SetPositioned(r.seq.OID); err != nil || !held {
		return pgtypes.NewBool(true), err
	}

	return pgtypes.NewBool(true), tx.ResumeHeld(r.seq.OID)
}

// resumeOnlyKeys implements seqd.resume_keys. It leaves the sequence held, because scripts call it after a load.
func resumeOnlyKeys(s Session, _ *Call, a []Value) (Value, error) {
	r, err := newResumption(s, a)
	if err != nil {
		return Value{}, err
	}

	r.onlyKeys = true
	if err := r.checkKeyed(); err != nil && r.keySkip > 0 {
		return Value{}, err
	}
	if err := r.checkEvidence(); err != nil {
		return Value{}, err
	}
	if cause := r.missing.Position; cause != "" {
		_, name := schemaAndName(s.Database(), r.seq)
		state := "suspended"
		if cause == engine.Held {
			state = "held"
		}
		s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "sequence \"%s\" is still %s", r.seq.Name, state).
			WithHint("%s", cause.Hint(name)))
	}

	resumed, err := r.finish()
	return pgtypes.NewBool(resumed), err
}

// checkKeyed returns an error if the sequence cannot have keys, and no dump has announced any.
func (r *resumption) checkKeyed() *sqlstate.Error {
	if db := r.s.Database(); !db.HasKeysExtension() && db.MarkedCause(r.seq) == "" {
		return engine.ErrNoKeysExtension()
	}
	return engine.CheckKeyed(r.seq)
}

// finish calls resumeKeys, and removes the doubts unless the sequence stays held. It warns if the call has only skipped
// values, as when a script runs a second time.
func (r *resumption) finish() (bool, error) {
	if staysHeld := r.onlyKeys && r.missing.Position != ""; !staysHeld {
		if err := storeDoubts(r.s, "seqd.resume", r.seq, ""); err != nil {
			return false, err
		}
	}

	resumed, err := r.resumeKeys()
	if err == nil && r.skipped && r.missing.Cause() == "" && !resumed {
		r.s.Notice(sqlstate.Warningf(sqlstate.Warning, "sequence \"%s\" was not suspended, but skips %d values",
			r.seq.Name, max(r.skip, r.keySkip)).
			WithDetail("A skip applies even if there is nothing to resume, so repeating it leaves another gap.").
			WithHint("To skip values only once, resume only the sequences in seqd.suspended_sequences."))
	}

	return resumed, err
}

// resumeKeys resumes and skips the keys, if the sequence can have any.
func (r *resumption) resumeKeys() (bool, error) {
	db := r.s.Database()
	if kept := db.KeptKeys(r.seq.OID); kept.Suspended || (kept.Offset != 0 && r.keySkip > 0) {
		err := changeKeptKeys(r.s, "seqd.resume", r.seq, func(kept *engine.DumpedKeys) {
			kept.Suspended = false
			kept.Offset = sequence.AddSaturated(kept.Offset, r.keySkip)
		})
		if err != nil || db.MarkedCause(r.seq) == "" { // Otherwise a dump has suspended the sequence too.
			return kept.Suspended, err
		}
	}

	if (r.missing.Cause() == "" && r.keySkip == 0) || r.checkKeyed() != nil {
		return false, nil
	}

	resumed, skipped, err := r.s.ResumeKeys(r.seq, r.keySkip)
	r.skipped = r.skipped || skipped

	if err == nil && r.keySkip > 0 {
		notice := sqlstate.Noticef(sqlstate.SuccessfulCompletion, "new keys of sequence \"%s\" also skip %d values",
			r.seq.Name, r.keySkip).
			WithHint("When all keys that were lost exist again, call seqd.remove_key_offset.")
		if r.skip == 0 {
			notice = notice.WithDetail("Only keys skip values. To move nextval without a key, call seqd.advance.")
		}
		r.s.Notice(notice)
	}

	return resumed, err
}

// checkedSkip is an engine.SkipCount that rejects a skip to the limit of the sequence.
func (r *resumption) checkedSkip(seq *engine.Sequence, at sequence.State) (uint64, error) {
	if left := seq.Params.ValuesLeft(at); r.skip > 0 && r.skip >= left {
		return 0, sqlstate.Errorf(sqlstate.SequenceGeneratorLimitExceeded,
			"cannot skip %d values of sequence \"%s\", which has %d left before its limit", r.skip, seq.Name, left).
			WithHint("Pass a smaller skip, or extend the sequence's range. To skip only the values of keys, call seqd.resume_keys.")
	}
	return r.skip, nil
}

// endHold implements seqd.end_hold. It returns false if there is no hold.
func endHold(s Session, _ *Call, _ []Value) (Value, error) {
	if !isSuperuser(s) {
		return Value{}, namespace.Denied("must be superuser to end the hold")
	}

	tx, err := s.CatalogChanges("seqd.end_hold")
	if err != nil || !tx.Catalog().OnHold() {
		return pgtypes.NewBool(false), err
	}

	return pgtypes.NewBool(true), tx.EndHold()
}

// suspendedSequences implements seqd.suspended_sequences.
func suspendedSequences(s Session, c *Call, _ []Value) (Set, error) {
	defer s.IgnoreReads()()

	var reader keyext.Reader
	var sequences []*engine.Sequence
	var causes []engine.Cause
	candidates := s.Database().Sequences
	if c.SequenceName != "" {
		candidates = slices.Values(sequencesNamed(s.Database(), c.SequenceName))
	}
	if err := settleLoads(s, candidates); err != nil {
		return nil, err
	}

	db := s.Database()
	for seq := range candidates {
		missing, _, err := reader.Missing(s, seq)
		if err != nil {
			return nil, err
		}
		if cause := missing.Cause(); cause != "" {
			sequences = append(sequences, seq)
			causes = append(causes, cause)
		}
	}

	return func() (Value, bool, error) {
		if len(sequences) == 0 {
			return Value{}, false, nil
		}
		seq := sequences[0]
		cause := causes[0]
		text := pgtypes.NewText
		sequences = sequences[1:]
		causes = causes[1:]
		schema, name := schemaAndName(db, seq)
		return RecordOf(c.Out, []Value{s.Regclass(seq.OID), text(schema), text(seq.Name),
			text(cause.Missing()), text(string(cause)), text(cause.Reason()), text(cause.Hint(name))}), true, nil
	}, nil
}

// sequencesNamed returns the sequences of all schemas that have the given name, in OID order.
func sequencesNamed(db *engine.Database, name string) (list []*engine.Sequence) {
	for schema := range db.Schemas {
		if seq, ok := db.Sequence(schema.OID, name); ok {
			list = append(list, seq)
		}
	}

	slices.SortFunc(list, func(a, b *engine.Sequence) int { return cmp.Compare(a.OID, b.OID) })
	return list
}
