package daemon

import (
	"bytes"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/eventloop"
)

// A client that stalls in the middle of a large message must not hold a slot for long-running statements. The test
// times out if it does.
func TestStalledLargeMessageHoldsNoTimeSlice(t *testing.T) {
	srv := startPlain(t)
	large := encode(t, &pgproto3.Query{String: "SELECT 'complete' --" + strings.Repeat("x", 512<<10)})
	for range eventloop.Processors() {
		stalled := connect(t, srv)
		stalled.in <- large[:len(large)-2]
		stalled.in <- large[len(large)-2 : len(large)-1] // This send returns when the server has read the first part.
	}

	if got := connect(t, srv).ask(large, 1); !bytes.Contains(got, []byte("complete")) {
		t.Errorf("the response is %q", got)
	}
}
