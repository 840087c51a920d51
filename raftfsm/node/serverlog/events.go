package serverlog

import (
	"log/slog"
	"time"

	"github.com/hashicorp/raft"
)

// Events logs two conditions: the cluster has no leader, and a follower is unreachable. It logs each condition once
// when it starts and once when it ends, whereas hashicorp/raft logs it several times per second. It is not safe for
// concurrent use.
type Events struct {
	log       *slog.Logger
	addressOf func(id string) string
	handsOver func(id string) bool
	leader    raft.ServerID
	// lost is when the leader was lost. It is zero if there is a leader, or there has never been one.
	lost time.Time
	// silent records when each unreachable follower stopped responding to this leader.
	silent map[raft.ServerID]time.Time
}

// NewEvents returns an Events that writes to log. The function addressOf returns the cluster address of a member, and
// handsOver reports whether a leader has begun a leadership transfer.
func NewEvents(log *slog.Logger, addressOf func(id string) string, handsOver func(id string) bool) *Events {
	return &Events{log: log, addressOf: addressOf, handsOver: handsOver, silent: map[raft.ServerID]time.Time{}}
}

// Observe handles one Raft observation.
func (e *Events) Observe(o raft.Observation) {
	switch x := o.Data.(type) {
	case raft.LeaderObservation:
		e.setLeader(x.LeaderID)
	case raft.FailedHeartbeatObservation:
		if _, known := e.silent[x.PeerID]; !known {
			e.silent[x.PeerID] = time.Now()
			e.log.Warn("node is unreachable",
				"node", x.PeerID,
				"address", e.addressOf(string(x.PeerID)),
				"last_contact", time.Since(x.LastContact).Round(time.Millisecond))
		}
	case raft.ResumedHeartbeatObservation:
		if since, known := e.silent[x.PeerID]; known {
			delete(e.silent, x.PeerID)
			e.log.Info("node is reachable again",
				"node", x.PeerID,
				"address", e.addressOf(string(x.PeerID)),
				"after", time.Since(since).Round(time.Millisecond))
		}
	}
}

// setLeader records the current leader, which is "" if there is none. It logs that a leader was lost or has handed
// over, and then forgets which followers were unreachable. It logs an election only after such a loss.
func (e *Events) setLeader(leader raft.ServerID) {
	switch {
	case leader == "" && e.leader != "":
		e.lost = time.Now()
		who := []any{"previous_leader", e.leader, "address", e.addressOf(string(e.leader))}
		if e.handsOver(string(e.leader)) {
			e.log.Info("leader handed over", who...)
		} else {
			e.log.Warn("leader lost", who...)
		}
		clear(e.silent) // The next leader tracks unreachable followers from scratch.
	case leader != "" && leader != e.leader && !e.lost.IsZero():
		e.log.Info("leader elected",
			"node", leader,
			"address", e.addressOf(string(leader)),
			"after", time.Since(e.lost).Round(time.Millisecond))
	}

	if leader != "" {
		e.lost = time.Time{}
	}
	e.leader = leader
}
