package allocator

import "seqd/engine/sequence"

// Replaced is the exact position that a sequence had before a command such as setval overwrote it.
type Replaced struct {
	By    uint64 // Log index of the command, which is also the new epoch.
	State sequence.State
}

// maxReplaced is the number of replaced positions that each sequence keeps. More than one is needed because several
// sessions may call setval concurrently, and each then asks for the position that it replaced.
const maxReplaced = 8

// replace saves the exact position before the command at log index by overwrites it. The Raft log does not contain
// this position.
func (s *Sequence) replace(by uint64) {
	if len(s.replaced) == maxReplaced {
		s.replaced = append(s.replaced[:0], s.replaced[1:]...)
	}
	s.replaced = append(s.replaced, Replaced{by, s.state})
}

// Replaced returns the most recent positions that were overwritten while this node was the leader.
func (s *Sequence) Replaced() []Replaced {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]Replaced(nil), s.replaced...)
}
