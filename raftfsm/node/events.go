package node

import (
	"log/slog"
	"time"

	"github.com/hashicorp/raft"
)

// events logs two conditions: the cluster has no leader, and a follower is unreachable. It logs each condition once
// when it starts and once when it ends, whereas hashicorp/raft logs it several times per second. Only the
// handleObservations goroutine uses this type.
type events struct {
	log       *slog.Logger
	addressOf func(id string) string // Returns the cluster address of a member.
	leader    raft.ServerID
	lost      time.Time                   // When the leader was lost; zero if there is a leader, or there has never been one.
	silent    map[raft.ServerID]time.Time // When each unreachable follower stopped responding to this leader.
}

func newEvents(log *slog.Logger, addressOf func(id string) string) *events {
	return &events{log: log, addressOf: addressOf, silent: map[raft.ServerID]time.Time{}}
}

// observe handles one Raft observation.
func (e *events) observe(o raft.Observation) {
	switch x := o.Data.(type) {
	case raft.LeaderObservation:
		e.leads(x.LeaderID)
	case raft.FailedHeartbeatObservation:
		if _, known := e.silent[x.PeerID]; !known {
			e.silent[x.PeerID] = time.Now()
			e.log.Warn("node is unreachable", "node", x.PeerID, "address", e.addressOf(string(x.PeerID)), "last_contact", time.Since(x.LastContact).Round(time.Millisecond))
		}
	case raft.ResumedHeartbeatObservation:
		if since, known := e.silent[x.PeerID]; known {
			delete(e.silent, x.PeerID)
			e.log.Info("node is reachable again", "node", x.PeerID, "address", e.addressOf(string(x.PeerID)), "after", time.Since(since).Round(time.Millisecond))
		}
	}
}

func (e *events) leads(leader raft.ServerID) {
	switch {
	case leader == "" && e.leader != "":
		e.lost = time.Now()
		e.log.Warn("leader lost", "previous_leader", e.leader, "address", e.addressOf(string(e.leader)))
		clear(e.silent) // The next leader tracks unreachable followers from scratch.
	case leader != "" && leader != e.leader && !e.lost.IsZero():
		e.log.Info("leader elected", "node", leader, "address", e.addressOf(string(leader)), "after", time.Since(e.lost).Round(time.Millisecond))
	}
	if leader != "" {
		e.lost = time.Time{}
	}
	e.leader = leader
}

// onlyForDebugging lists the warnings of hashicorp/raft that seqd downgrades to DEBUG level. Some of them duplicate
// a clearer message from seqd. The others accompany every leader change and are useful only for debugging
// elections.
var onlyForDebugging = map[string]bool{
	"failed to contact": true,
	"failed to contact quorum of nodes, stepping down":           true,
	"found temporary snapshot":                                   true, // The snapshot is still being written.
	"failed to heartbeat to":                                     true,
	"failed to appendEntries to":                                 true,
	"failed to make requestVote RPC":                             true,
	"failed to decode incoming command":                          true,
	"failed to flush response":                                   true,
	"heartbeat timeout reached, starting election":               true,
	"Election timeout reached, restarting election":              true,
	"new leader elected, stepping down":                          true,
	"peer has newer term, stopping replication":                  true,
	"appendEntries rejected, sending older logs":                 true,
	"previous log term mis-match":                                true,
	"failed to get previous log":                                 true,
	"clearing log suffix":                                        true,
	"rejecting vote request since we have a leader":              true,
	"rejecting vote request since our last term is greater":      true,
	"rejecting vote request since our last index is greater":     true,
	"rejecting pre-vote request since we have a leader":          true,
	"rejecting pre-vote request since our last term is greater":  true,
	"rejecting pre-vote request since our last index is greater": true,
	"duplicate requestVote from":                                 true,
	"not part of stable configuration, aborting election":        true,
	"heartbeat timeout reached, not part of a stable configuration or a non-voter, not triggering a leader election": true,
}
