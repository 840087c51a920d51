package daemon

import (
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/server/session/latency"
)

// TestEveryPathIsTimed checks that no fast path bypasses the latency histogram. Earlier tests may have lowered the
// sampling rate, so each request is repeated until it is sampled.
func TestEveryPathIsTimed(t *testing.T) {
	c := connect(t, startPlain(t))
	prepareLoads(t, c, " CACHE 1000000")

	timed := func(request []byte, ready int) bool {
		before, _, _ := latency.Nextval.Read()
		for range 1_000_000 {
			c.ask(request, ready)
			if count, _, _ := latency.Nextval.Read(); count > before {
				return true
			}
		}
		return false
	}

	for name, l := range loads(t) {
		for range 3 { // Reach the replay fast path.
			c.ask(l.bytes, l.ready)
		}
		if !timed(l.bytes, l.ready) {
			t.Fatalf("%s is never timed", name)
		}
	}

	if !timed(encode(t, &pgproto3.Query{String: "SELECT nextval('s') + 1"}), 1) {
		t.Error("the slow path is never timed")
	}
}
