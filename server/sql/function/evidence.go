package function

import (
	"fmt"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/keyext"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
)

// A call of seqd.resume or seqd.resume_keys with a skip is the operator's statement that no value will repeat. A call
// without a skip needs evidence of that, and this file judges the evidence.

func init() {
	register(map[string]Func{"seqd.doubts": doubts, "seqd.set_doubts": setDoubts})
}

// checkEvidence returns an error if a call without a skip would resume a sequence that nothing has compared with the
// IDs in use. A sequence with keys is judged by those alone, because few applications use its ordinary counter too.
func (r *resumption) checkEvidence() error {
	if r.stated || r.missing.Cause() == "" {
		return nil
	}

	tx, err := r.s.CatalogChanges("seqd.resume")
	if err != nil {
		return err
	}
	if r.missing.Keys != "" { // An open transaction may be loading the keys.
		if err := r.s.LockKeys(r.seq.OID, keyext.OffsetLock); err != nil {
			return err
		}
	}
	if err := r.s.CatchUp(); err != nil {
		return err
	}

	missing, keys, err := new(keyext.Reader).Missing(r.s, r.seq)
	if err != nil || missing.Cause() == "" {
		return err
	}

	endsHold := missing.Position != "" && !r.onlyKeys
	hasKeys := keys.Len() > 0
	notInDump := missing.Keys == engine.KeysNotLoaded || missing.Keys == engine.SourceSuspended
	reject := func(format, detail, remedy string) error {
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, format, r.seq.Name).WithDetail("%s", detail).
			WithHint("%s %s", remedy, r.skipHint(endsHold, hasKeys || notInDump))
	}
	changesKeys := func(c engine.ChangeKeys) bool { return c.Sequence == r.seq.OID }

	loadsKeys := len(tx.LoadedKeys(r.seq)) > 0

	// The option keys makes the ordinary counter unusable, so only keys are evidence. Committed ones count only after a
	// restore, because a load may have left them incomplete. seqd.resume_keys follows a second load of the dump, which
	// supplies the keys unless the dump lacks them.
	afterReload := r.onlyKeys && !notInDump
	needsKeys := r.seq.KeyUse() != engine.AnyCalls && !r.isNew() && !afterReload

	// A suspended source may never have had keys, so a call that needs an advance is judged by that instead.
	expectsKeys := notInDump && (missing.Keys == engine.KeysNotLoaded || !endsHold)

	switch {
	case r.s.Database().Doubts(r.seq.OID) != "":
		return reject("cannot resume sequence \"%s\" without a skip",
			"seqd advance has found that its IDs may repeat, or has not finished.",
			"Fix what seqd advance has reported, and run seqd advance --resume again.")
	case needsKeys && loadsKeys:
	case needsKeys && (!hasKeys || !r.isOnlyHeld()):
		return reject("cannot resume sequence \"%s\", because this transaction has not loaded its keys",
			"A missing key would start again at START, and repeat the values that it has returned.",
			"Run seqd advance --resume, or insert the last value of every key into sequence_keys and call seqd.resume in the same transaction.")
	case expectsKeys && !hasKeys && !slices.ContainsFunc(tx.KeyChanges(), changesKeys):
		return reject("cannot resume sequence \"%s\" without the keys that its dump lacks",
			"Every key would start again at START, and repeat the values that the source has returned.",
			"Insert the keys into sequence_keys, and try again.")
	case missing.Position == engine.PositionNotLoaded && endsHold && r.isAtStart():
		return reject("cannot resume sequence \"%s\", because it has not been advanced since its load",
			"If its IDs are in use anywhere, it could return them again.",
			"Pass the IDs in use to seqd.advance or seqd.advance_shuffled, commit, and try again.")
	case missing.Cause() != engine.Held && missing.Cause() != engine.LostAllocations:
	case tx.ResumesKeys(r.seq.OID) && hasKeys, loadsKeys:
	case keys.Stale():
		return reject("cannot resume the keys of sequence \"%s\", because none has been loaded since the restore",
			"Each key would continue from the restored data, and repeat any values that were returned later.",
			"Run seqd advance --resume, or insert the last value of every key into sequence_keys and try again.")
	case !endsHold || hasKeys || r.seq.Params.Cycle:
	case !tx.AdvancedInHold(r.seq, r.s.Replicated(r.seq.OID)):
		return reject("cannot resume sequence \"%s\", because it has not been advanced since the restore",
			"If its IDs are in use anywhere, it could return them again.",
			"Run seqd advance --resume, or pass the IDs in use to seqd.advance or seqd.advance_shuffled and try again.")
	}

	return nil
}

// isNew reports whether the open transaction has created the sequence, as a migration does during a hold.
func (r *resumption) isNew() bool { return r.s.Replicated(r.seq.OID) == engine.Position{} }

// isOnlyHeld reports whether a restore or a recovery has suspended the sequence, and no earlier load has done so too.
func (r *resumption) isOnlyHeld() bool {
	db := r.s.Database()
	u, _ := db.Unpositioned(r.seq.OID)
	return r.missing.Position == engine.Held && !u.Suspended && db.MarkedCause(r.seq) == ""
}

// isAtStart reports whether the sequence has not passed its START. ALTER SEQUENCE … START does not move it.
func (r *resumption) isAtStart() bool {
	start := sequence.State{LastValue: r.seq.Params.Start + int64(r.s.Database().IDOffset(r.seq.OID))}
	return !sequence.MovesBackward(start, r.s.Replicated(r.seq.OID).State, r.seq.Params.Increment)
}

// skipHint explains how to choose the skip, and ends with the statement. That statement skips keys only if the sequence
// is known to use some, or if the call concerns nothing else, because such a skip also applies to all future keys.
func (r *resumption) skipHint(endsHold, hasKeys bool) string {
	const (
		n = "N greater than the number of values that the sequence"
		k = "K greater than the number of values that its busiest key"
	)

	_, name := schemaAndName(r.s.Database(), r.seq)
	literal := "'" + strings.ReplaceAll(name, "'", "''") + "'"

	choice, call := k, "seqd.resume_keys(%s, skip => K)"
	var lostKeys string
	switch {
	case r.seq.KeyUse() == engine.GaplessKeys:
		return fmt.Sprintf("Only if sequence_keys lacks no number that it has ever returned, run: SELECT seqd.resume(%s, skip => 0);",
			literal)
	case endsHold && r.seq.KeyUse() == engine.CounterKeys:
		call = "seqd.resume(%s, skip => 0, key_skip => K)"
	case endsHold && hasKeys:
		choice, call = n+", and "+k+",", "seqd.resume(%s, skip => N, key_skip => K)"
	case endsHold:
		choice, call = n, "seqd.resume(%s, skip => N, key_skip => 0)"
		if r.checkKeyed() == nil { // All of its keys may be newer than the data.
			lostKeys = "If it was used with keys, first insert the last value of each into sequence_keys. "
		}
	}

	period := "at any time" // A dump has left the position or the keys at their start.
	if r.isOnlyHeld() {
		period = "since the data was saved, or at any time if a load of its keys had failed"
	}

	return fmt.Sprintf("To skip values instead, choose %s can have returned or skipped %s. "+
		"Choose 0 if it was never used or is known to be far enough. Never skip gapless numbers. %sThen run: SELECT %s;",
		choice, period, lostKeys, fmt.Sprintf(call, literal))
}

// doubts implements seqd.doubts. Like the suspension, the result is public.
func doubts(s Session, _ *Call, a []Value) (Value, error) {
	defer s.IgnoreReads()()

	oid := engine.OID(a[0].OID())
	seq, ok := s.Database().SequenceByOID(oid)
	if !ok {
		return pgtypes.NewText(s.Catalog().TableDoubts(s.Database(), oid)), nil
	}

	missing, _, err := new(keyext.Reader).Missing(s, seq)
	if err != nil || missing.Cause() == "" {
		return pgtypes.NewText(""), err
	}

	return pgtypes.NewText(s.Database().Doubts(seq.OID)), nil
}

// setDoubts implements seqd.set_doubts. It returns false, and stores no text, if the sequence is not suspended.
func setDoubts(s Session, _ *Call, a []Value) (Value, error) {
	text := strings.Clone(a[1].Text())
	if err := engine.CheckDoubts(text); err != nil {
		return Value{}, err
	}
	if table, ok := s.Database().TableByOID(engine.OID(a[0].OID())); ok {
		return setTableDoubts(s, table, text)
	}

	seq, err := ownedSequence(s, a[0])
	if err != nil {
		return Value{}, err
	}

	missing, _, err := new(keyext.Reader).Missing(s, seq)
	if err != nil {
		return Value{}, err
	}

	suspended := missing.Cause() != ""
	if !suspended {
		text = ""
	}

	return pgtypes.NewBool(suspended), storeDoubts(s, "seqd.set_doubts", seq, text)
}

// setTableDoubts implements seqd.set_doubts for a table, whose counters only a superuser can change during a hold.
func setTableDoubts(s Session, table *engine.Table, text string) (Value, error) {
	if !isSuperuser(s) {
		return Value{}, namespace.Denied("must be superuser to advance the counters of table %s during a hold", table.Name)
	}

	tx, err := s.CatalogChanges("seqd.set_doubts")
	if err != nil {
		return Value{}, err
	}

	return pgtypes.NewBool(tx.Catalog().OnHold()), tx.SetTableDoubts(table.OID, text)
}

// storeDoubts replaces the doubts about a sequence. It writes nothing if they stay the same.
func storeDoubts(s Session, function string, seq *engine.Sequence, text string) error {
	if s.Database().Doubts(seq.OID) == text {
		return nil
	}

	tx, err := s.CatalogChanges(function)
	if err != nil {
		return err
	}

	return tx.SetDoubts(seq.OID, text)
}
