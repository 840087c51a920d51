package console

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"seqd/protocol/phrase"
)

type nodeRow struct{ ID, Address, Role, State, Says, About string }

// voters returns the number of voters that pass a test, and the number of all voters.
func (d *Data) voters(test func(Node) bool) (passed, all int) {
	for _, n := range d.Nodes {
		if n.Voter {
			all++
			if test(n) {
				passed++
			}
		}
	}

	return passed, all
}

// noQuorum returns a sentence if too few voters respond, and otherwise "". Raft notices that only after a timeout, so
// the node may still name a leader and consider itself available.
func (d *Data) noQuorum() string {
	up, all := d.voters(func(n Node) bool { return !n.Away })
	if all == 0 || up > all/2 {
		return ""
	}
	return fmt.Sprintf("Voters that respond to this node: %d of %d.", up, all)
}

// hasLeader reports whether the leader responds, and is in contact with a quorum. Only then is it known whether the
// other nodes are up to date.
func (d *Data) hasLeader() bool {
	away, _ := d.voters(func(n Node) bool { return n.Away && n.ID == d.Leader })
	return d.Leader != "" && away == 0 && d.noQuorum() == ""
}

// describeCluster returns the last sentences of the summary.
func (d *Data) describeCluster() []string {
	if !d.hasLeader() {
		return nil
	}
	if len(d.Nodes) <= 1 {
		return []string{"This server is running as a single node."}
	}

	says := []string{fmt.Sprintf("%s is the leader of a %d-node cluster.", d.name(d.Leader), len(d.Nodes))}
	serving, all := d.voters(func(n Node) bool { return !n.Away && (n.Problem == "" || n.Serves) })
	if d.UnavailableReason == "" && serving < all && serving > all/2 {
		says = append(says, "The cluster still has a quorum.")
	}

	return says
}

// lastBackup returns sentences about the newest backup of all nodes.
func (d *Data) lastBackup() string {
	var newest Node
	var unknown []string
	for _, n := range d.Nodes {
		if !n.BackupKnown {
			unknown = append(unknown, n.ID)
		} else if n.Backup.After(newest.Backup) {
			newest = n
		}
	}

	slices.Sort(unknown)
	silent := phrase.List(unknown, " or ")
	switch at := newest.Backup; {
	case !at.IsZero():
		text := "Last backup: " + span(d.Now.Sub(at)) + " ago, on " + newest.ID +
			" (" + at.UTC().Format(time.DateTime) + " UTC)."
		if len(unknown) > 0 {
			text += " There is no report from " + silent + "."
		}
		return text
	case len(unknown) > 0:
		return "Last backup: unknown, because there is no report from " + silent + "."
	}

	return "Last backup: none."
}

func newNodeRow(d *Data, n Node) nodeRow {
	v := nodeRow{ID: n.ID, Address: n.Address, Role: "follower", State: good}
	leaderless := d.Leader == "" || d.noQuorum() != ""
	switch {
	case !n.Voter:
		v.Role = "non-voter"
	case leaderless:
		v.Role = ""
	case n.ID == d.Leader:
		v.Role = "leader"
	}

	switch {
	case n.Away:
		v.State = bad
		v.Says = "is unreachable"
		if !n.Heard.IsZero() {
			v.Says = "has been unreachable for " + span(d.Now.Sub(n.Heard))
		}
	case n.Problem != "" && n.Serves:
		v.State = warn
		v.Says = n.Problem
	case n.Problem != "":
		v.State = bad
		v.Says = n.Problem
	case leaderless:
		v.State = warn
		v.Says = "is waiting for a leader"
	case d.hasLeader() && n.ID != d.Leader:
		v.Says = "up to date"
	}

	var about []string
	if n.Release != "" {
		about = append(about, n.Release)
	}
	if !n.Started.IsZero() {
		about = append(about, "up "+span(d.Now.Sub(n.Started)))
	}

	v.About = strings.Join(about, ", ")
	return v
}
