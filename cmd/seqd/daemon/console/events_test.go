package console

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"seqd/raftfsm/hold"
)

func TestEventsAreSentences(t *testing.T) {
	for _, c := range []struct {
		message string
		fields  []field
		want    string
	}{
		{"node is unreachable", []field{{"node", "{address}"}, {"address", "h:1"}, {"last_contact", "1.2s"}},
			"Node {address} at h:1 is unreachable.|It last responded 1.2s earlier."},
		{"leader lost", []field{{"previous_leader", "a"}, {"address", ""}}, "Leader lost.|The previous leader is a."},
		{"cluster unavailable", []field{{"reason", "no quorum"}, {"code", "no_leader"}},
			"This node cannot serve clients.|No quorum."},
		{"admin port failed", []field{{"error", "EOF"}, {"hint", "seqd needs a port."}},
			"Admin port failed.|The error was: EOF. seqd needs a port."},
		{"", nil, "|"},
	} {
		if text, details := describe(c.message, c.fields); text+"|"+details != c.want {
			t.Errorf("got  %s|%s\nwant %s", text, details, c.want)
		}
	}
}

// TestHeadlinesMatchTheLog checks that the server still logs each message that has a headline.
func TestHeadlinesMatchTheLog(t *testing.T) {
	var source strings.Builder
	for _, pattern := range []string{"../*.go", "../../../../raftfsm/*/*.go", "../../../../raftfsm/node/*/*.go"} {
		files, _ := filepath.Glob(pattern) // The pattern is valid.
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(file, "_test.go") {
				source.Write(text)
			}
		}
	}

	for message := range headlines {
		if message != hold.ActiveMessage && !strings.Contains(source.String(), "("+strconv.Quote(message)) {
			t.Errorf("nothing logs %q", message)
		}
	}
}

// TestRingForgetsANormalStart checks that nodes which start a moment apart leave no problems, and that real ones stay.
func TestRingForgetsANormalStart(t *testing.T) {
	var r Ring
	ready := time.Now()
	log := func(after time.Duration, message, node string) {
		r.add(Event{Time: ready.Add(after), Text: message + node, message: message, node: node})
	}

	log(-time.Second, "not ready yet", "")
	r.Ready(ready)
	log(time.Second, "cluster unavailable", "")
	log(time.Second, "node is unreachable", "2")
	log(time.Second, "node is unreachable", "3")
	log(2*time.Second, "cluster available again", "")
	log(3*time.Second, "node is reachable again", "2")
	log(time.Minute, "cluster unavailable", "")
	log(time.Minute, "cluster available again", "")
	log(time.Hour, "node is reachable again", "3")

	var got []string
	for _, e := range r.Events() {
		got = append(got, e.Text)
	}

	want := []string{
		"node is reachable again3",
		"cluster available again",
		"cluster unavailable",
		"node is unreachable3",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
