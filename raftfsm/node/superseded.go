package node

import (
	"slices"
	"sync"
	"time"

	"seqd/raftfsm/peer"
)

// Nodes that were taken for lost can come back after a restore or a recovery. If they are a majority, they would elect
// a leader, and repeat what the new cluster has returned. A starting node therefore asks the addresses of its members,
// and exits if the cluster that has replaced its own answers there.
//
// The new cluster says so only after its hold. Until then, the restore may be the mistake, and the new cluster yields
// to an old one that serves (see claim.go). The start does not wait for the answers, which normally arrive before an
// election.

// noteEndOfHold is called when the node has found that its cluster has no hold. It records that, because after a
// restart the old nodes can ask before this one has read its log.
func (n *Node) noteEndOfHold() {
	if len(n.identity.Replaces) == 0 || n.store.Dir.HoldEnded() {
		return
	}

	n.callers.replaced.Store(new(slices.Concat(n.identity.Superseded, n.identity.Replaces)))
	if err := n.store.WriteHoldEnded(); err != nil {
		n.config.Logger.Debug("could not record the end of the hold", "error", err) // The next start tries again.
	}
}

// hasReplaced reports whether this node has superseded the given cluster, and has not yielded.
func (n *Node) hasReplaced(cluster string) bool {
	replaced := n.callers.replaced.Load()
	return replaced != nil && slices.Contains(*replaced, cluster) && n.config.Claim.caller() == ""
}

// detectSuperseded calls Config.Fatal if another cluster has replaced this node's. It asks until the node has caught up
// with a leader.
func (n *Node) detectSuperseded() {
	for !n.CaughtUp() {
		var asking sync.WaitGroup
		for _, x := range n.otherMembers() {
			asking.Go(func() { n.stopIfSuperseded(string(x.Address)) }) // A silent address must not delay the others.
		}
		asking.Wait()

		select {
		case <-time.After(n.timing.Election):
		case <-n.life.down():
			return
		}
	}
}

func (n *Node) stopIfSuperseded(addr string) {
	_, err := n.config.Peer.Identify(addr)
	if by, ok := peer.SupersededBy(err); ok {
		n.failed(n.store.WriteSuperseded(by))
	}
}
