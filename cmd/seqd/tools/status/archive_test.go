package status

import (
	"errors"
	"strings"
	"testing"
	"time"

	"seqd/raftfsm/peer"
)

// archived is like threeNodes, with an archive. The arguments are the problems of the first nodes.
func archived(problems ...string) *View {
	v := threeNodes()
	for i := range v.Nodes {
		a := &peer.ArchiveStatus{
			State:  peer.ArchiveAttached,
			Target: "pg",
			Option: "pg",
			Margin: 500,
			Age:    300 * time.Millisecond,
		}
		if i < len(problems) && problems[i] != "" {
			a.Problem = problems[i]
			a.Remedy = "Fix it."
		}
		v.Nodes[i].Archive = a
	}

	v.Own, v.Archive, v.ownArchive = &peer.Health{}, v.Nodes[0].Archive, v.Nodes[1].Archive
	return v
}

func TestArchiveHealth(t *testing.T) {
	outage := archived("down for 7s", "down for 8s", "no flag")
	outage.Archive.Unavailable = true
	outage.Nodes[2].Archive.Option = ""
	fenced := archived("fenced", "fenced", "fenced")
	fenced.Archive.State = peer.ArchiveFenced
	*fenced.Own = peer.Health{Reason: peer.ReasonFenced, Detail: "fenced"}

	for i := range fenced.Nodes {
		fenced.Nodes[i].Health = fenced.Own
	}

	waiting := archived("unconfirmed", "cannot read")
	waiting.Nodes[0].Health = &peer.Health{Reason: peer.ReasonArchive, Detail: "unconfirmed. Fix it"}
	waiting.Own = &peer.Health{Reason: peer.ReasonStarting, Detail: "catching up"}
	waiting.Nodes[2].Lag = nil
	oldLeader := threeNodes()
	oldLeader.Own = &peer.Health{}
	oldLeader.ownArchive = &peer.ArchiveStatus{Problem: "denied"}

	for want, v := range map[string]*View{
		`healthy: all 3 nodes are up; the leader is "a" at h1:1`:           archived(),
		`degraded: node "c" at h3:1: denied. Fix it`:                       archived("", "", "denied"),
		`degraded: nodes "b" at h2:1, "c" at h3:1: denied. Fix it`:         archived("", "denied", "denied"),
		`degraded: denied. Fix it`:                                         archived("denied", "denied", "denied"),
		`degraded: down for 7s. Fix it; node "c" at h3:1: no flag. Fix it`: outage,
		`degraded: node "b" at h2:1: denied`:                               oldLeader,
		`unavailable: unconfirmed. Fix it; node "c" at h3:1 is down`:       waiting,
		`unavailable: fenced. Fix it`:                                      fenced,
	} {
		if got := v.evaluate(v.Own.Detail, nil).String(); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestPrintArchive(t *testing.T) {
	output := func(v *View) string {
		var out strings.Builder
		if err := errors.Join(v.Print(&out), v.PrintJSON(&out, Health{})); err != nil {
			t.Fatal(err)
		}
		return oneLine(out.String())
	}

	v := archived("", "", "denied")
	if got := output(v); !strings.Contains(got, "age 0.3s (may be outdated)") {
		t.Errorf("before the node has replayed its Raft log: %s", got)
	}

	v.Commit = 1
	got := output(v)
	for _, want := range []string{`archive: attached, pg, margin 500, age 0.3s problem: node "c" at h3:1: denied`,
		`"archive": { "state": "attached", "target": "pg", "margin": 500, "age_seconds": 0.3 }`} {
		if !strings.Contains(got, want) {
			t.Errorf("want %s in: %s", want, got)
		}
	}

	if got := output(threeNodes()); strings.Contains(got, "archive") {
		t.Errorf("without an archive: %s", got)
	}
}
