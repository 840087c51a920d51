package engine

import (
	"slices"
	"strings"

	"seqd/engine/counters"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// CheckKeyCall returns an error if a call could return a value that the transaction has loaded or skipped. The call is
// committed at once, so the transaction's own changes do not affect it. Every call fails if the transaction has called
// DiscardKeys, has skipped values of the sequence's keys, or has resumed keys that remain suspended until it commits.
//
// The function committed returns the keys of the sequence. It is called only if the transaction has loaded or deleted
// a key that the call uses, set an offset, or resumed the keys. The receiver may be nil.
func (t *Tx) CheckKeyCall(seq *Sequence, call *KeyCall, committed func() (*counters.Set, error)) error {
	if t == nil || (!t.keys.cascade && len(t.KeyChanges()) == 0) {
		return nil
	}

	pending := t.pendingKeys(seq)
	if t.keys.cascade || pending.skip > 0 {
		return errKeysPending(seq)
	}

	resumed := t.ResumesKeys(seq.OID)
	if pending.offset == 0 && !resumed && !pending.changesAny(call.Keys) {
		return nil
	}

	set, err := committed()
	if err != nil {
		return err
	}
	if resumed && set.Suspended() {
		return errKeysPending(seq)
	}

	// Try the call on a copy. Other sessions can only make it return later values.
	tried := allocate(set.Fork(), seq, counters.Rules{Params: seq.Params, Room: UnlimitedRoom}, call, make([]int64, 1))
	for i, value := range tried.Values {
		key := call.Keys[i]
		request := call.requestID(i)
		if _, repeated := set.Request(key, request); repeated && request != "" {
			continue
		}

		last, loaded := pending.loaded[key]
		current, exists := set.Get(key)
		loadMovesKey := loaded && (!exists || pending.after(last, current))

		requestLoaded := pending.requests[[2]string{key, request}]
		withinOffset := !exists && pending.offset > set.Offset()
		withinLoad := loadMovesKey && !pending.after(value, last)
		if requestLoaded || withinOffset || withinLoad {
			return errKeysPending(seq)
		}

		if seen, ok := pending.deleted[key]; ok {
			// The call is safe, and the transaction may still roll back.
			t.usedAfterDelete = &keyDeletion{seq, strings.Clone(key), seen}
		}
	}

	return nil
}

// keyDeletion holds the arguments of Tx.DeleteKey.
type keyDeletion struct {
	seq  *Sequence
	key  string
	seen int64
}

// ExplainConflict returns the client's error for a failed commit. If the transaction itself has advanced a key after
// deleting it, every retry would fail too, so the error must not be 40001 (serialization_failure).
func (t *Tx) ExplainConflict(err error) error {
	d := t.usedAfterDelete
	if d == nil || err == nil || sqlstate.CodeOf(err) != sqlstate.SerializationFailure {
		return err
	}
	if seen, ok := t.pendingKeys(d.seq).deleted[d.key]; !ok || seen != d.seen {
		return err // The deletion was rolled back.
	}

	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
		"cannot delete a key of sequence \"%s\" that this transaction has used afterward", d.seq.Name).
		WithDetail("Deleting a key takes effect at COMMIT, so the key would return the same value again.").
		WithHint("Commit the deletion before you use the key.")
}

// ChangedKeys returns the sequences whose keys the transaction has changed.
func (t *Tx) ChangedKeys() map[OID]bool {
	changed := map[OID]bool{}
	for _, c := range t.KeyChanges() {
		changed[c.Sequence] = true
	}
	return changed
}

// LoadedKeys returns the furthest value that the transaction has loaded for each key. The caller must not modify the
// map.
func (t *Tx) LoadedKeys(seq *Sequence) map[string]int64 { return t.pendingKeys(seq).loaded }

// WithPendingKeys adds the transaction's loads, skips and suspensions to the committed state of a sequence's keys. It
// ignores the changes that remove any of these.
func (t *Tx) WithPendingKeys(seq *Sequence, committed DumpedKeys) DumpedKeys {
	p := t.pendingKeys(seq)
	committed.Offset = sequence.AddSaturated(committed.Offset, p.skip)
	return committed.Merge(DumpedKeys{Present: len(p.loaded) > 0, Suspended: p.suspends, Offset: p.offset})
}

// pendingKeys summarizes a transaction's changes to the keys of one sequence.
type pendingKeys struct {
	offsetChange
	loaded    map[string]int64   // the furthest value that was loaded for each key
	requests  map[[2]string]bool // the key and the ID of each loaded request
	deleted   map[string]int64   // the value that each key had when it was first deleted
	suspends  bool
	ascending bool
	read      int // the number of elements of Tx.KeyChanges that the summary covers
}

// after reports whether the value a comes after the value b, in the direction of the sequence.
func (p *pendingKeys) after(a, b int64) bool { return a != b && (a > b) == p.ascending }

// changesAny reports whether the transaction has loaded or deleted any of the keys.
func (p *pendingKeys) changesAny(keys []string) bool {
	return slices.ContainsFunc(keys, func(key string) bool {
		_, loaded := p.loaded[key]
		_, deleted := p.deleted[key]
		return loaded || deleted
	})
}

// load records a loaded value, unless a further one is already recorded for the key.
func (p *pendingKeys) load(key string, value int64) {
	if last, ok := p.loaded[key]; !ok || p.after(value, last) {
		p.loaded[key] = value
	}
}

// pendingKeys returns the summary for a sequence. It reads each change only once, so that calls stay cheap after a
// large load.
func (t *Tx) pendingKeys(seq *Sequence) *pendingKeys {
	p := t.keySummaries[seq.OID]
	ascending := seq.Params.Increment > 0
	if p == nil || p.ascending != ascending {
		if t.keySummaries == nil {
			t.keySummaries = map[OID]*pendingKeys{}
		}
		p = &pendingKeys{
			loaded:    map[string]int64{},
			requests:  map[[2]string]bool{},
			deleted:   map[string]int64{},
			ascending: ascending,
		}
		t.keySummaries[seq.OID] = p
	}

	delete(t.openKeys, seq.OID) // An element must not grow after it has been read.

	changes := t.KeyChanges()
	for ; p.read < len(changes); p.read++ {
		c := &changes[p.read]
		if c.Sequence != seq.OID {
			continue
		}

		p.add(c)
		if c.Suspend {
			p.suspends = true
		}

		for _, k := range c.Delete {
			if _, ok := p.deleted[k.Key]; !ok {
				p.deleted[k.Key] = k.Value
			}
		}

		for _, k := range c.Load {
			p.load(k.Key, k.Value)
		}

		for _, q := range c.Requests {
			p.load(q.Key, q.Value)
			p.requests[[2]string{q.Key, q.ID}] = true
		}
	}

	return p
}

func errKeysPending(seq *Sequence) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
		"cannot use a key of sequence \"%s\" that this transaction has changed", seq.Name).
		WithDetail("Loading, resuming, skipping or dropping keys takes effect at COMMIT, " +
			"so the call could return a duplicate.").
		WithHint("Commit the transaction first.")
}
