package node

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/node/health"
	"seqd/raftfsm/peer"
)

// This file collects the evidence for health_monitor.go that needs I/O. Heartbeats arrive on connections that the
// leader has opened, so they do not show that a follower can send requests. A follower therefore probes the leader
// twice per election timeout.

// unreachableAfter is the number of election timeouts for which probes must fail before the leader counts as
// unreachable.
const unreachableAfter = 2

// leaderProbe is what a node has found out about the leader.
type leaderProbe struct {
	leader      string        // ID of the leader that was probed; "" if there was none.
	answered    time.Time     // Last answer from that leader, or the start of the first probe.
	unreachable bool          // That leader has not answered for unreachableAfter election timeouts.
	reaches     []string      // The other voters that answer this node; set only if that leader is unreachable.
	complaint   string        // That leader's reason why it cannot serve.
	archive     bool          // That leader waits for the archive.
	diskDelay   time.Duration // That leader's Node.DiskDelay.
	served      time.Time     // Last time at which any leader answered that it can serve.

	noLeader // Set if there is no leader. Its field outOfSpace is also set while this node waits for disk space.
}

// probes holds the results of this node's probes, and records the probes that it has received.
type probes struct {
	mu       sync.Mutex
	result   leaderProbe
	received map[string]time.Time // Time of the latest probe from each node.
}

func (p *probes) latest() leaderProbe {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.result
}

func (p *probes) store(r leaderProbe) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.result = r
}

func (p *probes) receive(from string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.received[from] = time.Now()
}

// receivedWithin returns the nodes that have probed this node recently, and forgets the others.
func (p *probes) receivedWithin(d time.Duration) map[string]time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.received, func(_ string, t time.Time) bool { return time.Since(t) > d })
	return maps.Clone(p.received)
}

// probe checks the disk and the leader periodically, until the node shuts down. On the leader, it also transfers the
// leadership if another node would serve better.
func (n *Node) probe() {
	disk := diskWatcher{disk: n.store.Disk, idle: idleSyncAfter * n.timing.Election, logger: n.config.Logger}
	leading := leadershipWatcher{n: n}

	timer := time.NewTimer(0)
	defer timer.Stop()

	for {
		changed := n.LeaderChanged()
		diskChanged := disk.check()
		id, addr, self := n.Leader()
		if n.config.Peer != nil {
			r := n.probeLeader(id, addr, self)
			n.health.probes.store(r)
			if r.unreachable {
				r.reaches = n.reachableVoters(id) // This can take a while, so the result was stored first.
				n.health.probes.store(r)
			}
			leading.check()
		}

		handedOver := id == "" && n.health.unreachable.Load() != 0
		pause := n.timing.Election / 2
		if c := n.health.latest.Load(); diskChanged || handedOver || (c != nil && !c.fault.OK()) {
			n.health.recheck()
			pause /= 2 // Notice a recovery sooner.
		}

		timer.Reset(pause)
		select {
		case <-timer.C:
		case <-changed:
		case <-n.life.down():
			return
		}
	}
}

// probeLeader asks the given leader whether it can serve. If there is no leader, it asks the voters why.
func (n *Node) probeLeader(id, addr string, self bool) leaderProbe {
	last := n.health.probes.latest()
	r := leaderProbe{leader: id, answered: time.Now(), served: last.served}
	if id != "" && n.stall.isFull() { // Raft cannot notice that the leader is gone while it waits for space.
		r.outOfSpace = n.explainNoLeader(context.Background()).outOfSpace
	}
	if self {
		return r
	}

	limit := unreachableAfter * n.timing.Election
	ctx, cancel := context.WithTimeout(context.Background(), max(askTimeout, limit))
	defer cancel()

	go n.cancelOnNewLeader(ctx, id, cancel)
	if id == "" {
		if found := n.explainNoLeader(ctx); !errors.Is(ctx.Err(), context.Canceled) {
			r.noLeader = found
		}
		return r
	}

	// Requests use another connection than the probe, and a firewall may block only new connections.
	err := n.config.Peer.Client(addr, peer.StreamRPC).Connect(ctx)
	if err == nil || errors.As(err, new(*peer.Refused)) { // A leader that is starting rejects the handshake.
		var reply peer.ProbeReply
		reply, err = n.config.Peer.Admin(addr).Probe(ctx, peer.ProbeRequest{Disk: n.disks.Own()})
		r.complaint = reply.Complaint
		r.archive = reply.AwaitsArchive
		r.diskDelay = reply.DiskDelay
		n.disks.Compare(reply.Disk)
		n.Require(reply.Required)
	}

	switch {
	case peer.Answered(err):
		// An error means that the leader's release does not support the request.
		r.answered = time.Now()
		if r.complaint == "" {
			r.served = r.answered
		}
	case id == last.leader:
		r.answered = last.answered
		r.reaches = last.reaches
	}

	r.unreachable = time.Since(r.answered) >= limit
	return r
}

// cancelOnNewLeader calls cancel when the node with the given ID is no longer the leader, unless ctx is done first.
func (n *Node) cancelOnNewLeader(ctx context.Context, id string, cancel func()) {
	defer cancel()

	for {
		changed := n.LeaderChanged()
		if now, _, _ := n.Leader(); now != id {
			return
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return
		case <-n.life.down():
			return
		}
	}
}

// Probe tells a follower whether this node can serve it. See health.Fault.
func (a admin) Probe(_ context.Context, r peer.ProbeRequest) (peer.ProbeReply, error) {
	n := a.n
	started := n.life.reached(stageStarted)
	if started {
		n.disks.Note(r.From, r.Disk)
	}
	n.health.probes.receive(r.From)

	f := n.facts()
	if !f.Started && f.Refusal == "" {
		return peer.ProbeReply{}, errors.New("the node has not joined a cluster yet")
	}

	complaint := health.Fault(f).Detail
	if !started { // An empty node may have the address of a leader that has lost its disk.
		return peer.ProbeReply{Complaint: complaint}, nil
	}

	required, _ := n.caches.invalidations.last()
	return peer.ProbeReply{
		Complaint:     complaint,
		AwaitsArchive: n.Health().Reason == peer.ReasonArchive,
		Required:      required,
		Disk:          n.disks.Own(),
		DiskDelay:     n.DiskDelay(),
	}, nil
}

// reachableVoters returns the IDs of the voters that answer this node, without asking the given leader.
func (n *Node) reachableVoters(leader string) (ids []string) {
	answers, _ := n.ask(context.Background(), slices.DeleteFunc(n.otherVoters(), func(x raft.Server) bool {
		return string(x.ID) == leader
	}))
	for _, s := range answers {
		ids = append(ids, s.Node)
	}
	return ids
}
