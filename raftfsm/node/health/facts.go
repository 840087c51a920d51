package health

import (
	"time"

	"seqd/raftfsm/peer"
)

// Facts is everything on which a node's health depends. Each text is in the form of peer.Health.Detail, and is empty if
// it does not apply.
type Facts struct {
	LostCommits string // The proof that the cluster has lost commits.
	Stopping    bool   // A shutdown has begun.
	Choosing    bool   // The node is deciding whether to leave its one-node cluster. Clients cannot connect yet.
	Refusal     string // Why the node does not start Raft.
	Started     bool   // Raft has started.

	// Sample is the result of the latest periodic check. It is nil until the node has first served, heard from a
	// leader, or had a fault.
	Sample *Sample
	// Contacted is true if the node has served or heard from a leader. It matters only if Sample is nil.
	Contacted bool

	CaughtUp       bool   // The node has caught up with its cluster, or served as its leader.
	ArchiveUnready string // Why the cluster would stop if all voters had this node's archive settings.
}

// Sample holds the facts that a running node collects periodically. The zero value has no fault.
type Sample struct {
	Node             string // The node's name and address.
	Leads, OnlyVoter bool

	// Replica is the result of comparing the node's data with that of the others. See containment.Guard.Health.
	Replica peer.Health
	Disk    Disk
	Archive Archive

	// Lapse is the age of the latest evidence that the node can serve. It is 0 while that evidence is recent.
	Lapse    time.Duration
	Leader   Leader   // Valid if Leads is true.
	Follower Follower // Valid if Leads is false.
}

var noFaults Sample

// Disk describes the disk that holds the node's Raft log.
type Disk struct {
	Blocked     time.Duration // How long a write has been blocked; 0 unless that is too long for a leader.
	Hung        bool          // A write has been blocked too long even for a follower, and the disk has not recovered.
	Slow        time.Duration // See peer.SyncTimes.
	AlmostFull  bool          // The node rejects new writes, to keep space for a snapshot.
	AwaitsSpace bool          // A write has failed, and is repeated until there is space.
}

// Archive describes what the archive says about the node.
type Archive struct {
	Fenced    string // The archive has newer data than the cluster.
	Unrelated string // The archive in the node's settings belongs to another cluster.
	Objection string // The archive's reason for keeping this leader from serving.
	Undecided bool   // The objection is only that the archive could not be read yet.
}

// Leader describes a node that is Raft's leader.
type Leader struct {
	Term        uint64
	Uncommitted time.Duration // How long entries have been waiting without any commit; 0 unless that is too long.
	Resigned    bool          // The node no longer sends heartbeats.
	Step        string        // What the node does instead of serving. It completes the sentence "the node is …".
}

// Follower describes a node that is not Raft's leader.
type Follower struct {
	Behind     bool // Statements have waited too long for the node to apply a log entry.
	LacksEntry bool // That entry is not in the node's log.
	// OldFormat is true if the node has caught up, but its leader has not raised the cluster to engine.BaseFormat.
	OldFormat bool

	Unreachable   string // The name of a leader whose heartbeats arrive, but which does not answer this node.
	Complaint     string // The leader's reason why it cannot serve.
	AwaitsArchive bool   // That reason is peer.ReasonArchive.

	NoLeader string // Why the node has no leader.
	Electing bool   // A quorum is reachable, and none of its members has a leader.
}

// isBlocked reports whether a blocked write is the node's fault. A follower that otherwise works still forwards
// requests, so it gets more time.
func (s *Sample) isBlocked() bool {
	return s.Disk.Blocked > 0 && (s.Leads || s.Disk.Hung || s.hasClusterFault())
}

func (s *Sample) isHungFollower() bool { return s.Disk.Hung && !s.Leads }

func (s *Sample) isFull() bool { return s.Disk.AlmostFull || s.Disk.AwaitsSpace }

func (s *Sample) hasWrongArchive() bool { return s.Archive.Unrelated != "" && !s.Leads }

// awaitsArchive reports whether the archive keeps this leader from serving. A node that has served gets as much time as
// for a failover. A starting node reports a definite objection at once.
func (s *Sample) awaitsArchive(caughtUp bool) bool {
	atOnce := !caughtUp && !s.Archive.Undecided
	return s.Leads && s.Archive.Objection != "" && (atOnce || s.hasReplicationFault())
}

// hasReplicationFault reports whether Raft alone shows that the node cannot serve.
func (s *Sample) hasReplicationFault() bool {
	if s.Leads {
		return s.Lapse > 0 || s.Leader.Uncommitted > 0
	}
	return s.Lapse > 0 || s.Follower.Behind
}

// hasClusterFault reports whether the node has a fault that concerns neither its disk nor a difference
// between replicas.
func (s *Sample) hasClusterFault() bool {
	return s.Archive.Fenced != "" || s.hasWrongArchive() || s.hasReplicationFault()
}

// hasOtherFault reports whether the node has a fault besides a difference between replicas.
func (s *Sample) hasOtherFault() bool {
	return s.isBlocked() || s.isHungFollower() || s.isFull() || s.hasClusterFault()
}
