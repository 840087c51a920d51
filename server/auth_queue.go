package server

import (
	"container/list"
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"seqd/protocol/eventloop"
)

// errQueueFull means that a client was refused because too many clients are already waiting.
var errLineFull = errors.New("too many clients are waiting to log in")

// slotsPerCPU is the number of clients per CPU that may perform an expensive login step concurrently. Computing a
// SCRAM proof takes a client several milliseconds of CPU time, possibly on this machine. Without a limit, a burst
// of clients would compete for the CPU and all finish late. The limit must still be high, because a distant client
// holds its slot mostly while it waits for the network.
const perProcessor = 32

// answerTime is the expected response time of a nearby client during a burst of logins, excluding the CPU time that
// it needs to compute the response.
const answerTime = 100 * time.Millisecond

// authQueue is a fair semaphore for the login steps that are expensive for both client and server: the TLS
// handshake and the SCRAM proof. Slots are granted round-robin across client networks and in arrival order within a
// network, so a flood from one network delays only that network.
//
// A client that holds its slot for too long is marked late. It may continue, but it no longer counts against the
// capacity, so the next client is admitted. The allowed time grows with the number of late clients, because many
// late clients suggest that the machine itself is slow.
type line struct {
	places  int // maximum number of active slots, excluding late ones
	waitMax int // maximum number of waiting clients

	mu      sync.Mutex
	busy    int // number of active slots that are not late
	late    int // number of active slots that are late
	waiting int // number of clients waiting for a slot
	lanes   map[netip.Prefix]*lane
	next    *list.List // round-robin list of *lane; the front lane gets the next slot
}

// lane is the FIFO queue of the waiting clients from one network.
type lane struct {
	from  netip.Prefix
	turns []*turn
	place *list.Element // this lane's element in authQueue.next
}

// slot is one client's request to an authQueue. It is waiting until it is granted, and then active until it is
// released.
type turn struct {
	line     *line
	patience time.Duration

	given chan struct{} // closed when the slot is granted or refused
	// These fields are guarded by queue.mu.
	refused bool
	over    bool
	timer   *time.Timer // marks the slot as late when it fires; nil until the slot is granted
	late    bool
}

func newLine(waitMax int) *line {
	return &line{
		places: perProcessor * eventloop.Processors(), waitMax: waitMax,
		lanes: map[netip.Prefix]*lane{}, next: list.New(),
	}
}

// acquire waits for a slot, which the caller must release. If the caller holds the slot for longer than about
// lateAfter, the slot is marked late and the next client is admitted.
func (l *line) enter(ctx context.Context, from netip.Prefix, patience time.Duration) (*turn, error) {
	t := &turn{line: l, patience: patience, given: make(chan struct{})}
	l.mu.Lock()
	l.queue(t, from)
	l.serve()
	l.mu.Unlock()
	select {
	case <-t.given:
	case <-ctx.Done():
		t.leave()
		return nil, ctx.Err()
	}
	if t.refused {
		return nil, errLineFull
	}
	return t, nil
}

// enqueue appends a request to the lane of its network. If that exceeds waitMax, it refuses the newest request in
// the longest lane. The caller must hold q.mu.
func (l *line) queue(t *turn, from netip.Prefix) {
	own := l.lanes[from]
	if own == nil {
		own = &lane{from: from}
		own.place = l.next.PushBack(own)
		l.lanes[from] = own
	}
	own.turns = append(own.turns, t)
	if l.waiting++; l.waiting <= l.waitMax {
		return
	}
	longest := own
	for _, other := range l.lanes {
		if len(other.turns) > len(longest.turns) {
			longest = other
		}
	}
	last := longest.turns[len(longest.turns)-1]
	l.shorten(longest, longest.turns[:len(longest.turns)-1])
	last.refused, last.over = true, true
	close(last.given)
}

// shorten records that one request has left lane n, and deletes the lane if it is now empty. rest holds the
// remaining requests.
func (l *line) shorten(n *lane, rest []*turn) {
	l.waiting--
	if n.turns = rest; len(rest) == 0 {
		l.next.Remove(n.place)
		delete(l.lanes, n.from)
	}
}

// dispatch grants slots to waiting clients while there is free capacity. The caller must hold q.mu.
func (l *line) serve() {
	for l.busy < l.places && l.next.Len() > 0 {
		n := l.next.Front().Value.(*lane)
		l.next.MoveToBack(n.place)
		t := n.turns[0]
		n.turns[0] = nil
		l.shorten(n, n.turns[1:])
		if t.over {
			continue
		}
		l.busy++
		t.timer = time.AfterFunc(t.patience*time.Duration(l.places+l.late)/time.Duration(l.places), t.isLate)
		close(t.given)
	}
}

// markLate stops counting the slot against the capacity, and admits the next client.
func (t *turn) isLate() {
	l := t.line
	l.mu.Lock()
	defer l.mu.Unlock()
	if t.over {
		return
	}
	t.late = true
	l.late++
	l.busy--
	l.serve()
}

// release frees the slot, or cancels the request if it is still waiting. It is idempotent.
func (t *turn) leave() {
	l := t.line
	l.mu.Lock()
	defer l.mu.Unlock()
	if t.over {
		return
	}
	t.over = true
	switch {
	case t.timer == nil:
		return
	case t.late:
		l.late--
	default:
		l.busy--
	}
	t.timer.Stop()
	l.serve()
}
