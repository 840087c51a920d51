package node

import (
	"cmp"
	"crypto/rand"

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

// keyRoom returns the number of bytes that new keys and requests may use. The limit can differ between nodes, so the
// leader stores this number in the log entry. The allocations in flight are not counted, and can exceed the limit by
// one command per node.
func (n *Node) keyRoom() int64 {
	if n.config.KeyMemory == 0 {
		return engine.UnlimitedRoom
	}
	return n.config.KeyMemory - n.fsm.KeyUsage().Bytes
}

func newSeed() (seed counters.Seed) {
	_, _ = rand.Read(seed[:]) // It never fails.
	return seed
}

// withKeyRoom returns a copy of the command with the leader's choices filled in.
func (n *Node) withKeyRoom(c *engine.Allocate) *engine.Allocate {
	return &engine.Allocate{Calls: c.Calls, Seed: newSeed(), Room: n.keyRoom()}
}

// admitKeys is like withKeyRoom for a commit that changes keys. A load can be very large, so its size is withheld from
// other loads until the caller calls the returned function.
func (n *Node) admitKeys(c *engine.Commit) (_ *engine.Commit, finished func()) {
	var size int64
	for i := range c.Keys {
		loads := engine.ChangeKeys{Load: c.Keys[i].Load, Requests: c.Keys[i].Requests}
		size += int64(loads.Size())
	}
	others := n.loading.Add(size) - size
	admitted := *c
	admitted.KeySeed, admitted.KeyRoom = newSeed(), n.keyRoom()-others
	return &admitted, func() { n.loading.Add(-size) }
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
