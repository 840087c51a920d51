package archive

import (
	"testing"

	"seqd/raftfsm/archive/attachment"
)

// allGrounds yields every combination of the inputs of the decision to serve.
func allGrounds(yield func(grounds) bool) {
	for phase := attachment.None; phase <= attachment.Superseded; phase++ {
		for bits := range 1 << 12 {
			g := grounds{phase: phase}
			reverted := false
			for i, field := range []*bool{
				&g.decided, &g.verified, &g.polled, &reverted, &g.unreadable, &g.foreign, &g.superseded,
				&g.leads, &g.hasStore, &g.named, &g.followed, &g.unrelated,
			} {
				*field = bits>>i&1 == 1
			}

			if reverted {
				g.reverted = "B"
			}
			if g.phase == attachment.Attached && g.named && !g.hasStore {
				continue // A node without the option names no archive.
			}
			if !yield(g) {
				return
			}
		}
	}
}

// TestEveryVerdict checks the rules that the package comment states, for all grounds.
func TestEveryVerdict(t *testing.T) {
	seen := map[verdict]bool{}
	for g := range allGrounds {
		v := g.verdict()
		seen[v] = true
		attached := g.phase == attachment.Attached
		serves := v == permitted
		fit := g.leads && g.phase != attachment.Fenced && g.phase != attachment.Superseded && (!attached || g.hasStore)

		gaveUp := g.phase == attachment.Detached && g.named && g.unreadable && !g.foreign
		answered := fit && g.decided && g.polled && !g.superseded && (!g.unrelated || g.verified)
		for rule, broken := range map[string]bool{
			"only a leader serves, with an archive if its cluster has one, and not if that is fenced or superseded": serves && !fit,
			"a superseded cluster does not serve": serves &&
				g.hasStore && g.superseded,
			"a node that has only found another cluster's archive does not serve": serves &&
				g.hasStore && g.unrelated && !g.verified,
			"a leader first gives the store time to object": serves &&
				g.hasStore && !g.decided,
			"a disk alone proves nothing": serves &&
				g.hasStore && !g.verified && !g.followed && !gaveUp,
			"only the store can rule out that a reverted voter has elected the node": serves &&
				attached && !g.verified && (!g.polled || g.reverted != ""),
			"a cluster without an archive never waits": !serves && fit && !g.hasStore,
			"a verified leader serves":                 !serves && answered && g.verified,
			"an outage does not stop a failover": !serves &&
				answered && g.followed && g.reverted == "",
			"a detach is a way back to service": !serves && answered && gaveUp,
			"a leader that has its answers gives a reason": v == undecided &&
				g.leads && g.decided && g.polled,
		} {
			if broken {
				t.Fatalf("verdict %d for %+v breaks the rule: %s", v, g, rule)
			}
		}
	}

	if len(seen) != int(unverified)+1 {
		t.Errorf("only the verdicts %v occur", seen)
	}
}
