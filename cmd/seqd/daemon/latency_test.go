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
		before, _, _ := latency.ReadAll()
		for range 100_000 {
			c.ask(request, ready)
			if count, _, _ := latency.ReadAll(); count > before {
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

	query := func(sql string) []byte { return encode(t, &pgproto3.Query{String: sql}) }
	c.ask(query("CREATE EXTENSION IF NOT EXISTS seqd_keys; CREATE SEQUENCE timed"), 1)
	for call, keyed := range map[string]bool{
		"nextval('timed') + 1":            false,
		"seqd.nextval_range('timed', 10)": false,
		"nextval('timed', 'k')":           true,
		"nextval('timed', 'k', 'r')":      true,
		"nextvals('timed', '{k,l}')":      true,
	} {
		before, _, _ := latency.Keyed.Read()
		if !timed(query("SELECT "+call), 1) {
			t.Errorf("%s is never timed", call)
		}
		if after, _, _ := latency.Keyed.Read(); (after > before) != keyed {
			t.Errorf("%s has added %d to the calls with a key", call, after-before)
		}
	}
}
