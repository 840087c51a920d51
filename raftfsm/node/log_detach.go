package node

import "github.com/hashicorp/raft"

// detached returns shallow copies of log entries, for a store that keeps them in memory.
//
// On the leader, the raft library passes a pointer into the future of each proposal. That pointer would keep the whole
// future alive, including the command's result. The result of a keyed allocation can be much larger than its entry.
func detached(logs []*raft.Log) []*raft.Log {
	copies := make([]*raft.Log, len(logs))
	for i, l := range logs {
		copies[i] = new(*l)
	}
	return copies
}
