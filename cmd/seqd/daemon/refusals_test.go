package daemon

import (
	"strconv"
	"testing"
	"time"

	"seqd/protocol/loopback"
	"seqd/server/audit"
)

type events []audit.Event

func (e *events) Record(x audit.Event) { *e = append(*e, x) }

// TestRefusalsDoNotFlood checks that each user and port gets at most one audit entry per minute, and that the entry
// counts the attempts.
func TestRefusalsDoNotFlood(t *testing.T) {
	var told events
	now := time.Unix(0, 0)
	r := &refusalAuditor{audit: &told, now: func() time.Time { return now }}
	const from = "127.0.0.1:4711"

	try := func(port string, u loopback.User) { r.callbackFor(port)(from, &loopback.UntrustedError{User: u}) }
	for range 1000 {
		try("cluster", 123456)
	}

	try("admin", 123456)
	try("cluster", 123457)
	now = now.Add(time.Minute)
	try("cluster", 123456)

	for u := range loopback.User(1000) { // One person may control many user IDs.
		try("cluster", 200000+u)
	}

	if len(told) != 4+100-1 {
		t.Fatalf("%d lines", len(told))
	}

	for i, want := range [][3]string{
		{"cluster", "123456", "1"},
		{"admin", "123456", "1"},
		{"cluster", "123457", "1"},
		{"cluster", "123456", strconv.Itoa(1000)},
	} {
		d := told[i].Details
		got := [3]string{d[0].Value.String(), d[1].Value.String(), d[2].Value.String()}
		if got != want || told[i].Address != "127.0.0.1" {
			t.Errorf("line %d: %v from %s, want %v", i, got, told[i].Address, want)
		}
	}
}
