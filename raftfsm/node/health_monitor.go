package node

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/node/health"
	"seqd/raftfsm/peer"
)

// monitorHealth checks the node periodically until it shuts down. Each round takes a sample, acts on it, and publishes
// it. None of this does I/O, so no fault can block it.
func (n *Node) monitorHealth() {
	evidence := health.NewEvidence(n.timing.Election, time.Now())
	var unavailableSince time.Time

	timer := time.NewTimer(0)
	defer timer.Stop()

	for due := time.Now(); ; {
		changed := n.LeaderChanged()

		if late := time.Since(due); late > n.timing.Election {
			evidence.Paused(late)
		} else {
			leads := n.raft.State() == raft.Leader
			n.adaptToDisks(leads) // The sample depends on the result.

			sample := n.sample(evidence, leads)
			n.actOn(&sample)
			n.publish(sample, &unavailableSince)
		}

		pause := n.timing.Election / 2
		for _, waited := range []time.Duration{evidence.Age(time.Now()), n.store.Disk.BlockedFor()} {
			if waited < evidence.Limit() { // Check again as soon as the limit is reached.
				pause = min(pause, evidence.Limit()-waited)
			}
		}

		due = time.Now().Add(pause)
		timer.Reset(pause)

		select {
		case <-timer.C:
		case <-changed:
		case <-n.health.news:
		case <-n.life.down():
			return
		}
	}
}

// actOn takes the actions that a sample calls for.
func (n *Node) actOn(s *health.Sample) {
	n.stall.setHung(s.Disk.Blocked > 0)

	if s.Leads && !s.OnlyVoter && s.Leader.Uncommitted > resignAfter*n.timing.Election+n.disks.QuorumWait() {
		n.resign(s.Leader.Term, "log entries are not being committed")
	}

	if s.Replica.Reason == peer.ReasonDiffers {
		n.life.advance(stageReady) // No leader promotes such a node, so Open would wait forever if it is joining.
	}
}

// publish makes a sample the basis of the node's health, and logs a change. It maintains the time at which the node was
// first reported as unavailable.
func (n *Node) publish(sample health.Sample, since *time.Time) {
	now := &check{sample: sample, stranded: sample.Stranded()}
	now.fault = health.Fault(health.Facts{Started: true, Sample: &now.sample, CaughtUp: n.CaughtUp()})

	before := n.health.latest.Load()
	if before == nil {
		if now.fault.OK() && !n.facts().Contacted {
			return // The node is still starting.
		}
		before = &check{}
	}

	switch {
	case n.life.reached(stageClosing):
	case now.fault.OK() && !before.fault.OK():
		n.config.Logger.Info("cluster available again", "after", time.Since(*since).Round(time.Millisecond))
	case now.fault.Reason != before.fault.Reason, now.stranded && !before.stranded:
		n.config.Logger.Warn("cluster unavailable", "reason", now.fault.Detail, "code", now.fault.Reason)
	}

	if before.fault.OK() {
		*since = time.Now()
	}

	n.health.latest.Store(now)
	if now.fault.CutsOff() != before.fault.CutsOff() {
		n.changes.notify() // Package forward abandons its calls to the leader, or resumes them.
	}
}

// sample collects the facts that change while the node runs.
func (n *Node) sample(evidence *health.Evidence, leads bool) health.Sample {
	s := health.Sample{Node: n.name(n.identity.Node), Leads: leads, OnlyVoter: n.onlyVoter()}

	s.Disk = health.Disk{Slow: n.disks.Own().Slow, AlmostFull: n.store.Disk.WasFull(), AwaitsSpace: n.stall.isFull()}
	s.Disk.Blocked, s.Disk.Hung = evidence.Disk(time.Now(), n.store.Disk.BlockedFor(), n.disks.UsualWrite())

	if leads {
		s.Leader, s.Lapse = n.sampleLeader(evidence)
	} else {
		s.Follower, s.Lapse = n.sampleFollower(evidence)
	}

	s.Archive = n.sampleArchive()
	s.Replica = n.guard.Health()
	return s
}

func (n *Node) sampleLeader(evidence *health.Evidence) (l health.Leader, lapse time.Duration) {
	role := n.gate.role.Load()
	term := n.raft.CurrentTerm()
	last := n.raft.LastIndex()
	sending := n.config.Peer != nil && time.Now().Before(n.config.Peer.SendingUntil())

	p := health.Progress{Term: term, Commit: n.raft.CommitIndex(), DiskDelay: n.DiskDelay()}
	p.Waiting = p.Commit < last && !sending
	if role.phase == serving {
		p.Heard = n.quorumHeard(term)
	}

	l = health.Leader{Term: term, Resigned: term <= n.leader.resigned.Load(), Step: string(role.reason)}
	l.Uncommitted, lapse = evidence.Leader(time.Now(), p)
	if n.health.latest.Load() == nil {
		return l, 0 // A node that has never served is still starting, for example by applying a long log.
	}

	return l, lapse
}

func (n *Node) sampleFollower(evidence *health.Evidence) (f health.Follower, lapse time.Duration) {
	probe := n.health.probes.latest()

	hasSuccessor := probe.replaced || (probe.leader != "" && probe.leader != n.identity.Node)
	if hasSuccessor {
		if term := n.health.unreachable.Swap(0); term != 0 && probe.replaced {
			evidence.Deposed(time.Now(), term)
		}
	}

	required := n.health.backlog.overdue(evidence.Limit() + n.DiskDelay())
	f.Behind = required > n.fsm.Applied()
	f.LacksEntry = required > n.raft.LastIndex()
	f.OldFormat = n.CaughtUp() && n.belowBaseFormat()

	switch leader, _, _ := n.Leader(); leader {
	case "":
		f.NoLeader = probe.why
		f.Electing = probe.electing
	case probe.leader:
		f.Complaint = probe.complaint
		f.AwaitsArchive = probe.archive
		if probe.unreachable && n.Silence() < n.timing.Election {
			f.Unreachable = n.name(leader)
		}
	}

	return f, evidence.Follower(time.Now(), probe.served, n.raft.LastContact())
}

func (n *Node) sampleArchive() (a health.Archive) {
	if n.fsm.Archive().Phase == attachment.Fenced {
		a.Fenced = withHint(n.archiver.MayServe())
	}
	if err := n.archiver.Unrelated(); err != nil {
		a.Unrelated = withHint(err)
	}

	// The plain error only says that the leader has not tried to read the archive yet.
	if err := n.gate.role.Load().objection; err != nil && err != archive.ErrUndecided {
		a.Objection = withHint(err)
		a.Undecided = errors.Is(err, archive.ErrUndecided)
	}

	return a
}
