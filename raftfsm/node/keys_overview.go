package node

import "seqd/engine"

// KeyOverview describes this node's copy of the keys of all sequences. It does not need a leader.
func (n *Node) KeyOverview() *engine.KeyOverview { return n.fsm.KeyOverview() }
