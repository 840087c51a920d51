package node

import (
	"context"
	"slices"
	"time"

	"seqd/raftfsm/lease"
	"seqd/raftfsm/node/disks"
	"seqd/raftfsm/peer"
)

// Raft replaces a leader only if its heartbeats stop. Four faults leave them intact, so the leader itself transfers the
// leadership:
//
//   - Its disk is almost full. It then rejects all writes, although other nodes may have space.
//   - Its disk is slow, and the other nodes have a quorum of faster ones (see package disks).
//   - Its followers cannot connect to it, for example because of a firewall. They then cannot forward requests.
//   - It cannot use the archive, and another node can (see archive.go).
//
// A leader whose writes fail or hang cannot transfer the leadership. It stops sending heartbeats instead
// (see errStuck).

// transferLimit is the timeout for such a transfer.
const transferLimit = 5 * time.Second

// These are the limits, in election timeouts, of the pause between two transfers by an unreachable leader. The pause
// doubles each time, in case the transfers fail.
const (
	transferPauseMin = 4
	transferPauseMax = 128
)

// leadershipWatcher transfers the leadership if this node is unfit for it.
type leadershipWatcher struct {
	n     *Node
	pause time.Duration
	next  time.Time // Earliest time of the next transfer by an unreachable leader.
}

func (w *leadershipWatcher) check() {
	n := w.n
	probed := n.health.probes.receivedWithin(3 * n.timing.Election / 2)
	if n.life.reached(stageClosing) || w.checkSlowDisk() || w.checkArchive() || !n.Serving() {
		return
	}

	if n.store.Disk.WasFull() {
		answers, _, _ := n.askVoters(context.Background())
		w.transfer("disk is almost full: transferring leadership", answers)
		return
	}

	// A quorum must report that it cannot reach the leader, so a follower with a broken network cannot depose it. The
	// leader asks for these reports only if as many voters have stopped probing it.
	others := n.otherVoters()
	silent := 0
	for _, x := range others {
		if _, ok := probed[string(x.ID)]; !ok {
			silent++
		}
	}

	quorum := n.quorum()
	if silent < quorum {
		w.pause = 0
		return
	}
	if time.Now().Before(w.next) {
		return
	}

	answers, _, _ := n.askVoters(context.Background())
	answers = slices.DeleteFunc(answers, func(s peer.Status) bool {
		return s.Leader != n.identity.Node || !s.LeaderUnreachable
	})
	if len(answers) < quorum {
		return
	}

	n.health.unreachable.Store(n.gate.current())
	if w.transfer("followers cannot reach this node's cluster port: transferring leadership", answers) {
		w.pause = min(max(2*w.pause, transferPauseMin*n.timing.Election), transferPauseMax*n.timing.Election)
		w.next = time.Now().Add(w.pause)
	}
}

// checkSlowDisk reports whether this node is a leader that should give way because of its slow disk, and
// tries to do so.
func (w *leadershipWatcher) checkSlowDisk() bool {
	n := w.n
	term := n.Term()
	slow := n.disks.Own().Slow
	if slow == 0 || !n.leads(term) || !n.disks.OthersAreFaster(slow) {
		return false
	}

	answers, _, _ := n.askVoters(context.Background())
	answers = slices.DeleteFunc(answers, func(s peer.Status) bool {
		return s.DiskFull || !disks.MuchFaster(s.Disk, slow)
	})
	switch {
	case len(answers) < n.quorum():
		return false
	// A transfer skips no values, but it takes several more syncs, during which no node serves.
	case slow > lease.UsableFor(n.timing.Lease) || !n.Serving():
		n.resign(term, "this node "+peer.SlowDisk(slow))
	default:
		w.transfer("disk is slow: transferring leadership", answers)
	}

	return true
}

// transfer logs the message and transfers the leadership to the first candidate that is caught up, has a working
// disk and can serve a quorum. It prefers one that can use the archive, and returns false if there is none.
func (w *leadershipWatcher) transfer(message string, candidates []peer.Status) (tried bool) {
	n := w.n
	cutOff := slices.DeleteFunc(slices.Clone(candidates), func(s peer.Status) bool { return !s.CutOffFromArchive() })
	candidates = append(slices.DeleteFunc(candidates, peer.Status.CutOffFromArchive), cutOff...)

	i := slices.IndexFunc(candidates, func(s peer.Status) bool {
		h := s.Health
		if h != nil &&
			(h.Reason == peer.ReasonDiskHung || h.Reason == peer.ReasonBehind || h.Reason == peer.ReasonStopping) {
			return false
		}
		if s.LeaderUnreachable && linked(s, candidates) < n.quorum() {
			return false
		}
		return !s.DiskFull && !n.guard.Differs(s.Node) && n.keepsUp(s)
	})
	if i < 0 {
		return false
	}

	to := candidates[i].Node
	n.config.Logger.Warn(message, "node", to, "address", n.addressOf(to))
	ctx, cancel := context.WithTimeout(context.Background(), transferLimit)
	defer cancel()

	if err := n.onLeadershipLoop(ctx, func() error { return n.handOver(ctx, to) }); err != nil {
		n.config.Logger.Warn("leadership transfer failed", "to", to, "address", n.addressOf(to), "error", err)
	}

	return true
}

// keepsUp reports whether a voter has started, and has applied nearly as much of the log as this node.
func (n *Node) keepsUp(s peer.Status) bool {
	return !s.Starting() && s.Applied+maxPromotionLag >= n.fsm.Applied()
}

// linked returns the number of voters that a candidate could serve, including itself. A leader and its follower must
// each be able to connect to the other.
func linked(candidate peer.Status, voters []peer.Status) int {
	count := 1
	for _, s := range voters {
		if slices.Contains(candidate.Reaches, s.Node) && slices.Contains(s.Reaches, candidate.Node) {
			count++
		}
	}

	return count
}
