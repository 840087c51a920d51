package simcluster

import (
	"context"
	"math/rand/v2"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// This file holds the requests, faults and checks for sequences with the option "offline".

// The periods of the offline sequences, in seconds.
const (
	shortOffline = engine.MinOffline
	longOffline  = 5
)

func labelOffline(tx *engine.Tx, oid engine.OID, seconds uint32) error {
	def, ok := tx.Database().SequenceByOID(oid)
	if !ok {
		return sqlstate.Errorf(sqlstate.UndefinedTable, "sequence %d is gone", oid)
	}

	next := *def
	next.Order = engine.OrderNode
	next.Options = nil
	if seconds != 0 {
		next.Options = &engine.LabelOptions{Offline: seconds}
	}

	return tx.Put(&next)
}

// position returns a position that no other setval or restart uses. The positions of an offline sequence are small,
// so they move the sequence backward, into the values that the nodes have cached.
func (c *cluster) position(q *seq, rng *rand.Rand) int64 {
	if q.offline != 0 {
		return c.rewinds.Add(1)
	}
	return c.unique(rng)
}

// finish waits for the nodes that may hold an offline lease, as a session does before it answers, and ends a change.
func (s *session) finish(ctx context.Context, o *operation, err error) {
	if waitErr := s.on.AwaitOffline(ctx, s.owner, func(*sqlstate.Error) { s.c.notices.Add(1) }); err == nil {
		err = waitErr
	}
	s.c.end(s, o, err)
}

// offlineStep runs one request on an offline sequence.
func (s *session) offlineStep(ctx context.Context, q *seq) {
	switch n := s.rng.IntN(100); {
	case s.nextvalOnly || !q.sets || n >= 12:
		s.next(ctx, q)
	case n < 3 || s.c.reduces:
		s.reduceAndSet(ctx, q)
	case n < 7:
		s.set(ctx, q)
	case n < 8:
		s.restart(ctx, q)
	case n < 10:
		s.relabel(ctx, q, []uint32{0, shortOffline, longOffline, longOffline}[s.rng.IntN(4)])
	case len(s.created) == 0:
		x := &seq{name: s.c.name(), churn: true, params: plain(1), offline: shortOffline}
		if s.make(ctx, x) == nil {
			s.created = append(s.created, x)
		}
	default:
		s.drop(ctx, s.created[0])
		s.created = s.created[1:]
	}
}

// reduceAndSet reduces or removes the period but cancels the wait, calls setval, and then raises the period again.
func (s *session) reduceAndSet(ctx context.Context, q *seq) {
	impatient, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	s.relabel(impatient, q, []uint32{0, shortOffline}[s.rng.IntN(2)])
	s.set(ctx, q)
	s.relabel(ctx, q, longOffline)
}

// relabel simulates SECURITY LABEL with a new period. Zero removes the option.
func (s *session) relabel(ctx context.Context, q *seq, seconds uint32) {
	if s.handle(ctx, q) == nil {
		return
	}

	o := s.c.begin(s, relabel, q)
	o.offline = seconds
	tx := engine.Begin(s.on.Catalog(), engine.PostgresDatabase, nil)

	err := labelOffline(tx, q.id.Sequence, seconds)
	if err == nil {
		_, err = s.on.Commit(ctx, s.owner, tx.Commit())
	}

	s.finish(ctx, o, err)
}

// nodeOrder checks that each process returns the values of a sequence with order=node in order.
func (a *audit) nodeOrder(q *seq, list []*operation) {
	byProcess := map[*process][]*operation{}
	for _, o := range values(list) {
		byProcess[o.process] = append(byProcess[o.process], o)
	}

	for _, some := range byProcess {
		a.order(q, some)
	}
}

// strand isolates a node for up to twice the long period.
func (n *nemesis) strand() {
	m := n.victim()
	n.note("strand %s", m.name)
	there, back := between([]*member{m}, n.c.members)
	n.cutFor(2*longOffline*time.Second, append(there, back...))
	n.note("strand %s is over", m.name)
}

// replace disconnects a member permanently, removes it, and lets a new machine join with the same ID. The old process
// knows nothing of that, and keeps serving its sessions for a while.
func (n *nemesis) replace() {
	if !n.c.exclusiveFault.CompareAndSwap(false, true) {
		return
	}
	defer n.c.exclusiveFault.Store(false)

	if !n.c.complete() {
		return
	}

	m := n.victim()
	old := m.disconnect()
	if old == nil {
		return
	}

	n.note("replace %s", m.name)
	defer func() {
		old.over.Store(true)
		old.end(errGone)
		old.thaw()
		n.note("replace %s is over", m.name)
	}()

	// The replacement must finish even if the fault injection phase ends.
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	if !n.c.until(ctx, func() bool { return n.c.remove(ctx, m) }) {
		n.c.fail("%s could not be removed", m.name)
	}

	n.note("%s is removed", m.name)
	n.wait(longOffline * time.Second)

	m.mu.Lock()
	m.removed, m.join = false, n.c.addrs()
	m.mu.Unlock()

	m.start()
	n.note("%s joins again", m.name)
	if !n.c.until(ctx, func() bool { return n.c.allVote(ctx) }) {
		n.c.fail("the replacement of %s did not become a voter", m.name)
	}

	n.wait(longOffline * time.Second)
}

// disconnect separates the member's process from the network and from the member, whose disk becomes empty. It returns
// that process, or nil if the member has no open node.
func (m *member) disconnect() *process {
	m.mu.Lock()
	defer m.mu.Unlock()

	l := m.process
	if l == nil || l.server.Load() == nil || l.over.Load() {
		return nil
	}

	m.c.net.kill(l.host, true)
	m.process, m.image, m.removed = nil, newImage(), true
	m.boot++
	return l
}

// remove makes one attempt to remove a member, and reports whether the member is gone.
func (c *cluster) remove(ctx context.Context, m *member) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()

	leader := c.leader()
	if leader == nil {
		return false
	}

	l, s := leader.open()
	if s == nil {
		return false
	}

	err := s.node.Admin().Remove(ctx, m.name)
	gone := err == nil || (sqlstate.CodeOf(err) == sqlstate.UndefinedObject && s.node.Confirm(ctx) == nil)

	// The goroutines of a crashed process run on. As the last voter, it can commit the removal to a disk that is lost.
	return gone && !l.over.Load()
}

// serving returns the node of a member that is serving, or nil if there is none.
func (c *cluster) serving() (s *served) {
	if m := c.leader(); m != nil {
		_, s = m.open()
	}
	return s
}

// allVote reports whether a leader lists all members as voters.
func (c *cluster) allVote(ctx context.Context) bool {
	s := c.serving()
	if s == nil {
		return false
	}

	status, err := s.node.Admin().Status(ctx)
	voters := 0
	for _, x := range status.Nodes {
		if x.Voter {
			voters++
		}
	}

	return err == nil && voters == len(c.members)
}
