package allocator

import (
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// Applied hears of every command that was applied, in log order (raftfsm.Observer). It is the only
// place where reserved values are added, or become void.
func (a *Allocator) Applied(index, term uint64, c engine.Command, r engine.Result) {
	switch c.(type) {
	case *engine.SkipAll:
		a.skipped(index, term)
	case *engine.Recheck:
		a.rechecked(index, term)
	}
	set := setTo(c)
	for i := range r.Effects {
		e := &r.Effects[i]
		if e.Kind == engine.EffectDatabaseDropped {
			a.dropAll(index, e.ID.Database)
			continue
		}
		s := a.handle(e.ID)
		if s == nil {
			continue
		}
		last := i+1 == len(r.Effects) || r.Effects[i+1].ID != e.ID
		s.mu.Lock()
		switch e.Kind {
		case engine.EffectReserved, engine.EffectRefused:
			s.reserved(index, term, e, last)
		case engine.EffectReset:
			if e.EndsEpoch(index) {
				to, ok := set[e.ID]
				if !ok {
					to = e.State
				}
				s.wasReset(index, term, e, to)
			} else {
				s.released(index, e)
			}
		case engine.EffectChanged:
			s.redefine()
		case engine.EffectDropped:
			s.drop(index)
		}
		s.mu.Unlock()
	}
}

// reserved adds a block of reserved values to the sequence. An entry may have several blocks for
// one sequence. After the last one the waiters are served, in the order in which they came.
func (s *Sequence) reserved(index, term uint64, e *engine.Effect, last bool) {
	if s.term == 0 || s.term != s.a.lastTerm.Load() {
		return // nobody has used the sequence since this node began to lead
	}
	if e.Kind == engine.EffectReserved && e.Epoch == s.epoch.Load() {
		s.replicated, s.serial = sequence.State{LastValue: e.Block.Last, IsCalled: true}, index
		// A block that arrives after the leadership has ended is not handed out. Release may still
		// give it back.
		if term == s.a.term.Load() {
			if len(s.ranges) == 0 {
				s.meet(e.Block)
			}
			s.install(e.Block)
		}
	}
	if !last || term != s.a.term.Load() {
		return
	}
	s.inflight = false
	if e.Kind == engine.EffectRefused && e.Epoch == s.epoch.Load() {
		// Nothing but a bug leads here: plan asks for what Reserve grants.
		s.failNext(sqlstate.Errorf(sqlstate.InternalError, "reservation for sequence \"%s\" was refused", s.def.Name))
	}
	s.pump()
}

// wasReset makes the sequence go on from a new position. Everything reserved before is void. The values up to
// set were skipped.
func (s *Sequence) wasReset(index, term uint64, e *engine.Effect, set sequence.State) {
	s.epoch.Store(e.Epoch)
	s.redefine()
	if s.term == 0 || s.term != s.a.lastTerm.Load() {
		return
	}
	s.replace(e.Epoch)
	s.countSet(term, set)
	s.reset(index, e.State) // also after Stop, or Release would undo the change
	if s.term == s.a.term.Load() {
		s.pump()
	}
}

// skipped makes all sequences go on from their new positions, after an engine.SkipAll.
func (a *Allocator) skipped(index, term uint64) {
	for _, s := range a.handles() {
		_, pos, ok := a.source.Sequence(s.id)
		if !ok {
			continue // dropped before
		}
		s.mu.Lock()
		s.wasReset(index, term, &engine.Effect{Kind: engine.EffectReset, ID: s.id, Epoch: pos.Epoch, State: pos.State}, pos.State)
		s.mu.Unlock()
	}
}

// redefine reads the definition anew.
func (s *Sequence) redefine() {
	if def, _, ok := s.a.source.Sequence(s.id); ok {
		s.define(def)
	}
}

// drop marks the sequence as dropped, and ends its waiters. The drop's log index becomes the
// epoch, which no cached block has.
func (s *Sequence) drop(index uint64) {
	s.epoch.Store(index)
	s.dropped = errDropped(s.def.Name)
	s.failAll(s.dropped)
	a := s.a
	// Allocator.mu must be taken before s.mu (see the package comment), so s.mu is given up
	// meanwhile.
	s.mu.Unlock()
	a.mu.Lock()
	if a.sequences[s.id] == s {
		delete(a.sequences, s.id)
	}
	a.mu.Unlock()
	s.mu.Lock()
}

// Restored hears that a snapshot has replaced the whole state (raftfsm.Observer).
func (a *Allocator) Restored() {
	for _, s := range a.handles() {
		def, pos, ok := a.source.Sequence(s.id)
		s.mu.Lock()
		s.term = 0
		if ok {
			s.define(def)
			s.epoch.Store(pos.Epoch)
		} else {
			s.drop(neverLogged)
		}
		s.mu.Unlock()
	}
}

// dropAll ends all sequences of a database.
func (a *Allocator) dropAll(index uint64, database engine.OID) {
	for _, s := range a.handles() {
		if s.id.Database == database {
			s.mu.Lock()
			s.drop(index)
			s.mu.Unlock()
		}
	}
}
