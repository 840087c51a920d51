package status

import (
	"errors"
	"strings"
	"testing"

	"seqd/raftfsm/peer"
)

// threeNodes returns the view of a healthy cluster whose leader is a, through the follower b.
func threeNodes() *View {
	v := &View{Contacted: "b", Address: "h2:1", Status: peer.Status{ClusterID: "x", Node: "a", Leader: "a", LeaderAddr: "h1:1"}}
	for _, n := range [][2]string{{"a", "h1:1"}, {"b", "h2:1"}, {"c", "h3:1"}} {
		v.Nodes = append(v.Nodes, peer.NodeStatus{ID: n[0], Addr: n[1], Voter: true, Lag: new(int64)})
	}
	return v
}

func TestEvaluate(t *testing.T) {
	for want, change := range map[string]func(*View){
		`healthy: all 3 nodes are up; the leader is "a" at h1:1`:       func(v *View) { *v.Nodes[2].Lag = maxLag },
		`degraded: node "c" at h3:1 is 1001 entries behind`:            func(v *View) { *v.Nodes[2].Lag = maxLag + 1 },
		`degraded: node "c" at h3:1 is down`:                           func(v *View) { v.Nodes[2].Lag = nil },
		`degraded: node "c" at h3:1 has a full disk`:                   func(v *View) { v.Nodes[2].DiskFull = true },
		`unavailable: node "a" at h1:1 has a full disk`:                func(v *View) { v.Nodes[0].DiskFull = true },
		`unavailable: node "b" at h2:1 has a full disk`:                func(v *View) { v.Nodes[1].DiskFull = true },
		`unavailable: node "b" at h2:1 is unreachable from the leader`: func(v *View) { v.Nodes[1].Lag = nil },
		`unavailable: node "b" at h2:1 has no leader`:                  func(v *View) { v.Node, v.Leader = "b", "" },
		`unavailable: node "b" at h2:1 is starting`:                    func(v *View) { v.Status = peer.Status{Node: "b"} },
		// Only the contacted node is reachable from this machine, and it has a leader.
		`degraded: node "a" at h1:1 is down; node "c"`: func(v *View) { v.Node, v.Nodes[0].Lag, v.Nodes[2].Lag = "b", nil, nil },
		`unavailable: no quorum: 1 of 2 voters are up; node "c"`: func(v *View) {
			v.Nodes[1].Voter, v.Nodes[2].Lag = false, nil
		},
	} {
		v := threeNodes()
		change(v)
		if got := v.evaluate("", nil).String(); !strings.HasPrefix(got, want) {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	if got := threeNodes().evaluate("a write\nis blocked", nil).String(); got != "unavailable: a write is blocked" {
		t.Error(got)
	}
	if h := threeNodes().evaluate("", errors.New("timeout")); h.Level != Unavailable {
		t.Error(h)
	}
}
