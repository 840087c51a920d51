package console

import (
	"strings"
	"testing"
	"time"
)

// TestQuorum covers the seconds in which a node still names a leader, and considers itself available.
func TestQuorum(t *testing.T) {
	up := Node{Voter: true}
	away := Node{Voter: true, Away: true}
	for _, c := range []struct {
		name          string
		nodes         []Node // The first is the leader.
		want, wantNot string
	}{
		{"one follower is down", []Node{up, up, away}, "still has a quorum", "no quorum"},
		{"a leader alone", []Node{up, away, away},
			"There is no quorum Voters that respond to this node: 1 of 3.", "is the leader"},
		{"a follower alone", []Node{away, up, away}, "There is no quorum", "has a quorum"},
		{"with a non-voter", []Node{up, away, away, {}, {}}, "There is no quorum", "has a quorum"},
		{"the leader is down", []Node{away, up, up}, "a is unreachable", "quorum"},
		{"a full disk", []Node{up, {Voter: true, Problem: "has a full disk"}, away}, "full disk", "has a quorum"},
	} {
		d := &Data{Now: now, Leader: "a", Nodes: c.nodes}
		for i := range d.Nodes {
			d.Nodes[i].ID = string(rune('a' + i))
		}

		if text := summaryOf(d); !strings.Contains(text, c.want) || strings.Contains(text, c.wantNot) {
			t.Errorf("%s: %s", c.name, text)
		}
		if says := newNodeRow(d, d.Nodes[1]).Says; says == "up to date" && !strings.Contains(c.want, "has a quorum") {
			t.Errorf("%s: a follower is %s", c.name, says)
		}
	}
}

func TestLastBackup(t *testing.T) {
	none := Node{ID: "a", BackupKnown: true}
	older := Node{ID: "b", BackupKnown: true, Backup: now.Add(-3 * day)}
	newer := Node{ID: "c", BackupKnown: true, Backup: now.Add(-3 * time.Hour)}
	for want, nodes := range map[string][]Node{
		"Last backup: none.": {none},
		"Last backup: 3 hours ago, on c (2026-12-01 11:03:12 UTC).":     {none, newer, older},
		"Last backup: unknown, because there is no report from d or e.": {none, {ID: "e"}, {ID: "d"}},
	} {
		if got := (&Data{Now: now, Nodes: nodes}).lastBackup(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestDifferenceIsNotHealthy(t *testing.T) {
	d := &Data{Now: now, Leader: "a", Nodes: []Node{{ID: "a", Voter: true, Differs: true}}}
	if text := summaryOf(d); !strings.Contains(text, "runbook.md#replicas-differ") {
		t.Error(text)
	}
}
