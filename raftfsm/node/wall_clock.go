package node

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/peer"
	"seqd/raftfsm/wallclock"
)

// chaosWall replaces the wall clock of the given node. It is nil unless seqd was built with the tag "chaos".
var chaosWall func(node string) time.Time

// wall reads this node's wall clock.
func (n *Node) wall() time.Time {
	if n.config.Seams.Wall != nil {
		return n.config.Seams.Wall()
	}
	if chaosWall != nil {
		return chaosWall(peer.NameOf(n.identity.Node))
	}

	return time.Now()
}

// newWallClock returns the clock that time-ordered sequences follow on this node.
func (n *Node) newWallClock() *wallclock.Clock {
	return wallclock.New(wallclock.Config{
		Wall:      n.wall,
		Monotonic: n.lease.clock,
		Voters:    n.voterClocks,
		Logger:    n.config.Logger,
	})
}

// voterClocks returns a function for each other voter that reads the voter's wall clock.
func (n *Node) voterClocks() (voters []wallclock.Voter) {
	for _, x := range n.servers() {
		if x.Suffrage != raft.Voter || string(x.ID) == n.identity.Node {
			continue
		}

		voters = append(voters, func(ctx context.Context) (time.Time, error) {
			status, err := n.config.Peer.Admin(string(x.Address)).StatusHere(ctx)
			if err == nil && (status.Node != string(x.ID) || status.Clock == 0) {
				err = fmt.Errorf("node %s did not report its clock", peer.NameOf(string(x.ID)))
			}
			return time.UnixMilli(status.Clock), err
		})
	}

	return voters
}
