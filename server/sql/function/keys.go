package function

import (
	"math"
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/keyext"
	"seqd/server/sql/pgtypes"
)

// This file implements the functions of the extension seqd_keys, and those of the schema seqd that manage keys.

func init() {
	registerAnySize(map[string]Func{"seqd_keys.nextval": nextKeyed, "seqd_keys.nextval_request": nextKeyed,
		"seqd_keys.nextvals": nextKeyedArray, "seqd_keys.nextvals_requests": nextKeyedArray})
	register(map[string]Func{"seqd.remove_key_offset": removeKeyOffset, "seqd.has_stale_keys": hasStaleKeys})
	registerSets(map[string]SetFunc{"seqd.stat_keys": statKeys})
}

// nextKeyed implements nextval with a key and an optional request ID.
func nextKeyed(s Session, _ *Call, a []Value) (Value, error) {
	if slices.ContainsFunc(a, Value.IsNull) {
		return Value{}, rejectNull(s, a[0], a[1].IsNull())
	}

	var requests []string
	if len(a) == 3 {
		requests = []string{a[2].Text()}
	}

	values, err := s.NextKeyed(engine.OID(a[0].OID()), []string{a[1].Text()}, requests)
	if err != nil {
		return Value{}, err
	}

	return pgtypes.NewInt(values[0]), nil
}

// rejectNull returns an error for a call whose key, or else request ID, is NULL, if the sequence's option "keys"
// requires that argument. Otherwise the result of such a call is NULL.
func rejectNull(s Session, sequence Value, keyIsNull bool) error {
	if sequence.IsNull() {
		return nil
	}

	seq, ok := s.Database().SequenceByOID(engine.OID(sequence.OID()))
	missing := engine.RequestArgument
	switch {
	case !ok || seq.KeyUse() == engine.AnyCalls:
		return nil
	case keyIsNull:
		missing = engine.KeyArgument
	case seq.KeyUse() != engine.GaplessKeys:
		return nil
	}

	return engine.ErrMissingArgument(seq, s.Regclass(seq.OID).Text(), missing).WithDetail("The %s is NULL.", missing)
}

// nextKeyedArray implements nextvals with keys and optional request IDs. The result has one dimension. A NULL key or
// request ID gives a NULL element or an error, as it does in nextval.
func nextKeyedArray(s Session, _ *Call, a []Value) (Value, error) {
	if slices.ContainsFunc(a, Value.IsNull) {
		return Value{}, rejectNull(s, a[0], a[1].IsNull())
	}

	elems := a[1].Array().Elems
	var ids []Value
	if len(a) == 3 {
		ids = a[2].Array().Elems
		if len(ids) != len(elems) {
			return Value{}, sqlstate.Errorf(sqlstate.ArraySubscriptError,
				"the number of request IDs (%d) does not match the number of keys (%d)", len(ids), len(elems)).
				WithHint("Pass one key for each request ID. To repeat a key, use array_fill(key, ARRAY[n]).")
		}
	}

	if len(elems) > engine.MaxAllocate {
		return Value{}, sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "too many keys in one call: %d, the limit is %d",
			len(elems), engine.MaxAllocate).
			WithHint("Split the array into several calls.")
	}

	isNull := func(i int) bool { return elems[i].IsNull() || (len(ids) > 0 && ids[i].IsNull()) }
	keys := make([]string, 0, len(elems))
	requests := make([]string, 0, len(ids))
	for i, key := range elems {
		if isNull(i) {
			if err := rejectNull(s, a[0], key.IsNull()); err != nil {
				return Value{}, err
			}
			continue
		}
		keys = append(keys, key.Text())
		if len(ids) > 0 {
			requests = append(requests, ids[i].Text())
		}
	}

	values, err := s.NextKeyed(engine.OID(a[0].OID()), keys, requests)
	if err != nil {
		return Value{}, err
	}

	result := make([]Value, len(elems))
	for i := range result {
		if !isNull(i) {
			result[i] = pgtypes.NewInt(values[0])
			values = values[1:]
		}
	}

	return pgtypes.List(pgtypes.Int8, result), nil
}

// removeKeyOffset implements seqd.remove_key_offset. It returns false if the sequence has no offset.
func removeKeyOffset(s Session, _ *Call, a []Value) (Value, error) {
	seq, err := ownedSequence(s, a[0])
	if err != nil {
		return Value{}, err
	}

	if kept := s.Database().KeptKeys(seq.OID); kept.Offset != 0 {
		return pgtypes.NewBool(true), changeKeptKeys(s, "seqd.remove_key_offset", seq,
			func(kept *engine.DumpedKeys) { kept.Offset = 0 })
	}

	set, err := new(keyext.Reader).Counters(s, seq.OID)
	if err != nil || set.Offset() == 0 {
		return pgtypes.NewBool(false), err
	}

	return pgtypes.NewBool(true), s.ClearKeyOffset(seq)
}

// changeKeptKeys changes what DROP EXTENSION has kept for a sequence. It fails if another transaction has created the
// extension since the caller saw that state.
func changeKeptKeys(s Session, function string, seq *engine.Sequence, change func(*engine.DumpedKeys)) error {
	tx, err := s.CatalogChanges(function)
	if err != nil {
		return err
	}

	db := tx.Database()
	if db.HasKeysExtension() {
		return engine.ErrConcurrentUpdate()
	}

	kept := db.KeptKeys(seq.OID)
	change(&kept)
	return tx.SetKeptKeys(seq.OID, kept)
}

// hasStaleKeys implements seqd.has_stale_keys. Like the suspension that it implies, the result is public.
func hasStaleKeys(s Session, _ *Call, a []Value) (Value, error) {
	defer s.IgnoreReads()()

	seq, err := s.Sequence(engine.OID(a[0].OID()))
	if err != nil {
		return Value{}, err
	}

	set, err := new(keyext.Reader).Counters(s, seq.OID)
	return pgtypes.NewBool(set.Stale()), err
}

// statKeys implements seqd.stat_keys. It returns a row for each sequence of the database that has keys or an
// offset, or is suspended. The sizes depend on the same privileges as the columns of seqd.stat_sequences.
func statKeys(s Session, c *Call, _ []Value) (Set, error) {
	defer s.IgnoreReads()()

	var reader keyext.Reader
	db := s.Database()
	all := sees(s, engine.PgReadAllStats)

	sequences, err := reader.Sequences(s)
	if err != nil {
		return nil, err
	}

	return func() (Value, bool, error) {
		if len(sequences) == 0 {
			return Value{}, false, nil
		}

		seq := sequences[0]
		sequences = sequences[1:]
		defer s.IgnoreReads()()

		missing, set, err := reader.Missing(s, seq)
		if err != nil {
			return Value{}, false, err
		}

		offset := max(set.Offset(), db.KeptKeys(seq.OID).Offset)
		row := []Value{s.Regclass(seq.OID), {}, pgtypes.NewText(seq.Name), {}, {}, {},
			pgtypes.NewBool(missing.Cause() != ""), {}}
		if schema, ok := db.SchemaByOID(seq.Schema); ok {
			row[1] = pgtypes.NewText(schema.Name)
		}
		if u := set.Usage(); all || s.Allow(seq.OID, acl.Usage|acl.Select) == nil {
			row[3], row[4], row[5] = pgtypes.NewInt(u.Keys), pgtypes.NewInt(u.Requests), pgtypes.NewInt(u.Bytes)
			row[7] = pgtypes.NewInt(int64(min(offset, math.MaxInt64)))
		}

		return RecordOf(c.Out, row), true, nil
	}, nil
}
