package node

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/peer"
)

// askTimeout is the timeout for a status request to another node.
const askTimeout = time.Second

// askVoters asks the other voters for their status. It returns their answers, the IDs and addresses of the voters that
// do not respond, and the number of all voters.
func (n *Node) askVoters(ctx context.Context) (answers []peer.Status, missing []string, voters int) {
	others := n.otherVoters()
	voters = len(others)
	if n.IsVoter() {
		voters++
	}

	answers, missing = n.ask(ctx, others)
	return answers, missing, voters
}

// ask is like askVoters for the given members.
func (n *Node) ask(ctx context.Context, others []raft.Server) (answers []peer.Status, missing []string) {
	all, failures := n.askStatuses(ctx, others, askTimeout)
	for i, x := range others {
		// A node that has lost its data belongs to no cluster, and cannot vote.
		if all[i].Node == string(x.ID) && all[i].ClusterID == n.identity.Cluster {
			answers = append(answers, all[i])
			n.disks.Note(all[i].Node, all[i].Disk)
			continue
		}

		name := fmt.Sprintf("%s at %s", peer.NameOf(string(x.ID)), x.Address)
		if peer.IsExpiry(failures[i]) {
			name += " because a certificate has expired"
		}

		missing = append(missing, name)
	}

	return answers, missing
}

// askStatuses asks the given members for their status, all at once. A member's status is empty if its request has
// failed. Its failure is nil unless that has happened before the timeout, as it does for a process that has exited.
func (n *Node) askStatuses(
	ctx context.Context, members []raft.Server, timeout time.Duration,
) (statuses []peer.Status, failures []error) {
	deadline := time.Now().Add(timeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	statuses = make([]peer.Status, len(members))
	failures = make([]error, len(members))
	var asking sync.WaitGroup
	for i, x := range members {
		asking.Go(func() {
			s, err := n.config.Peer.Admin(string(x.Address)).StatusBrief(ctx)
			statuses[i] = s
			if time.Now().Before(deadline) {
				failures[i] = err
			}
		})
	}

	asking.Wait()
	return statuses, failures
}
