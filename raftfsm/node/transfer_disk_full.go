package node

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// A leader whose disk is almost full rejects all writes, although other nodes may have space. It therefore
// transfers leadership to one of them. A leader whose writes are already failing cannot do that. It stops sending
// heartbeats instead, and the other nodes elect a new leader (see errStuck).

// transferOnDiskFull checks the disk periodically while this node is the leader, and transfers leadership if it is
// almost full.
func (n *Node) transferOnDiskFull() {
	tick := time.NewTicker(n.timing.Election)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-n.left:
			return
		}
		if !n.Serving() || n.disk.check() == nil {
			continue
		}
		to := n.voterWithSpace()
		if to == "" {
			continue
		}
		n.config.Logger.Warn("disk is almost full: transferring leadership", "node", to, "address", n.addressOf(to))
		ctx, cancel := context.WithTimeout(context.Background(), transferLimit)
		if err := n.onLeadershipLoop(ctx, func() error { return n.handOver(ctx, to) }); err != nil {
			n.config.Logger.Warn("leadership transfer failed", "to", to, "address", n.addressOf(to), "error", err)
		}
		cancel()
	}
}

// voterWithSpace returns the ID of another voter that is caught up and has free disk space, or "" if there is none.
func (n *Node) voterWithSpace() string {
	for _, x := range n.servers() {
		if x.Suffrage != raft.Voter || string(x.ID) == n.identity.Node {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
		s, err := n.config.Peer.Admin(string(x.Address)).StatusHere(ctx)
		cancel()
		if err == nil && s.Node == string(x.ID) && !s.DiskFull && s.Applied+maxPromotionLag >= n.fsm.Applied() {
			return s.Node
		}
	}
	return ""
}
