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

// errLineFull refuses a client because too many are waiting already.
var errLineFull = errors.New("too many clients wait in line")

// perProcessor is how many clients may have their turn at the same time, for each processor.
// Proving a password costs a client some milliseconds, maybe on this machine. If all clients did it
// at once, none would finish before the last one does. But there must be many turns, because a
// client that is far away spends most of its turn on the network.
const perProcessor = 32

// answerTime is how long a client nearby takes to answer while others do the same, without the
// processor time that the answer costs.
const answerTime = 100 * time.Millisecond

// line makes clients wait for the part of a login that is work for both sides. They get their turns
// in order of arrival, but networks take turns, so that a crowd from one network delays only
// itself. A client that is late with its answer keeps its turn, but no longer its place: the next
// client gets that. The more clients are late, the longer it takes until one counts as late, since
// then it is probably the machine that is slow.
type line struct {
	places  int // how many turns there may be at a time, without late ones
	waitMax int // how many clients may wait

	mu      sync.Mutex
	busy    int // turns that are not late
	late    int // turns that are late
	waiting int // clients that wait for a turn
	lanes   map[netip.Prefix]*lane
	next    *list.List // of *lane: the first one gets the next turn
}

// lane has the clients of one network that wait.
type lane struct {
	from  netip.Prefix
	turns []*turn
	place *list.Element // in line.next
}

// turn is the turn of one client, or its wait for one.
type turn struct {
	line     *line
	patience time.Duration

	given chan struct{} // closed when the turn begins, or is refused
	// Guarded by line.mu.
	refused bool
	over    bool
	timer   *time.Timer // makes the turn late; nil: it has not begun
	late    bool
}

func newLine(waitMax int) *line {
	return &line{
		places: perProcessor * eventloop.Processors(), waitMax: waitMax,
		lanes: map[netip.Prefix]*lane{}, next: list.New(),
	}
}

// enter waits for a turn. The caller must end it by leave. If that takes longer than patience, the
// turn is late, and the next client gets its place.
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

// queue adds a turn to the lane of its network. If too many clients wait then, it refuses the last
// one of the longest lane.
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

// shorten takes one turn out of a lane. rest has the remaining ones.
func (l *line) shorten(n *lane, rest []*turn) {
	l.waiting--
	if n.turns = rest; len(rest) == 0 {
		l.next.Remove(n.place)
		delete(l.lanes, n.from)
	}
}

// serve begins the next turns as long as there are places. The caller must hold l.mu.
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

// isLate gives the turn's place to the next client.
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

// leave ends a turn, or the wait for it. Only the first call has an effect.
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
