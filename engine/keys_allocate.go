package engine

import (
	"cmp"
	"errors"
	"fmt"

	"seqd/engine/counters"
	"seqd/protocol/sqlstate"
)

// applyAllocate executes the calls in order. A call that fails changes nothing, and every call fails while the keys of
// its sequence are suspended. All calls share c.Room, which only an exempt call can exceed.
//
// Invariant: nothing else changes a set during a call, so a repeated key receives consecutive values (see KeyCall).
func (s *Store) applyAllocate(c *Allocate) Result {
	a := allocation{
		seed:    c.Seed,
		room:    max(c.Room, 0),
		results: make([]KeyResult, 0, len(c.Calls)),
		values:  make([]int64, len(c.Calls)),
	}

	// No call changes the catalog, or suspends or resumes keys, so consecutive calls on one sequence share its lookup.
	for rest := c.Calls; len(rest) > 0; {
		calls := onFirstSequence(rest)
		rest = rest[len(calls):]

		seq, err := s.allocatable(calls[0].ID)
		if err != nil {
			a.reject(calls, err)
			continue
		}

		s.changeSet(calls[0].ID, func(set *counters.Set) { a.execute(calls, seq, set) })
	}

	return Result{Keys: a.results}
}

// onFirstSequence returns the leading calls that use the same sequence.
func onFirstSequence(calls []KeyCall) []KeyCall {
	n := 1
	for n < len(calls) && calls[n].ID == calls[0].ID {
		n++
	}
	return calls[:n]
}

// allocation is the progress of one Allocate command.
type allocation struct {
	seed    counters.Seed
	room    int64       // What is left of Allocate.Room, in bytes. Exempt calls can make it negative.
	results []KeyResult // One for each finished call.
	values  []int64     // The memory for the result of each call that has only one key.
}

// checkChain returns an error if the next call is chained to a call that has failed.
func (a *allocation) checkChain(call *KeyCall) *sqlstate.Error {
	if n := len(a.results); call.Chained && n > 0 && a.results[n-1].Err != nil {
		return sqlstate.New(sqlstate.InFailedSQLTransaction, "an earlier call has failed")
	}
	return nil
}

// reject fails the next calls, whose sequence is unusable.
func (a *allocation) reject(calls []KeyCall, why *sqlstate.Error) {
	for i := range calls {
		a.results = append(a.results, KeyResult{Err: cmp.Or(a.checkChain(&calls[i]), why)})
	}
}

// execute executes the next calls, which all use the given sequence and its set.
func (a *allocation) execute(calls []KeyCall, seq *Sequence, set *counters.Set) {
	for i := range calls {
		if i%counters.PrefetchGroup == 0 {
			prefetchKeys(set, calls[i:])
		}

		before := set.Bytes()
		a.results = append(a.results, a.executeCall(&calls[i], seq, set))
		a.room -= set.Bytes() - before
	}
}

// executeCall returns the result of the next call.
func (a *allocation) executeCall(call *KeyCall, seq *Sequence, set *counters.Set) KeyResult {
	if err := a.checkChain(call); err != nil {
		return KeyResult{Err: err}
	}

	// No logged call fails Check, so nodes agree on the error even if their releases check the sequence and the call in
	// a different order.
	if err := call.Check(); err != nil || len(call.Keys) == 0 {
		return KeyResult{Err: err}
	}

	rules := counters.Rules{Params: seq.Params, Seed: a.seed, Room: a.room}
	if call.Exempt {
		rules.Room = UnlimitedRoom
	}

	return allocate(set, seq, rules, call, a.values[len(a.results):])
}

// allocate executes one call on the set of a sequence. The call must have passed KeyCall.Check. The result of a call
// with one key is stored in buffer[0].
func allocate(set *counters.Set, seq *Sequence, rules counters.Rules, call *KeyCall, buffer []int64) KeyResult {
	var err error
	values := buffer[:1:1]
	switch {
	case call.Idempotent:
		values[0], err = set.AllocateOnce(rules, call.Keys[0], call.Request)
	case len(call.Keys) == 1 && len(call.Requests) == 0:
		values[0], err = set.Next(rules, call.Keys[0])
	default:
		values, err = set.Allocate(rules, call.Keys, call.Requests)
	}
	if err == nil {
		return KeyResult{Values: values}
	}

	if exhausted, ok := errors.AsType[*counters.ExhaustedError](err); ok {
		return KeyResult{Err: errKeyExhausted(set, seq, exhausted)}
	}
	return KeyResult{Err: errKeyMemory()}
}

// allocatable returns a sequence, or an error if it cannot have keys or its keys are suspended.
func (s *Store) allocatable(id SequenceID) (*Sequence, *sqlstate.Error) {
	db, _ := s.catalog.DatabaseByOID(id.Database)
	seq, err := keyedSequence(db, id.Sequence)
	if err != nil {
		return nil, err
	}

	// Sessions enforce the other terms of Catalog.Missing. Every release must apply a logged call in the same way.
	if set, _ := s.set(id); set.Suspended() {
		return nil, errSuspended(seq)
	}

	return seq, nil
}

// prefetchKeys prepares the CPU cache for the leading calls that each use one key. If all of them have a request ID, it
// includes those.
func prefetchKeys(set *counters.Set, calls []KeyCall) {
	keys := make([]string, 0, counters.PrefetchGroup)
	requests := make([]string, 0, counters.PrefetchGroup)
	for i := range min(len(calls), cap(keys)) {
		if len(calls[i].Keys) != 1 {
			break
		}

		keys = append(keys, calls[i].Keys[0])
		if calls[i].Idempotent {
			requests = append(requests, calls[i].Request)
		}
	}

	if len(requests) < len(keys) {
		requests = nil
	}

	set.Prefetch(keys, requests)
}

// keyedSequence returns a sequence, and an error if it does not exist or cannot have keys. The database may be nil.
func keyedSequence(db *Database, oid OID) (*Sequence, *sqlstate.Error) {
	var seq *Sequence
	if db != nil {
		seq, _ = db.SequenceByOID(oid)
	}

	switch {
	case seq == nil:
		return nil, sqlstate.Errorf(sqlstate.UndefinedTable, "could not open relation with OID %d", oid)
	case !db.HasKeysExtension():
		return nil, ErrNoKeysExtension()
	}

	return seq, CheckKeyed(seq)
}

// errKeyExhausted returns the error for a key that has no next value within the bounds of its sequence.
func errKeyExhausted(set *counters.Set, seq *Sequence, exhausted *counters.ExhaustedError) *sqlstate.Error {
	p := seq.Params
	key := exhausted.Key
	e := LimitReached(seq, exhausted.Err)
	e.Message += fmt.Sprintf(" for key \"%s\"", key)

	v, ok := set.Get(key)
	switch {
	case !ok || p.InBounds(v):
		return e
	case v < p.Min && p.Increment > 0:
		e.Message = fmt.Sprintf("nextval: key \"%s\" is below the minimum value of sequence \"%s\" (%d)",
			key, seq.Name, p.Min)
	case v > p.Max && p.Increment < 0:
		e.Message = fmt.Sprintf("nextval: key \"%s\" is above the maximum value of sequence \"%s\" (%d)",
			key, seq.Name, p.Max)
	}

	return e.
		WithDetail("The last value of the key (%d) is outside the bounds of the sequence (%d..%d).", v, p.Min, p.Max).
		WithHint("Change the bounds with ALTER SEQUENCE, or move or delete the key in sequence_keys.")
}
