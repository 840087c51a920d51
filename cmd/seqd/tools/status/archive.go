package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"seqd/raftfsm/peer"
)

// archiveReport is the view that one node has of the archive.
type archiveReport struct {
	node string
	*peer.ArchiveStatus
}

// archiveReports returns one report for each node that has one. The leader's is the first, if the leader responds.
func (v *View) archiveReports() (all []archiveReport) {
	add := func(node string, a *peer.ArchiveStatus) {
		if a != nil && !slices.ContainsFunc(all, func(r archiveReport) bool { return r.node == node }) {
			all = append(all, archiveReport{node, a})
		}
	}

	add(v.Node, v.Archive)
	add(v.Contacted, v.ownArchive)
	for _, n := range v.Nodes {
		add(n.ID, n.Archive)
	}

	return all
}

// ArchiveProblem is a problem with the archive that one or more nodes report.
type ArchiveProblem struct {
	Text   string // In the style of peer.Health.Detail. It names the nodes, unless the whole cluster has the problem.
	Remedy string // Full sentences; may be empty.
	Outage bool   // The cluster cannot write to the archive.

	own string // If only one node has the problem, this is Text without that node's name.
}

// ArchiveProblems returns the distinct problems with the archive.
func (v *View) ArchiveProblems() (problems []ArchiveProblem) {
	reports := v.archiveReports()
	// Each node describes an outage differently, and only the leader knows why its writes fail.
	hasOutage := len(reports) > 0 && (reports[0].Unavailable || v.archiveBlock() != "")
	if hasOutage {
		first := reports[0]
		reports = slices.DeleteFunc(reports, func(r archiveReport) bool { return r.Option == first.Option })
		if first.Problem != "" {
			problems = append(problems, ArchiveProblem{
				Text:   first.Problem,
				Remedy: first.Remedy,
				Outage: first.Unavailable,
			})
		}
	}

	nodes := map[string][]string{}
	for _, r := range reports {
		nodes[r.Problem] = append(nodes[r.Problem], v.name(r.node))
	}

	for _, r := range reports {
		names := nodes[r.Problem]
		delete(nodes, r.Problem)

		isRepeated := len(names) == 0
		if r.Problem == "" || isRepeated {
			continue
		}

		p := ArchiveProblem{Text: r.Problem, Remedy: r.Remedy}
		switch {
		case len(names) >= len(v.Nodes):
			// The whole cluster has the problem, so the text names no node.
		case len(names) == 1:
			p.own = p.Text
			p.Text = "node " + names[0] + ": " + p.Text
		default:
			p.Text = "nodes " + strings.Join(names, ", ") + ": " + p.Text
		}

		problems = append(problems, p)
	}

	return problems
}

// withRemedy appends the remedy to a text. The result has no final period, because further reasons may follow.
func (p ArchiveProblem) withRemedy(text string) string {
	if remedy := strings.TrimSuffix(p.Remedy, "."); !strings.Contains(text, remedy) {
		return text + ". " + remedy
	}
	return text
}

// archiveBlock returns the reason why the archive keeps the cluster, including the contacted node, from serving, or "".
func (v *View) archiveBlock() string {
	if !lacksLeader(v.Own) {
		return ""
	}

	decidingNode := cmp.Or(v.Leader, v.Contacted)
	for _, n := range v.Nodes {
		if h := v.healthOf(n); n.ID == decidingNode && isBlockedByArchive(h) {
			return h.Detail
		}
	}

	return ""
}

// isBlockedByArchive reports whether the archive keeps a node from serving.
func isBlockedByArchive(h *peer.Health) bool {
	return h != nil && (h.Reason == peer.ReasonArchive || h.Reason == peer.ReasonFenced)
}

// lacksLeader reports whether a leader that does not serve is enough to explain a node's health.
func lacksLeader(h *peer.Health) bool {
	if h == nil {
		return false
	}

	switch h.Reason {
	case peer.ReasonArchive, peer.ReasonFenced, peer.ReasonStarting, peer.ReasonNoLeader, peer.ReasonCannotCommit:
		return true
	}
	return false
}

// addArchiveProblems never makes a node unavailable. During an outage, a health check would restart the node, which
// could then not serve until the archive is back.
func (h *Health) addArchiveProblems(problems []ArchiveProblem) {
	for _, p := range problems {
		mentionsProblem := func(reason string) bool { return strings.Contains(reason, cmp.Or(p.own, p.Text)) }
		if i := slices.IndexFunc(h.Reasons, mentionsProblem); i >= 0 {
			h.Reasons[i] = p.withRemedy(h.Reasons[i])
		} else {
			h.add(Degraded, "%s", p.withRemedy(p.Text))
		}
	}
}

// archive describes the archive in the output of "seqd cluster status". A nil field means that the value is unknown.
type archive struct {
	State   peer.ArchiveState `json:"state"`
	Target  string            `json:"target"`
	Margin  *uint64           `json:"margin"`
	Age     *float64          `json:"age_seconds"`
	pending string
}

// describeArchive returns nil if neither the cluster nor any node has an archive.
func (v *View) describeArchive() *archive {
	reports := v.archiveReports()
	if len(reports) == 0 {
		return nil
	}

	r := reports[0]
	a := &archive{State: r.State, Target: cmp.Or(r.Target, r.Option), pending: r.Pending}
	if r.State == peer.ArchiveAttached {
		a.Margin = &r.Margin
		a.Age = new(r.Age.Round(time.Millisecond).Seconds())
	}

	return a
}

// String returns the text of the line "archive".
func (a *archive) String() string {
	switch {
	case a.pending != "":
		return fmt.Sprintf("%s, %s (waiting: %s)", a.State, a.Target, oneLine(a.pending))
	case a.Age == nil:
		return fmt.Sprintf("%s, %s", a.State, a.Target)
	}

	return fmt.Sprintf("%s, %s, margin %d, age %.1fs", a.State, a.Target, *a.Margin, *a.Age)
}
