package status

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"seqd/raftfsm/hold"
	"seqd/raftfsm/peer"
)

// Level is the result of a health check. Its value is the exit status of "seqd health".
type Level int

// The levels, from best to worst.
const (
	Healthy     Level = iota
	Degraded          // The node serves clients, but the cluster needs attention.
	Unavailable       // The node cannot serve clients.
)

// String returns the word that scripts see.
func (l Level) String() string { return [...]string{"healthy", "degraded", "unavailable"}[l] }

// Health is a Level with its reasons.
type Health struct {
	Level    Level
	Reasons  []string // The problems found, worst first; empty if the cluster is healthy.
	Warnings []string // Limits that are nearly reached. They do not affect the level, because a restart would not help.
	summary  string   // Description of a healthy cluster.
	unknown  bool     // The node may be serving, but could not be asked. The level is Unavailable.
}

// String returns the single line that "seqd health" prints to standard output.
func (h Health) String() string {
	text := h.summary
	if len(h.Reasons) > 0 {
		text = strings.Join(h.Reasons, "; ")
	}
	if h.unknown {
		return "unknown: " + oneLine(text)
	}

	return h.Level.String() + ": " + oneLine(text)
}

// oneLine prepares a node's report for the output. A message of hashicorp/raft has IDs in place of names.
func oneLine(text string) string { return strings.Join(strings.Fields(peer.WithNames(text)), " ") }

func (h *Health) add(level Level, format string, args ...any) {
	h.Level = max(h.Level, level)
	h.Reasons = append(h.Reasons, peer.WithNames(fmt.Sprintf(format, args...)))
}

// maxLag is the replication lag, in Raft log entries, above which the cluster is degraded. A smaller lag is normal
// for short periods when the leader is busy.
const maxLag = 1000

// Check returns the health of the node at addr and of its cluster.
func Check(ctx context.Context, t *peer.Transport, addr string) (h Health) {
	v, err := Collect(ctx, t, addr)
	switch {
	case err == nil:
		return v.Health(ctx, t)
	case errors.Is(err, syscall.ECONNREFUSED):
		h.add(Unavailable,
			"nothing listens on the cluster port %s. If seqd is running, pass its cluster port with --node. "+
				"To check a server that runs with --cluster-listen off, use pg_isready, or request /readyz on the admin port (--admin-listen)", addr)
	case ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded):
		h.add(Unavailable, "the node at %s accepts connections but did not respond in time", addr)
	case peer.IsExpiry(err):
		h.unknown = true
		h.add(Unavailable, "could not get the status of the node at %s, because a certificate of the cluster port has expired or is not yet valid (%v). "+
			"The nodes keep serving as long as their connections to each other stay open, which pg_isready or /readyz shows. "+
			"Do not restart a node without a valid certificate, and see docs/runbook.md#certificate-expiry", addr, err)
	default:
		h.add(Unavailable, "could not get the status of the node at %s: %v", addr, err)
	}

	return h
}

// Health has the leader confirm that it still has a quorum, and evaluates the view.
func (v *View) Health(ctx context.Context, t *peer.Transport) Health {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()

	var reason string
	if v.Own != nil {
		reason = v.Own.Detail
	}

	var confirmation error
	if reason == "" && v.fromLeader() && v.hasQuorum() {
		addr := v.LeaderAddr
		if v.Leader == v.Contacted {
			addr = v.Address
		}
		_, confirmation = t.Admin(addr).Index(ctx)
	}

	return v.evaluate(reason, confirmation)
}

// voters returns the number of voters that respond, and the number of all voters.
func (v *View) voters() (up, all int) {
	for _, n := range v.Nodes {
		if n.Voter {
			all++
			if n.Lag != nil {
				up++
			}
		}
	}

	return up, all
}

func (v *View) hasQuorum() bool {
	up, all := v.voters()
	return up > all/2
}

// Problem says what is wrong with a member, as the rest of a sentence that starts with its name. The text is empty if
// nothing is wrong. The second result is true if the member can still serve clients.
func (v *View) Problem(n peer.NodeStatus) (text string, serves bool) {
	text, serves = v.fault(n)
	switch {
	case n.DataAtRisk == "":
		return text, serves
	case text == "":
		return dataAtRisk(n), serves
	}

	return text + ", and " + dataAtRisk(n), serves
}

func dataAtRisk(n peer.NodeStatus) string {
	return "has data at risk, because " + n.DataAtRisk + ". " + peer.DataAtRiskRemedy
}

// fault is like Problem, but omits a risk to the member's data.
func (v *View) fault(n peer.NodeStatus) (text string, serves bool) {
	health := v.healthOf(n)
	// A node that has lost commits responds, but has no lag because it does not run Raft.
	silent := n.Lag == nil && !health.HasLostCommits()
	switch {
	case silent && n.AnsweredBy != "":
		return fmt.Sprintf("is unreachable, because its address leads to node %q. If the two have swapped their addresses, restart both with their "+
			"earlier ones. Otherwise check the DNS record or the proxy of that address, and --cluster-advertise",
			peer.NameOf(n.AnsweredBy)), false
	case silent && n.ID == v.Contacted:
		return "is unreachable from the leader", false
	case silent:
		return "is down", false
	case n.DiskFull:
		return "has a full disk", false
	case health != nil && !health.OK():
		return "cannot serve: " + peer.WithNames(health.Detail), false
	case n.Disk.Slow > 0:
		return peer.SlowDisk(n.Disk.Slow), true
	case *n.Lag > maxLag:
		return fmt.Sprintf("is %d entries behind", *n.Lag), true
	}

	return "", true
}

// differences returns the distinct differences between replicas that the members have found.
func (v *View) differences() []string {
	found := []string{v.ownDifference}
	for _, n := range v.Nodes {
		found = append(found, n.Difference)
	}
	slices.Sort(found)
	return slices.DeleteFunc(slices.Compact(found), func(s string) bool { return s == "" })
}

// evaluate computes the health. The reason is the contacted node's own explanation of why it cannot serve clients,
// and confirmation is the error from the leader's check of its quorum.
func (v *View) evaluate(reason string, confirmation error) (h Health) {
	// Only the node decides whether it is unavailable, so that all signals agree. A symptom that it tolerates, such as
	// an election, is a degradation.
	symptom := Unavailable
	if v.Own != nil && v.Own.OK() {
		symptom = Degraded
	}

	// A missing leader is described from the view, which also shows whether there is a quorum.
	specific := v.Own != nil && !v.Own.OK() && v.Own.Reason != peer.ReasonNoLeader
	up, all := v.voters()
	blocked := v.archiveBlock()
	lostQuorum := false
	switch {
	case blocked != "":
		h.add(Unavailable, "%s", blocked)
	case specific, len(v.Nodes) == 0 && reason != "":
		h.add(Unavailable, "%s", reason)
	case v.ClusterID == "" || len(v.Nodes) == 0:
		h.add(Unavailable, "node %s is starting, or is waiting to join a cluster", v.name(v.Contacted))
	// Without the leader's view, the other nodes may be unreachable only from this machine. A node that has a leader
	// is therefore not reported as unavailable.
	case !v.hasQuorum() && (v.Leader == "" || v.fromLeader()):
		h.add(symptom, "no quorum: %d of %d voters are up", up, all)
		lostQuorum = true
	case v.Leader == "":
		h.add(symptom, "node %s has no leader", v.name(v.Contacted))
	case reason != "":
		h.add(Unavailable, "%s", reason)
	// The check needs a commit, which slow disks can delay beyond its timeout. They are reported below.
	case errors.Is(confirmation, context.DeadlineExceeded) &&
		slices.ContainsFunc(v.Nodes, func(n peer.NodeStatus) bool { return n.Disk.Slow > 0 }):
	case confirmation != nil:
		h.add(symptom, "the leader %s is not serving: %v", v.name(v.Leader), confirmation)
	}

	// The report alone makes no node unavailable, because it does not say which side is wrong, and outlasts the repair.
	if found := v.differences(); len(found) > 0 {
		h.add(Degraded, "replicas differ (%s): %s", strings.Join(found, ", "), peer.DifferenceRemedy)
	}
	if v.Hold {
		h.add(Degraded, "on hold after a restore or a recovery, so %s: %s", hold.Effect, hold.Remedy)
	}

	for _, n := range v.Nodes {
		if n.DataAtRisk != "" { // No other problem may hide this one, because its remedy could be a restart.
			h.add(Degraded, "node %s %s", v.name(n.ID), dataAtRisk(n))
		}

		switch problem, serves := v.fault(n); {
		case problem == "":
		case n.ID == v.Contacted && reason != "" && strings.HasSuffix(problem, reason): // Reported above.
		case blocked != "" && n.Lag != nil && !n.DiskFull && lacksLeader(v.healthOf(n)):
		case !serves && (n.ID == v.Contacted || (n.ID == v.Leader && n.DiskFull)):
			h.add(symptom, "node %s %s", v.name(n.ID), problem)
		default:
			h.add(Degraded, "node %s %s", v.name(n.ID), problem)
		}
	}

	if v.ClusterID != "" || reason == "" { // The reason of an empty node includes any problem with its archive.
		h.addArchiveProblems(v.ArchiveProblems())
	}

	atRisk := slices.ContainsFunc(v.Nodes, func(n peer.NodeStatus) bool { return n.DataAtRisk != "" })
	if lostQuorum && !atRisk { // The procedure begins by stopping all nodes.
		h.add(symptom, "start the nodes that are down, or if most have permanently lost their data, %s", hold.Restore)
	}

	h.Warnings = v.warnings()
	h.summary = fmt.Sprintf("all %d nodes are up; the leader is %s", len(v.Nodes), v.name(v.Leader))
	if len(v.Nodes) == 1 {
		h.summary = fmt.Sprintf("node %s is running as a single node", v.name(v.Leader))
	}

	return h
}
