package counters

import "seqd/engine/sequence"

// skip records that all keys of a Set were advanced. Rewriting millions of values would block the Raft log, so a
// leaf is rewritten only when it is next modified. Until then, readers apply the skip to each value that they read.
type skip struct {
	previous *skip
	params   sequence.Params
	steps    uint64
}

// since applies the skips after done, up to and including k, to the value of a key.
func (k *skip) since(done *skip, v int64) int64 {
	if k == done {
		return v
	}

	v = k.previous.since(done, v)
	at := position(k.params, v)
	if exhausted(k.params, at) {
		return v
	}

	return sequence.Skip(k.params, at, k.steps).LastValue
}

// applyTo makes all values of a leaf include the skips up to k.
func (k *skip) applyTo(leaf *node) {
	for i := 0; i < len(leaf.data); {
		_, i = leaf.entryAt(i)
		setValueAt(leaf.data, i, k.since(leaf.skipped, valueAt(leaf.data, i)))
	}

	leaf.skipped = k
}

// Skipper advances the keys of many sets. Sets that share nodes in memory and are advanced by the same Skipper can
// still be written to a snapshot without visiting those nodes twice. The zero value is ready to use.
type Skipper struct{ known map[skip]*skip }

// Skip advances every existing key of s by the given number of values, in constant time.
func (k *Skipper) Skip(s *Set, p sequence.Params, steps uint64) {
	if steps == 0 || s.keys.root == nil {
		return
	}

	next := skip{previous: s.skipped, params: p, steps: steps}
	if k.known == nil {
		k.known = map[skip]*skip{}
	}
	if k.known[next] == nil {
		k.known[next] = &next
	}

	s.skipped = k.known[next]
}

// Suspend marks the set as suspended. The caller must then reject allocations.
func (s *Set) Suspend() { s.suspended = true }

// SuspendRestored is like Suspend, but also marks the keys as stale.
func (s *Set) SuspendRestored() { s.suspended, s.stale = true, s.Len() > 0 }

// SetOffset sets the result of Offset. Existing keys stay unchanged.
func (s *Set) SetOffset(steps uint64) { s.offset = steps }

// Resume ends a suspension, and advances every key by the given number of values. That includes the keys that do not
// exist yet, because lost log entries may have created them.
func (s *Set) Resume(p sequence.Params, steps uint64) {
	new(Skipper).Skip(s, p, steps)
	s.suspended = false
	s.stale = false
	s.offset = sequence.AddSaturated(s.offset, steps)
}

// position returns the position of a key whose last value is v. A key that is outside the bounds is at its limit,
// unless its next value is within them.
func position(p sequence.Params, v int64) sequence.State {
	switch next := v + p.Increment; {
	case p.InBounds(v):
	case p.InBounds(next) && (next > v) == (p.Increment > 0): // The second condition rules out an overflow.
		return sequence.State{LastValue: next}
	case p.Increment > 0:
		v = p.Max
	default:
		v = p.Min
	}

	return sequence.State{LastValue: v, IsCalled: true}
}

// exhausted reports whether a key at the given position has no values left.
func exhausted(p sequence.Params, at sequence.State) bool {
	return !p.Cycle && at.IsCalled && p.StepsLeft(at.LastValue) == 0
}

// CountExhausted returns the number of keys that have no values left. It reads every key.
func (s *Set) CountExhausted(p sequence.Params) (n int64) {
	if s == nil || p.Cycle {
		return 0
	}

	s.visitValues(s.keys.root, func(last int64) {
		if exhausted(p, position(p, last)) {
			n++
		}
	})

	return n
}
