package node

import (
	"context"
	"fmt"
	"strings"

	"seqd/raftfsm/peer"
)

// noLeader says why a node has no leader.
type noLeader struct {
	why        string // In the form of peer.Health.Detail.
	electing   bool   // A quorum is reachable, and none of its members has a leader.
	replaced   bool   // Other nodes follow a leader that this node does not hear.
	outOfSpace bool   // So many voters wait for disk space that the others are no quorum.
}

// explainNoLeader asks the voters why this node has no leader.
func (n *Node) explainNoLeader(ctx context.Context) noLeader {
	found := n.surveyVoters(ctx)
	if cause, remedy := n.addressConflict(); cause != "" {
		found.why += "; " + cause + ", so " + remedy
	}
	return found
}

func (n *Node) surveyVoters(ctx context.Context) noLeader {
	answers, missing, voters := n.askVoters(ctx)

	var full []string
	if n.IsVoter() && n.stall.isFull() {
		full = append(full, n.name(n.identity.Node))
	}

	for _, s := range answers {
		// A node that merely has not yet noticed the leader's failure does not count.
		if s.HearsLeader && s.Leader != n.identity.Node {
			return noLeader{
				why:      fmt.Sprintf("no contact with the leader %s, which other nodes follow", n.name(s.Leader)),
				replaced: true,
			}
		}
		if s.AwaitsSpace {
			full = append(full, n.name(s.Node))
		}
	}

	reachable := voters - len(missing)
	unreachable := fmt.Sprintf("%d of %d voters unreachable (%s)", len(missing), voters, strings.Join(missing, ", "))
	noSpace := fmt.Sprintf("%d of %d voters have a full disk (%s)", len(full), voters, strings.Join(full, ", "))

	switch {
	case len(missing) > 0 && reachable < peer.Quorum(voters):
		return noLeader{why: "no quorum: " + unreachable}
	case len(full) > 0 && voters-len(full) < peer.Quorum(voters):
		return noLeader{why: "no quorum: " + noSpace, electing: true, outOfSpace: true}
	case len(full) > 0 && reachable-len(full) < peer.Quorum(voters):
		return noLeader{why: "no quorum: " + unreachable + ", and " + noSpace, electing: true}
	case len(missing) > 0:
		return noLeader{why: "no leader: " + unreachable, electing: true}
	}

	return noLeader{why: "no leader has been elected", electing: true}
}

// OutOfSpace reports whether a write to this node's Raft log is waiting for disk space, and whether full disks keep the
// whole cluster from having a leader.
func (n *Node) OutOfSpace() (node, cluster bool) {
	return n.stall.isFull(), n.health.probes.latest().outOfSpace
}
