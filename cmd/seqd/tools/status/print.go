package status

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"seqd/raftfsm/peer"
)

// Print writes the output of "seqd cluster status". Scripts parse it, so add new columns only at the end.
func (v *View) Print(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	lease := "none"
	if v.LeaseHolder != "" {
		lease = fmt.Sprintf("%s, %s left", peer.NameOf(v.LeaseHolder), v.LeaseLeft.Round(10*time.Millisecond))
	}

	var caveat string
	committed := fmt.Sprint(v.Commit)
	applied := fmt.Sprint(v.Applied)
	format := fmt.Sprint(max(1, v.Format))
	if v.ClusterID == "" {
		format = "none yet"
	} else if v.Commit == 0 {
		// After a restart, a node replays its Raft log only when a leader has told it which entries are committed.
		committed = "unknown until this node hears from a leader"
		applied = "unknown"
		format = "unknown"
		caveat = " (may be outdated)"
	}

	for _, row := range [][2]string{
		{"cluster", cmp.Or(v.ClusterID, "none yet")},
		{"leader", cmp.Or(peer.NameOf(v.Leader), "none")},
		{"term", fmt.Sprint(v.Term)},
		{"committed", committed},
		{"applied", applied},
		{"lease", lease},
		{"format", fmt.Sprintf("%s (this node supports up to %d)", format, v.Version)},
		{"as seen by", v.Describe(v.Node)},
	} {
		fmt.Fprintf(w, "%s:\t%s\n", row[0], row[1])
	}

	if a := v.describeArchive(); a != nil {
		fmt.Fprintf(w, "archive:\t%s%s\n", a, caveat)
	}

	for _, p := range v.ArchiveProblems() {
		if !strings.Contains(v.archiveBlock(), p.Text) {
			fmt.Fprintf(w, "problem:\t%s\n", oneLine(p.withRemedy(p.Text)))
		}
	}

	members := v.Nodes
	if len(members) == 0 { // A node that is starting knows no members.
		members = []peer.NodeStatus{{ID: v.Contacted}}
	}

	for _, member := range members {
		if health := v.healthOf(member); health != nil && !health.OK() {
			fmt.Fprintf(w, "unavailable:\t%s (%s): %s\n", peer.NameOf(member.ID), health.Reason, oneLine(health.Detail))
		}
		if member.DataAtRisk != "" || member.AnsweredBy != "" { // The table below shows the other problems.
			problem, _ := v.Problem(member)
			fmt.Fprintf(w, "problem:\tnode %s %s\n", v.name(member.ID), oneLine(problem))
		}
	}

	if err := w.Flush(); err != nil || len(v.Nodes) == 0 {
		return err
	}

	fmt.Fprint(w, "\nNODE\tADDRESS\tROLE\tLAG\tFORMAT\tRELEASE\tSTATE\n")

	for _, member := range v.Nodes {
		n := v.describe(member)
		lag := "unknown"
		if n.DiskFull {
			n.Role += ", DISK FULL"
		}
		if n.Lag != nil {
			lag = fmt.Sprint(*n.Lag)
		}

		maxFormat := "unknown"
		if n.MaxFormat > 0 {
			maxFormat = fmt.Sprint(n.MaxFormat)
		}

		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", n.ID, n.Address, n.Role, lag,
			maxFormat, cmp.Or(member.Release, "unknown"), n.State)
	}

	return w.Flush()
}

// report is the output of "seqd cluster status --json". The field names are a stable format.
type report struct {
	Health        string   `json:"health"`
	Reasons       []string `json:"reasons"`
	Cluster       *string  `json:"cluster"`
	Leader        *string  `json:"leader"`
	LeaderAddress *string  `json:"leader_address"`
	Term          uint64   `json:"term"`
	Committed     uint64   `json:"committed"`
	Applied       uint64   `json:"applied"`
	Format        int      `json:"format"`
	SeenBy        string   `json:"seen_by"`
	Nodes         []node   `json:"nodes"`
	Archive       *archive `json:"archive,omitempty"`
	Warnings      []string `json:"warnings,omitempty"`
}

// node describes a member. A nil field means that the value is unknown.
type node struct {
	ID          string     `json:"id"`
	Address     string     `json:"address"`
	Role        string     `json:"role"`
	State       string     `json:"state"`
	Lag         *int64     `json:"lag"`
	DiskFull    bool       `json:"disk_full"`
	Release     *string    `json:"release"`
	MaxFormat   int        `json:"max_format"`
	Started     *time.Time `json:"started"`
	LastContact *time.Time `json:"last_contact"`
	// These fields are the node's own answer to whether it can allocate values.
	Serving *bool        `json:"serving"`
	Reason  *peer.Reason `json:"unavailable_reason"`
	Message *string      `json:"unavailable_message"`
	// RaftID identifies the member's data directory, whereas ID is its name.
	RaftID string `json:"raft_id"`
	// DataAtRisk says why the node could not restart with its data. It is absent if no such risk is known.
	DataAtRisk string `json:"data_at_risk,omitempty"`
}

func (v *View) describe(member peer.NodeStatus) node {
	n := node{
		ID:          peer.NameOf(member.ID),
		RaftID:      member.ID,
		Address:     member.Addr,
		Role:        "voter",
		State:       "up",
		DiskFull:    member.DiskFull,
		Release:     nullIfZero(member.Release),
		MaxFormat:   member.Version,
		DataAtRisk:  member.DataAtRisk,
		Started:     nullIfZero(member.Started.UTC()),
		LastContact: nullIfZero(member.Heard.UTC()),
	}
	switch {
	case member.ID == v.Leader:
		n.Role = "leader"
	case !member.Voter:
		n.Role = "non-voter"
	}

	if member.Lag == nil {
		n.State = "down"
	}
	if health := v.healthOf(member); health != nil {
		n.Serving = new(health.OK())
		n.Reason = nullIfZero(health.Reason)
		n.Message = nullIfZero(peer.WithNames(health.Detail))
	}
	if v.fromLeader() {
		n.Lag = member.Lag
	}

	return n
}

func nullIfZero[T comparable](value T) *T {
	var zero T
	if value == zero {
		return nil
	}
	return &value
}

// PrintJSON writes the output of "seqd cluster status --json".
func (v *View) PrintJSON(out io.Writer, h Health) error {
	r := report{
		Health:        h.Level.String(),
		Reasons:       append([]string{}, h.Reasons...),
		Cluster:       nullIfZero(v.ClusterID),
		Leader:        nullIfZero(peer.NameOf(v.Leader)),
		LeaderAddress: nullIfZero(v.LeaderAddr),
		Term:          v.Term,
		Committed:     v.Commit,
		Applied:       v.Applied,
		Format:        max(1, v.Format),
		SeenBy:        peer.NameOf(v.Node),
		Nodes:         []node{},
		Archive:       v.describeArchive(),
		Warnings:      h.Warnings,
	}
	for _, member := range v.Nodes {
		r.Nodes = append(r.Nodes, v.describe(member))
	}

	e := json.NewEncoder(out)
	e.SetIndent("", "  ")
	return e.Encode(r)
}
