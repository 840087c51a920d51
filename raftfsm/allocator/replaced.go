package allocator

import "seqd/engine/sequence"

// Replaced is the exact position that a sequence had before a command such as setval overwrote it.
type Replaced struct {
	By    uint64 // Log index of the command, which is also the new epoch.
	State sequence.State
}

// maxReplaced is the number of overwritten positions that a sequence remembers. After a setval, the session asks
// which position it overwrote. Several sessions may call setval concurrently, so remembering one position is not
// enough.
const maxReplaced = 8

// replace saves the sequence's current position before a command such as setval overwrites it. The argument is the
// command's log index. The position must be saved here because it exists only in memory, not in the Raft log.
func (s *Sequence) replace(by uint64) {
	if len(s.replaced) == maxReplaced {
		s.replaced = append(s.replaced[:0], s.replaced[1:]...)
	}
	s.replaced = append(s.replaced, Replaced{by, s.state})
}

// Replaced returns the positions that recent commands such as setval have overwritten. It covers only commands that
// were applied while this node was the leader.
func (s *Sequence) Replaced() []Replaced {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]Replaced(nil), s.replaced...)
}
