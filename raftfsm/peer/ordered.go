package peer

import (
	"context"
	"sync"
	"sync/atomic"
)

// A caller that abandons a call goes on to make other calls, which the abandoned one must not undo. On one connection,
// the cancel frame precedes those calls. If the connection breaks, however, the receiver may notice that late, and may
// still read calls from it after it has served calls from the next connection.

// accepted identifies the connection on which a call arrived. It is a value in the context of each call.
type accepted struct {
	serial uint64             // Higher for a connection whose handshake ended later.
	end    context.CancelFunc // Cancels all calls of the connection, and closes it.
}

type acceptedKey struct{}

// lastAccepted is the serial number of the newest connection.
var lastAccepted atomic.Uint64

// newConnContext returns the context of a new incoming connection.
func newConnContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, end := context.WithCancel(ctx)
	return context.WithValue(ctx, acceptedKey{}, accepted{lastAccepted.Add(1), end}), end
}

// Ordered returns a Handler that calls h, and guarantees that the context of an abandoned call is canceled before a
// later call of the same node starts. To that end, it closes a connection once the node uses a newer one. Requests
// above 64 KiB are exempt, because they have their own connection.
//
// Each caller must have its own node ID, so Ordered is not suitable for StreamAdmin.
func Ordered(h Handler) Handler {
	var mu sync.Mutex
	newest := map[string]accepted{} // Keyed by node ID.
	return func(ctx context.Context, from Identity, kind byte, body []byte) ([]byte, error) {
		if len(body) <= bulkBody {
			conn := ctx.Value(acceptedKey{}).(accepted)
			mu.Lock()
			switch other, known := newest[from.NodeID]; {
			case conn.serial < other.serial:
				conn.end()
			case conn.serial > other.serial:
				newest[from.NodeID] = conn
				if known {
					other.end()
				}
			}
			mu.Unlock()
		}

		return h(ctx, from, kind, body)
	}
}
