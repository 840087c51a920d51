package node

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestEventsAreLoggedOnce checks that a condition that raft reports continually is logged once when it starts and
// once when it ends.
func TestEventsAreLoggedOnce(t *testing.T) {
	var out logBuffer
	e := newEvents(out.logger(), func(id string) string { return "address-of-" + id })
	lead := func(id raft.ServerID) { e.observe(raft.Observation{Data: raft.LeaderObservation{LeaderID: id}}) }
	lead("")
	lead("A")
	for range 100 {
		e.observe(raft.Observation{Data: raft.FailedHeartbeatObservation{PeerID: "B", LastContact: time.Now()}})
	}
	e.observe(raft.Observation{Data: raft.ResumedHeartbeatObservation{PeerID: "B"}})
	lead("")
	lead("")
	lead("B")
	lead("B")
	var reported []string
	for line := range strings.Lines(out.String()) {
		if !strings.Contains(line, " address=address-of-") {
			t.Errorf("no address in %q", line)
		}
		_, msg, _ := strings.Cut(line, `msg="`)
		msg, _, _ = strings.Cut(msg, `"`)
		reported = append(reported, msg)
	}
	want := "node is unreachable|node is reachable again|leader lost|leader elected"
	if got := strings.Join(reported, "|"); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}
