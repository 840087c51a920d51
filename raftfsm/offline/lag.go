package offline

import (
	"slices"
	"strings"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/lease"
	"seqd/raftfsm/peer"
)

// Lag describes the nodes that a committed change is still waiting for.
type Lag struct {
	Nodes []string      // Node IDs; empty if the wait is over, or if the leader has not named the nodes yet.
	Left  time.Duration // Time until the last of their leases expires.
}

// WorstLag returns the Lag to assume before the leader has answered.
func WorstLag(w codec.OfflineWait) Lag { return Lag{Left: lease.WithMargin(Period(w.Seconds))} }

// Notice returns the message for a client whose statement is waiting.
func (l Lag) Notice() *sqlstate.Error {
	return sqlstate.Noticef(sqlstate.SuccessfulCompletion, "waiting up to %s for %s to confirm the change",
		l.left(), l.names()).
		WithDetail("The change is committed. If a sequence has the option \"offline\", an unreachable node can return values " +
			"that it cached before the change, until the period set by that option has passed.")
}

// Error returns the error for a wait that the given cause has interrupted. The cause is not wrapped, so that no caller
// can mistake the error for a cancellation without effect.
func (l Lag) Error(cause error) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.StatementCompletionUnknown, "stopped waiting for %s to confirm the change: %s",
		l.names(), sqlstate.From(cause).Message).
		WithDetail("The change is committed, but %s may return values that were cached before the change. "+
			"This affects only sequences with the option \"offline\", and lasts at most %s.", l.names(), l.left()).
		WithHint("You do not need to repeat the change. It takes full effect within %s, or as soon as all nodes have confirmed it to the leader.", l.left())
}

func (l Lag) names() string {
	var quoted []string
	for _, id := range l.Nodes {
		if name := peer.Name(id, ""); !slices.Contains(quoted, name) { // A replaced member has its successor's name.
			quoted = append(quoted, name)
		}
	}

	switch len(quoted) {
	case 0:
		return "the other nodes"
	case 1:
		return "node " + quoted[0]
	}

	return "nodes " + strings.Join(quoted, ", ")
}

// left returns the remaining time, rounded up to a whole second.
func (l Lag) left() time.Duration { return (max(l.Left, 1) + time.Second - 1).Truncate(time.Second) }
