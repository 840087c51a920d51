package serverlog

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestEventsAreLoggedOnce checks that a condition that raft reports continually is logged once when it starts and
// once when it ends.
func TestEventsAreLoggedOnce(t *testing.T) {
	var out strings.Builder
	e := NewEvents(slog.New(slog.NewTextHandler(&out, nil)), func(id string) string { return "address-of-" + id },
		func(id string) bool { return id == "B" })
	lead := func(id raft.ServerID) { e.Observe(raft.Observation{Data: raft.LeaderObservation{LeaderID: id}}) }
	lead("")
	lead("A")

	for range 100 {
		e.Observe(raft.Observation{Data: raft.FailedHeartbeatObservation{PeerID: "B", LastContact: time.Now()}})
	}

	e.Observe(raft.Observation{Data: raft.ResumedHeartbeatObservation{PeerID: "B"}})
	lead("")
	lead("")
	lead("B")
	lead("B")
	lead("")

	var reported []string
	for line := range strings.Lines(out.String()) {
		if !strings.Contains(line, " address=address-of-") {
			t.Errorf("no address in %q", line)
		}
		_, msg, _ := strings.Cut(line, `msg="`)
		msg, _, _ = strings.Cut(msg, `"`)
		reported = append(reported, msg)
	}

	want := "node is unreachable|node is reachable again|leader lost|leader elected|leader handed over"
	if got := strings.Join(reported, "|"); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestOnlyUnexpectedMessagesAreShown(t *testing.T) {
	var out strings.Builder
	l := NewLogger(slog.New(slog.NewTextHandler(&out, nil)), "raft")
	l.Info("entering follower state")
	l.Warn("failed to contact", "server-id", "B")
	l.Error("failed to get log", "error", raft.ErrLogNotFound)

	if out.Len() > 0 {
		t.Errorf("routine messages were logged:\n%s", &out)
	}

	l.Error("failed to get log", "error", io.ErrUnexpectedEOF)
	want := `level=ERROR msg="failed to get log" part=raft error="unexpected EOF"`
	if !strings.Contains(out.String(), want) {
		t.Errorf("got %q, want %q in it", &out, want)
	}
}
