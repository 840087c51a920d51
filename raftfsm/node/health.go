package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// When the cluster cannot make progress, every node reports it: in the server log, on /readyz, and in the errors of
// statements that time out. The leader detects the problem when its commit index stops advancing. Followers learn
// of it by asking the leader.
//
// A leader that cannot commit steps down, because its heartbeats would prevent the followers from electing a
// working leader. The cluster can then recover even if the cause is unknown. Known causes are a network that drops
// large messages, and a stuck Raft state.

// These durations are expressed as multiples of the election timeout.
const (
	// unavailableAfter is how long the cluster may make no progress before it is reported as unavailable. It is
	// longer than an election takes.
	unavailableAfter = 4
	// resignAfter is how long a leader may commit nothing before it steps down.
	resignAfter = 8
)

// health holds the reason why the cluster is unavailable, or nil if the cluster is healthy.
type health struct{ why atomic.Pointer[string] }

// UnavailableReason returns the reason why this node cannot serve clients, or "" if it knows of none.
func (n *Node) UnavailableReason() string {
	if why := n.health.why.Load(); why != nil {
		return *why
	}
	return ""
}

// monitorHealth checks the cluster's health periodically and logs changes, until the node shuts down.
func (n *Node) monitorHealth() {
	tick := time.NewTicker(n.timing.Election / 2)
	defer tick.Stop()
	w := healthMonitor{n: n, moved: time.Now(), led: time.Now()}
	var since time.Time
	for {
		select {
		case <-tick.C:
		case <-n.down:
			return
		}
		w.logDiskState()
		switch why, before := w.check(), n.UnavailableReason(); {
		case why == "" && before != "":
			n.health.why.Store(nil)
			n.config.Logger.Info("cluster available again", "after", time.Since(since).Round(time.Millisecond))
		case why != "":
			n.health.why.Store(&why)
			if before == "" {
				since = time.Now()
				n.config.Logger.Warn("cluster unavailable", "reason", why)
			}
		}
	}
}

// healthMonitor is the state that monitorHealth keeps between checks.
type healthMonitor struct {
	n      *Node
	commit uint64
	term   uint64
	moved  time.Time // Last time at which the leader made progress or had nothing to commit.
	led    time.Time // Last time the cluster had a leader.
	full   bool      // At the last check, writes were being rejected because the disk was almost full.
}

// logDiskState logs a message when the node starts or stops rejecting writes because its disk is almost full.
func (w *healthMonitor) logDiskState() {
	full := w.n.disk.check() != nil
	switch logger := w.n.config.Logger; {
	case full && !w.full:
		logger.Error("disk is almost full: rejecting writes and serving only sequence values that are already reserved")
	case !full && w.full:
		logger.Info("disk space is available again: accepting writes")
	}
	w.full = full
}

func (w *healthMonitor) check() string {
	n := w.n
	if n.store != nil {
		if d := n.store.busyFor(); d > unavailableAfter*n.timing.Election {
			return fmt.Sprintf("a write to the Raft log of node %s has been blocked for %v", n.name(n.identity.Node), d.Round(time.Second))
		}
	}
	if n.raft.State() == raft.Leader {
		w.led = time.Now()
		return w.checkLeader()
	}
	w.moved = time.Now()
	id, addr, _ := n.Leader()
	switch {
	case id != "":
		w.led = time.Now()
		return n.askLeaderHealth(addr)
	case time.Since(w.led) > unavailableAfter*n.timing.Election && !n.shuttingDown.Load():
		return n.noLeaderReason()
	}
	return ""
}

// checkLeader checks the health of this node while it is the leader. It returns a description of the problem if
// pending log entries are not being committed, and "" otherwise. If nothing is committed for resignAfter election
// timeouts, the leader steps down.
func (w *healthMonitor) checkLeader() string {
	n, now := w.n, time.Now()
	term, last, commit := n.raft.CurrentTerm(), n.raft.LastIndex(), n.raft.CommitIndex()
	if term != w.term || commit != w.commit || commit >= last || (n.config.Peer != nil && now.Before(n.config.Peer.SendingUntil())) {
		w.term, w.commit, w.moved = term, commit, now
		return ""
	}
	stands := now.Sub(w.moved)
	if stands > resignAfter*n.timing.Election && !n.onlyVoter() {
		n.resign(term, "log entries are not being committed")
	}
	if stands > unavailableAfter*n.timing.Election {
		return fmt.Sprintf("node %s is the leader but has not committed any entry for %v", n.name(n.identity.Node), stands.Round(time.Second))
	}
	return ""
}

// resign makes this node step down as the leader of the given term. From then on, the transport sends no
// AppendEntries requests of that term, not even heartbeats. Raft therefore steps down, and the other nodes elect a
// new leader.
func (n *Node) resign(term uint64, why string) {
	if n.trans.resigned.Swap(term) != term {
		n.config.Logger.Warn("stepping down as leader", "term", term, "reason", why)
	}
}

// askLeaderHealth asks the leader why the cluster is unavailable. It returns "" if the leader is healthy, does not
// respond, or does not support the request.
func (n *Node) askLeaderHealth(addr string) string {
	if n.config.Peer == nil || addr == "" {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	why, err := n.config.Peer.Admin(addr).UnavailableReason(ctx)
	if err != nil {
		return ""
	}
	return why
}

// UnavailableReason tells another node why the cluster is unavailable. It returns "" if this node knows of no
// reason.
func (a admin) UnavailableReason(context.Context) (string, error) {
	if !a.n.started.Load() && a.n.UnavailableReason() == "" {
		return "", errors.New("the node has not joined a cluster yet")
	}
	if a.n.choosing.Load() {
		return "the node is waiting for the other nodes that --join lists", nil
	}
	return a.n.UnavailableReason(), nil
}

// noLeaderReason returns a message that says there is no leader and names the unreachable voters.
func (n *Node) noLeaderReason() string {
	missing, voters := n.unreachableVoters()
	if len(missing) == 0 {
		return "no leader has been elected"
	}
	problem := "no leader"
	if voters-len(missing) <= voters/2 {
		problem = "no quorum"
	}
	return fmt.Sprintf("%s: %d of %d voters unreachable (%s)", problem, len(missing), voters, strings.Join(missing, ", "))
}

// unreachableVoters returns the IDs and addresses of the voters that do not respond, and the number of all voters.
func (n *Node) unreachableVoters() (missing []string, voters int) {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	var answers []func()
	for _, x := range n.servers() {
		if x.Suffrage != raft.Voter {
			continue
		}
		voters++
		if string(x.ID) == n.identity.Node || n.config.Peer == nil {
			continue
		}
		answered := make(chan bool, 1)
		go func() {
			s, err := n.config.Peer.Admin(string(x.Address)).StatusBrief(ctx)
			answered <- err == nil && s.ClusterID == n.identity.Cluster // A node that has lost its data cannot vote.
		}()
		answers = append(answers, func() {
			if !<-answered {
				missing = append(missing, fmt.Sprintf("%s at %s", x.ID, x.Address))
			}
		})
	}
	for _, wait := range answers {
		wait()
	}
	return missing, voters
}
