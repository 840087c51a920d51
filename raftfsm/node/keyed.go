package node

import (
	"cmp"

	"seqd/engine"
	"seqd/engine/counters"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/keyed"
)

// Counters returns this node's copy of the keys and requests of a sequence.
func (n *Node) Counters(id engine.SequenceID) *counters.Set { return n.fsm.Counters(id) }

// KeyUsage returns the size of all keys and requests on this node, and the value of Config.KeyMemory.
func (n *Node) KeyUsage() (usage counters.Usage, limit int64) {
	return n.fsm.KeyUsage(), n.config.KeyMemory
}

// ageRequests proposes a tick for each minute in which this node serves as leader, while requests are stored. A tick
// that fails is not repeated, which only makes the requests last longer.
func (n *Node) ageRequests(l *leadership) {
	keyed.RunTicks(cmp.Or(n.timing.Tick, keyed.TickInterval), l.stop, func() {
		if n.fsm.KeyUsage().Requests > 0 && !n.diskFull() {
			_, _ = n.log(codec.Entry{Term: l.term, Command: &engine.Tick{}}, l.stop)
		}
	})
}
