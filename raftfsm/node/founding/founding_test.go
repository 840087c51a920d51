package founding

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/peer"
)

// state is what a node of the model holds and does.
type state uint8

const (
	empty       state = iota
	emptyCalled       // An empty node that the old cluster has called.
	initialized       // Each of these four leads a cluster of its own, and has not decided yet.
	standalone
	restored
	recovered
	disturbed  // A waiting node whose volume, with the old cluster's data, has just been mounted.
	opening    // A member of the old cluster that has not started Raft.
	leaderless // A member of the old cluster, which has all three nodes as voters.
	serving    // The same, while it has a leader.
	states
)

// kinds lists the states in which a node decides.
var kinds = map[state]Kind{
	empty: Empty, emptyCalled: Empty, initialized: Unused, standalone: Standalone, restored: Restored, recovered: Survivor,
}

func (s state) isEmpty() bool { return s == empty || s == emptyCalled }

func (s state) isAlone() bool { return s >= initialized && s <= recovered }

func (s state) hasData() bool { return s > initialized }

// world is three nodes that list each other in --join.
type world struct {
	nodes  [3]state
	cut    uint // Bit 3*i+j is set if node i gets no answer from node j.
	expect int
}

// worlds yields every combination of states and of faults of the network, with each of the given --bootstrap-expect.
func worlds(expects ...int) iter.Seq[world] {
	return func(yield func(world) bool) {
		const toItself = 1<<0 | 1<<4 | 1<<8
		for _, expect := range expects {
			for n := range int(states) * int(states) * int(states) {
				k := int(states)
				nodes := [3]state{state(n % k), state(n / k % k), state(n / k / k)}
				for cut := range uint(1 << 9) {
					if cut&toItself == 0 && !yield(world{nodes, cut, expect}) {
						return
					}
				}
			}
		}
	}
}

func addr(i int) string { return fmt.Sprintf("127.0.0.%d:5533", i+1) }

func dir(i int) string { return fmt.Sprintf("/data/%d", i) }

func (w world) sees(i, j int) bool { return w.cut&(1<<(3*i+j)) == 0 }

func others(i int) []int { return []int{(i + 1) % 3, (i + 2) % 3} }

func (w world) status(i int) peer.Status {
	s := peer.Status{Node: fmt.Sprint("node", i), Instance: fmt.Sprint("process", i)}
	switch state := w.nodes[i]; {
	case state.isAlone():
		s.ClusterID, s.Leader, s.Unused = fmt.Sprint("cluster", i), s.Node, state == initialized
		s.Nodes = []peer.NodeStatus{{ID: s.Node, Addr: addr(i), Voter: true}}
	case state == disturbed:
		s.Disturbed = true
	case state >= opening:
		s.ClusterID = "old"
		for j := 0; j < 3 && state != opening; j++ {
			s.Nodes = append(s.Nodes, peer.NodeStatus{Addr: addr(j), Voter: true})
		}
		if state == serving {
			s.Leader = s.Node
		}
	}

	return s
}

func (w world) facts(i int) Facts {
	own := w.status(i)
	f := Facts{Expect: w.expect, Own: Own{
		Kind:     kinds[w.nodes[i]],
		Dir:      dir(i),
		Addr:     addr(i),
		Identity: peer.Identity{ClusterID: own.ClusterID, NodeID: own.Node},
		Instance: own.Instance,
		Release:  "delete the claim",
		Init:     "seqd init --data-dir " + dir(i),
	}}
	if w.nodes[i] == emptyCalled {
		f.Own.Caller = "a node of the old cluster"
	}

	for _, j := range others(i) {
		p := Peer{Addr: addr(j), Silent: errSilent}
		if w.sees(i, j) {
			p = Peer{Addr: addr(j), Status: w.status(j)}
		}
		f.Peers = append(f.Peers, p)
	}

	return f
}

var errSilent = errors.New("connection refused")

// anySeen reports whether a node that answers node i satisfies the condition.
func (w world) anySeen(i int, is func(state) bool) bool {
	return slices.ContainsFunc(others(i), func(j int) bool { return w.sees(i, j) && is(w.nodes[j]) })
}

// TestEveryCluster checks the invariants of the package comment for all facts of three nodes.
func TestEveryCluster(t *testing.T) {
	seen := map[Action]int{}
	for w := range worlds(0, 1, 2, 3) {
		if _, decides := kinds[w.nodes[0]]; !decides {
			continue
		}

		d := Decide(w.facts(0)) // The worlds are symmetric, so this covers every node.
		seen[d.Action]++
		if broken := w.brokenRule(0, d); broken != "" {
			t.Fatalf("node 0 of %+v: %s, but the decision is %d: %v", w, broken, d.Action, d)
		}
	}

	if len(seen) != 4 {
		t.Errorf("the model has reached only these actions: %v", seen)
	}
}

// brokenRule returns a rule that the decision of node i breaks, or "".
func (w world) brokenRule(i int, d Decision) string {
	own := w.nodes[i]
	// The function keeps reports whether both node i and node j keep their clusters.
	keeps := func(j int) bool { return d.Action == Keep && w.nodes[j].isAlone() && Decide(w.facts(j)).Action == Keep }
	leads := func(s state) bool { return s.isAlone() || s == serving }
	hasCluster := func(s state) bool { return !s.isEmpty() }

	waitsForAll := w.expect == 0 || w.expect == 3
	allEmpty := !slices.ContainsFunc(others(i), func(j int) bool { return !w.sees(i, j) || !w.nodes[j].isEmpty() })
	otherKeeps := slices.ContainsFunc(others(i), keeps)
	visibleKeeps := slices.ContainsFunc(others(i), func(j int) bool { return keeps(j) && (w.sees(i, j) || w.sees(j, i)) })
	discardsOwn := strings.Contains(d.Remedy, dir(i)+" aside")
	conditional := strings.Contains(d.Remedy, "Only if that cluster has the data") ||
		(own == restored && strings.Contains(d.Remedy, "If that cluster is serving your clients"))
	emptiesOthers := strings.Contains(d.Remedy, "with empty data directories") && !strings.Contains(d.Remedy, "Only if it is lost")

	for rule, broken := range map[string]bool{
		"an empty node joins or waits":            own.isEmpty() && d.Action != Join && d.Action != Wait,
		"only an empty node joins":                !own.isEmpty() && d.Action == Join,
		"an empty node joins if it sees a leader": own.isEmpty() && (d.Action == Join) != w.anySeen(i, leads),

		"nodes that can reach each other form one cluster": keeps(i) && visibleKeeps,
		"no node serves beside another cluster's leader":   keeps(i) && w.anySeen(i, leads),
		"a cluster that was not restored yields to any other": keeps(i) && (own == initialized || own == standalone) &&
			w.anySeen(i, hasCluster),
		"by default, only a recovery serves beside a node that it cannot see": waitsForAll && keeps(i) && own != recovered &&
			!(w.sees(i, others(i)[0]) && w.sees(i, others(i)[1])),
		"by default, only two recoveries form two clusters": waitsForAll && keeps(i) && otherKeeps && own != recovered,
		"a node serves if all others are empty":             own.isAlone() && allEmpty && !keeps(i),

		"the only data is never to be moved aside":               own.hasData() && discardsOwn && !w.anySeen(i, state.hasData),
		"data is moved aside only on a condition":                own.hasData() && discardsOwn && !conditional,
		"silent nodes are emptied only if their cluster is lost": emptiesOthers,
		"no remedy covers nodes that it has not seen":            strings.Contains(strings.ToLower(d.Remedy), "all other nodes"),
		"no remedy deletes a directory":                          strings.Contains(d.Remedy, "empty its") || strings.Contains(d.Remedy, "rm "),
		"seqd init is offered only without a sign of a cluster": strings.HasSuffix(d.Remedy, "seqd init --data-dir "+dir(i)) !=
			(own == empty && !w.anySeen(i, hasCluster)),
		"an empty node names its directory": own.isEmpty() && !strings.Contains(d.Reason, dir(i)+EmptyPhrase),
		"a node that stops has a remedy":    (d.Action == Wait || d.Action == Fail) && d.Remedy == "",
	} {
		if broken {
			return rule
		}
	}

	return ""
}

// TestDecisions covers the facts that the model lacks, and the results that its rules leave open.
func TestDecisions(t *testing.T) {
	used := sqlstate.New(sqlstate.ObjectNotInPrerequisiteState, "the archive belongs to cluster old").WithHint("Restore it.")
	objects := func(f *Facts) {
		f.Peers[0].Status.Archive = &peer.ArchiveStatus{Option: "postgres://archive", Problem: used.Message}
	}
	lacksJoin := func(f *Facts) { f.Peers[0].Status.LacksJoin = true }

	for _, c := range []struct {
		name   string
		nodes  [3]state
		change func(*Facts)
		want   Action
		text   string
	}{
		{"filled", [3]state{empty, serving}, func(f *Facts) { f.Own.Kind = Filled }, Keep, ""},
		{"old release", [3]state{empty, serving}, func(f *Facts) { f.Incompatible = errors.New("too old") }, Fail, "too old"},
		{"files copied in", [3]state{empty, serving}, func(f *Facts) { f.Own.Disturbed = errors.New("data") }, Wait, "Restart"},
		{"data nearby", [3]state{}, func(f *Facts) { f.Own.Nearby = "/data" }, Wait, "/data holds seqd's data"},
		{"a step before init", [3]state{}, func(f *Facts) { f.Own.BeforeInit = "wait" }, Wait, "start, wait, and create"},
		{"ephemeral", [3]state{}, func(f *Facts) { f.Own.Dir = "" }, Wait, "one ephemeral node without --join"},
		{"used archive", [3]state{emptyCalled, leaderless}, func(f *Facts) { f.Own.Archived = used }, Wait, "Restore it."},
		{"used archive, but a leader", [3]state{empty, serving}, func(f *Facts) { f.Own.Archived = used }, Join, addr(1)},
		{"unrelated leader", [3]state{empty, serving}, func(f *Facts) { f.Peers[0].Unrelated = used }, Wait, used.Message},
		{"one of two leaders is unrelated", [3]state{empty, standalone, serving},
			func(f *Facts) { f.Peers[0].Unrelated = used }, Join, "cluster at " + addr(2)},
		{"empty beside another's archive", [3]state{}, objects, Wait, "same archive settings"},
		{"initialized beside another's archive", [3]state{initialized}, objects, Wait, "same archive settings"},
		{"initialized with that archive", [3]state{initialized},
			func(f *Facts) { objects(f); f.Archive = "postgres://archive" }, Keep, ""},
		{"data beside another's archive", [3]state{standalone}, objects, Keep, ""},
		{"initialized beside a node without --join", [3]state{initialized}, lacksJoin, Wait, "has no --join"},
		{"data beside a node without --join", [3]state{standalone}, lacksJoin, Keep, ""},
		{"initialized beside a nested node", [3]state{initialized},
			func(f *Facts) { f.Peers[0].Status.Nearby = "/data" }, Wait, "Correct that node's --data-dir"},
		{"data beside a nested node", [3]state{standalone}, func(f *Facts) { f.Peers[0].Status.Nearby = "/data" }, Keep, ""},
		{"initialized and called", [3]state{initialized}, func(f *Facts) { f.Own.Caller = "node x" }, Wait, "called by node x"},
		{"initialized on a rejoining node", [3]state{initialized, serving, serving}, nil, Fail, dir(0) + " aside"},
		{"initialized on one of two lost nodes", [3]state{initialized, empty, leaderless}, nil, Wait, "do not run seqd init"},
		{"initialized on all nodes", [3]state{initialized, initialized, initialized}, nil, Wait, "on one node only"},
		{"growing beside an unused node", [3]state{standalone, initialized}, nil, Wait, "Stop that node"},
		{"restored beside a node without a quorum", [3]state{restored, empty, leaderless}, nil, Keep, ""},
		{"restored beside a possible quorum", [3]state{restored, leaderless, leaderless}, nil, Wait, "may still be running"},
		{"fewer nodes expected", [3]state{initialized},
			func(f *Facts) { f.Expect, f.Peers[1].Silent = 2, errSilent }, Keep, ""},
		{"alias of itself", [3]state{initialized},
			func(f *Facts) { f.Peers = append(f.Peers, Peer{Status: world{nodes: [3]state{initialized}}.status(0)}) }, Keep, ""},
		{"two addresses of one node", [3]state{initialized},
			func(f *Facts) { f.Peers[1].Status = f.Peers[0].Status }, Wait, "1 of 2"},
		{"running copy", [3]state{standalone}, func(f *Facts) {
			f.Peers[0].Status = peer.Status{ClusterID: "cluster0", Node: "node0", Instance: "other", Leader: "node0"}
		}, Fail, "copy of this data directory"},
	} {
		f := world{nodes: c.nodes}.facts(0)
		if c.change != nil {
			c.change(&f)
		}
		if d := Decide(f); d.Action != c.want || !strings.Contains(d.String(), c.text) {
			t.Errorf("%s: got action %d with %q, want %d with %q", c.name, d.Action, d, c.want, c.text)
		}
	}
}
