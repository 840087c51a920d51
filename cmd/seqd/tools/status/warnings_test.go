package status

import (
	"slices"
	"testing"

	"seqd/raftfsm/peer"
)

func TestWarningsDoNotChangeHealth(t *testing.T) {
	v := threeNodes()
	before := v.evaluate("", nil)

	v.Nodes[0].Warnings = []string{"keys"}
	v.Nodes[2].Warnings = []string{"keys", "rows"}
	h := v.evaluate("", nil)

	if h.Level != Healthy || h.String() != before.String() || len(h.Reasons) > 0 {
		t.Errorf("the warnings have changed the result to %q", h)
	}
	if want := []string{`on nodes "a", "c", keys`, `on node "c", rows`}; !slices.Equal(h.Warnings, want) {
		t.Errorf("got %q, want %q", h.Warnings, want)
	}
}

// A leader of an older release does not pass on the warnings of the contacted node.
func TestOwnWarningsAreKept(t *testing.T) {
	own := threeNodes().Status
	own.Health = &peer.Health{}
	own.Warnings = []string{"keys"}

	if got := Complete(t.Context(), nil, own, "h1:1").warnings(); len(got) != 1 {
		t.Errorf("got %q, want one warning", got)
	}
}
