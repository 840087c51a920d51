package node

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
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
		if x := n.trans.progress.progressOf(term, s.ID); !x.since.IsZero() {
			list = append(list, Replica{ID: string(s.ID), Addr: string(s.Address), Voter: s.Suffrage == raft.Voter, Since: x.since, Heard: x.heard, Stored: x.index})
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
	term, last := n.raft.CurrentTerm(), n.raft.LastIndex()
	for _, s := range n.servers() {
		if string(s.ID) != n.identity.Node {
			x := n.trans.progress.progressOf(term, s.ID)
			list = append(list, Follower{ID: string(s.ID), Addr: string(s.Address), Answers: !x.since.IsZero(), Behind: last - min(last, x.index)})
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
func (n *Node) LogFile() (os.FileInfo, error) {
	if n.config.Ephemeral || n.config.Seams.Disk != nil {
		return nil, os.ErrNotExist
	}
	return os.Stat(filepath.Join(n.config.DataDir, logFile))
}

// snapshotTime returns a snapshot's creation time, which is the last part of its ID, in Unix milliseconds.
func snapshotTime(m *raft.SnapshotMeta) time.Time {
	ms, err := strconv.ParseInt(m.ID[strings.LastIndexByte(m.ID, '-')+1:], 10, 64)
	if err != nil {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}
