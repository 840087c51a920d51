// Package sabotage makes a replica go wrong, as an unknown fault of the consensus layer would. Only tests use it.
package sabotage

import (
	"sync"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/raftfsm/codec"
)

// Kind is a way to mistreat a log entry that reserves values.
type Kind string

// These are the kinds of sabotage. Each leaves the replica at another position than the others.
const (
	Skip   Kind = "skip"   // The state machine never receives the entry.
	Change Kind = "change" // It receives an entry that reserves a thousand more values.
)

// Saboteur mistreats one entry of one node. It does so again whenever the node replays that entry, until it
// is disarmed.
type Saboteur struct {
	mu    sync.Mutex
	kind  Kind
	when  func(*raft.Log) bool
	index uint64
}

// Arm makes s mistreat the next reservation for which the function returns true. A nil function accepts all.
func (s *Saboteur) Arm(kind Kind, when func(*raft.Log) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kind = kind
	s.when = when
	s.index = 0
}

// Disarm lets a replay repair the replica.
func (s *Saboteur) Disarm() { s.Arm("", nil) }

// Struck reports whether an entry has been mistreated.
func (s *Saboteur) Struck() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.index != 0
}

// Wrap is the hook seams.Node.WrapFSM.
func (s *Saboteur) Wrap(fsm raft.ConfigurationStore) raft.ConfigurationStore { return wrapped{fsm, s} }

type wrapped struct {
	raft.ConfigurationStore
	s *Saboteur
}

// Apply implements raft.FSM.
func (w wrapped) Apply(l *raft.Log) any {
	l = w.s.treat(l)
	if l == nil {
		return nil
	}
	return w.ConfigurationStore.Apply(l)
}

// treat returns the entry that the state machine receives instead of l, or nil.
func (s *Saboteur) treat(l *raft.Log) *raft.Log {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.kind == "" || (s.index != 0 && s.index != l.Index) {
		return l
	}

	e, _ := codec.DecodeEntry(l.Data) // The state machine reports an error.
	reserve, ok := e.Command.(*engine.Reserve)
	if !ok || e.Term != l.Term || (s.index == 0 && s.when != nil && !s.when(l)) {
		return l
	}

	s.index = l.Index
	if s.kind == Skip {
		return nil
	}

	for i := range reserve.Items {
		reserve.Items[i].Count += 1000
	}

	data, err := codec.EncodeEntry(e)
	if err != nil {
		panic(err)
	}

	changed := *l
	changed.Data = data
	return &changed
}
