package peer

import (
	"crypto/tls"
	"net"
	"os"
	"syscall"
	"time"
)

// This file implements flow control for large messages. A large message is written in chunks, and the amount of
// data in flight is limited. The message may take any amount of time, as long as it keeps making progress.
//
// Heartbeats, votes and requests for sequence values use separate connections, but they share the same network
// link. Without the limit, they could be queued after an entire large message. They would time out, and the cluster
// would lose its leader.

const (
	// writeChunkSize is the number of bytes written at a time. Smaller messages bypass flow control.
	writeChunkSize = 32 << 10
	// maxQueueDelay is the longest that a large message should delay other traffic on the link.
	maxQueueDelay = 100 * time.Millisecond
	// minWindow is the number of bytes that may always be in flight, even before the link's bandwidth is known.
	minWindow = 64 << 10
	// slowestLink is the lowest supported bandwidth, in bytes per second. Timeouts assume that a message may travel
	// this slowly even after it has been written. A proxy may accept the whole message at once and then forward it
	// slowly.
	slowestLink = 64 << 10
	// flowPoll is the interval at which the amount of data in flight is polled.
	flowPoll = 2 * time.Millisecond
)

// MaxTransitTime returns how long a message of the given size takes on the slowest supported link. The sender may
// see no progress for that long.
func MaxTransitTime(bytes int) time.Duration {
	return time.Duration(bytes) * time.Second / slowestLink
}

// flow writes large messages to a connection with flow control.
type flow struct {
	conn net.Conn
	raw  syscall.RawConn // The underlying socket; nil if it cannot be inspected.
	// window is the function of that name, except in tests.
	window func(rate uint64, rtt time.Duration) int
}

func newFlow(conn net.Conn) flow {
	f := flow{conn: conn, window: window}
	if t, ok := conn.(*tracked); ok {
		conn = t.Conn
	}
	if t, ok := conn.(*tls.Conn); ok {
		conn = t.NetConn()
	}
	if s, ok := conn.(syscall.Conn); ok {
		f.raw, _ = s.SyscallConn() // On error, f.raw stays nil, and the data in flight is simply not measured.
	}

	return f
}

// write writes b in chunks. It fails if there is no progress within the timeout; 0 means no timeout. It calls the
// callback whenever there is progress, and passes the number of newly written bytes, which is 0 if the peer has only
// acknowledged earlier ones.
func (f flow) write(b []byte, timeout time.Duration, moved func(bytes int)) (n int, err error) {
	for len(b) > 0 {
		if timeout > 0 {
			// If this fails, the following Write reports the problem.
			_ = f.conn.SetWriteDeadline(time.Now().Add(timeout))
		}

		written, err := f.conn.Write(b[:min(len(b), writeChunkSize)])
		n += written
		moved(written)
		if err != nil {
			return n, err
		}

		b = b[written:]
		if len(b) == 0 {
			break
		}
		if err := f.awaitWindow(timeout, moved); err != nil {
			return n, err
		}
	}

	return n, nil
}

// awaitWindow waits until the amount of unacknowledged data is within the flow control limit (see the function window).
// It returns at once if that amount cannot be measured. It calls moved(0) whenever the amount reaches a new low, and
// returns os.ErrDeadlineExceeded if that does not happen within the timeout; 0 means no timeout.
func (f flow) awaitWindow(timeout time.Duration, moved func(int)) error {
	least := -1 // The fewest bytes in flight so far; -1 before the first measurement.
	lastProgress := time.Now()

	for {
		waiting, window, ok := f.inFlight()
		if !ok || waiting <= window {
			return nil
		}

		now := time.Now()
		switch {
		case least < 0 || waiting < least:
			least = waiting
			lastProgress = now
			moved(0)
		case timeout > 0 && now.Sub(lastProgress) > timeout:
			return os.ErrDeadlineExceeded
		}

		time.Sleep(flowPoll)
	}
}

// window returns the number of bytes that may be in flight on a link with the given rate, in bytes per second, and
// round-trip time.
func window(rate uint64, rtt time.Duration) int {
	rate = min(rate, 1<<32) // The product below must not overflow.
	micros := uint64((rtt + maxQueueDelay) / time.Microsecond)
	return int(max(minWindow, rate*micros/1e6))
}
