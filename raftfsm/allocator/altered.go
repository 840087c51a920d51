package allocator

import (
	"sync"

	"seqd/engine"
)

// This file keeps the engine.Alterations of each handle up to date, on every node. Allocation does not depend on them.

// Since returns what other transactions have done to the sequence since a receipt, as far as this node has applied the
// Raft log.
func (s *Sequence) Since(r engine.Receipt) engine.Overtaking {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.alterations == nil {
		return engine.Overtaking{}
	}
	return s.alterations.Since(r, s.def.Params)
}

// keepAlterations returns s.alterations, which it creates on first use. s.mu must be held.
func (s *Sequence) keepAlterations() *engine.Alterations {
	if s.alterations == nil {
		s.alterations = new(engine.Alterations)
	}
	return s.alterations
}

// maxDetailed is the number of sequences whose engine.Alterations need not be compact. A test suite restarts
// every sequence of every database again and again, and no limit counts that memory.
const maxDetailed = 4096

// detailed lists the sequences whose engine.Alterations are not compact, in the order in which they grew.
type detailed struct {
	mu   sync.Mutex
	list []*Sequence
}

// noteDetail must be called after s.alterations may have grown. s.mu must be held.
func (s *Sequence) noteDetail() {
	if s.detailed || s.alterations == nil || s.alterations.IsCompact() {
		return
	}

	s.detailed = true
	d := &s.a.detailed
	d.mu.Lock()
	d.list = append(d.list, s)
	d.mu.Unlock()
}

// compactAlterations enforces maxDetailed.
func (a *Allocator) compactAlterations() {
	d := &a.detailed
	d.mu.Lock()
	n := max(0, len(d.list)-maxDetailed)
	oldest := d.list[:n]
	d.list = d.list[n:]
	d.mu.Unlock()

	for _, s := range oldest {
		s.mu.Lock()
		s.detailed = false
		s.alterations.Compact()
		s.mu.Unlock()
	}
	clear(oldest)
}

// sequenceWrites returns the writes of a command to existing sequences.
func sequenceWrites(c engine.Command) (writes map[engine.OID]*engine.PutSequence) {
	commit, ok := c.(*engine.Commit)
	if !ok {
		return nil
	}

	for _, w := range commit.Writes {
		if put, ok := w.(*engine.PutSequence); ok && put.Expect != 0 {
			if writes == nil {
				writes = map[engine.OID]*engine.PutSequence{}
			}
			writes[put.Sequence.OID] = put
		}
	}

	return writes
}

// noteEffect records an effect of a command before the handle is updated. The argument put is the command's write to
// the sequence, or nil. s.mu must be held.
func (s *Sequence) noteEffect(index uint64, c engine.Command, put *engine.PutSequence, e *engine.Effect) {
	set, _ := c.(*engine.SetVal)
	isReset := e.Kind == engine.EffectReset && e.EndsEpoch(index)

	switch {
	case put != nil && (isReset || e.Kind == engine.EffectChanged) && put.Alters(s.def, e):
		s.keepAlterations().Altered(index, s.def, put, e)
	case set != nil && isReset && (set.Locked || s.alterations != nil):
		s.keepAlterations().PositionSet(index, e.State, set.Locked)
	case e.Kind == engine.EffectReserved && s.alterations != nil:
		s.alterations.Reserved(e.Block)
	}

	s.noteDetail()
}
