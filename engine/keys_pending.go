package engine

import (
	"seqd/engine/counters"
	"seqd/protocol/sqlstate"
)

// CheckKeyCall returns an error if a call could return a value that the transaction has loaded or skipped. The call
// is committed at once, so the transaction's own changes do not affect it. The function committed returns the keys
// of the sequence, and is called only if the transaction has changed one that the call uses.
func (t *Tx) CheckKeyCall(seq *Sequence, call *KeyCall, committed func() (*counters.Set, error)) error {
	if t == nil || !t.keys.cascade && len(t.KeyChanges()) == 0 {
		return nil
	}
	pending, offsets := t.loadedKeys(seq, call.Keys), changeOffset(0, t.KeyChanges(), seq.OID)
	if t.keys.cascade || offsets.skip > 0 {
		return errKeysPending(seq)
	}
	if pending.Len() == 0 && offsets.offset == 0 {
		return nil
	}
	set, err := committed()
	if err != nil {
		return err
	}
	// Try the call on a copy. Other sessions can only make it return later values.
	tried := allocate(set.Fork(), seq, counters.Rules{Params: seq.Params, Room: UnlimitedRoom}, call)
	for i, value := range tried.Values {
		key, request := call.Keys[i], call.Request
		if len(call.Requests) > 0 {
			request = call.Requests[i]
		}
		if _, repeated := set.Request(key, request); repeated && request != "" {
			continue
		}
		last, loaded := pending.Get(key)
		if _, exists := set.Get(key); !exists && offsets.offset > set.Offset() ||
			loaded && (last == value || (last > value) == (seq.Params.Increment > 0)) {
			return errKeysPending(seq)
		}
	}
	return nil
}

// AdvancedKeys returns the sequences whose keys the transaction has loaded, skipped or suspended.
func (t *Tx) AdvancedKeys() map[OID]bool {
	advanced := map[OID]bool{}
	for _, c := range t.KeyChanges() {
		if len(c.Load)+len(c.Requests) > 0 || c.Skip > 0 || c.MinOffset > 0 || c.Suspend {
			advanced[c.Sequence] = true
		}
	}
	return advanced
}

// loadedKeys returns the furthest value that the transaction has loaded for each of the given keys.
func (t *Tx) loadedKeys(seq *Sequence, keys []string) *counters.Set {
	wanted := make(map[string]bool, len(keys))
	for _, key := range keys {
		wanted[key] = true
	}
	loaded := &counters.Set{}
	load := func(key string, value int64) {
		if wanted[key] {
			loaded.Load(counters.Rules{Params: seq.Params}, key, value)
		}
	}
	for _, c := range t.KeyChanges() {
		if c.Sequence != seq.OID {
			continue
		}
		for _, k := range c.Load {
			load(k.Key, k.Value)
		}
		for _, q := range c.Requests {
			load(q.Key, q.Value)
		}
	}
	return loaded
}

func errKeysPending(seq *Sequence) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "cannot use a key of sequence \"%s\" that this transaction has changed", seq.Name).
		WithDetail("Loading, skipping or dropping keys takes effect at COMMIT, so the call could return a duplicate.").
		WithHint("Commit the transaction first.")
}
