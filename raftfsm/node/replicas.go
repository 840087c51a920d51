package node

import (
	"context"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/node/storage"
)

// Replica describes a node that is replicating this leader's log.
type Replica struct {
	ID, Addr string
	Voter    bool
	// Since is the time at which the node began to respond without interruption. Heard is the time of its last
	// response.
	Since, Heard time.Time
	Stored       uint64 // Index of the last entry known to be in the node's log.
	Applied      uint64 // Index of the last entry that the node has applied. Set by AskApplied.
}

// Replicas returns the followers that are currently responding. It returns nil unless this node is serving as
// leader.
func (n *Node) Replicas() []Replica {
	if !n.Serving() || n.trans == nil {
		return nil
	}

	var list []Replica
	term := n.raft.CurrentTerm()
	for _, s := range n.servers() {
		if x := n.trans.Progress(term, s.ID); !x.Since.IsZero() {
			list = append(list, Replica{
				ID:     string(s.ID),
				Addr:   string(s.Address),
				Voter:  s.Suffrage == raft.Voter,
				Since:  x.Since,
				Heard:  x.Heard,
				Stored: x.Index,
			})
		}
	}

	return list
}

// Follower is the leader's view of another node.
type Follower struct {
	ID, Addr string
	Answers  bool
	Behind   uint64 // Number of log entries that the node has not acknowledged.
}

// Followers returns all other members, including unreachable ones. It returns nil unless this node is serving as
// leader.
func (n *Node) Followers() (list []Follower) {
	if !n.Serving() || n.trans == nil {
		return nil
	}

	term := n.raft.CurrentTerm()
	last := n.raft.LastIndex()
	for _, s := range n.servers() {
		if string(s.ID) != n.identity.Node {
			x := n.trans.Progress(term, s.ID)
			list = append(list, Follower{
				ID:      string(s.ID),
				Addr:    string(s.Address),
				Answers: !x.Since.IsZero(),
				Behind:  last - min(last, x.Index),
			})
		}
	}

	return list
}

// AskApplied queries each replica and sets its Applied field. The field stays 0 if the replica does not respond.
func (n *Node) AskApplied(list []Replica) {
	if n.config.Peer == nil {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()

	var all sync.WaitGroup
	for i := range list {
		all.Go(func() {
			if s, err := n.config.Peer.Admin(list[i].Addr).StatusHere(ctx); err == nil {
				list[i].Applied = s.Applied
			}
		})
	}

	all.Wait()
}

// LogFile returns information about the Raft log's file, or os.ErrNotExist if the node keeps nothing on disk.
func (n *Node) LogFile() (os.FileInfo, error) { return n.store.LogFile() }

// Written returns the counters of the Raft log. They are zero for an ephemeral node.
func (n *Node) Written() storage.Written { return n.store.Written() }

// Space returns the free and total bytes of the file system that holds the data directory. The third result is
// false if the node has no data directory or the file system cannot be queried.
func (n *Node) Space() (free, total uint64, ok bool) { return n.store.Disk.Space() }
