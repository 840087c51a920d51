package node

// Term returns the latest Raft term that this node knows of.
func (n *Node) Term() uint64 { return n.raft.CurrentTerm() }
