package session

import (
	"bytes"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine"
)

// quick is a request of the shortest way: all that a client sends before it waits for ReadyForQuery. It asks
// for one value, for a pipeline of values from one sequence, or is a txControl. When the same bytes come again,
// they are not scanned. A round trip is mostly system calls, which leave little code and memory in the
// processor's caches, so it matters how much is touched between them.
//
// learnQuick checks what only a message on the general way can change; such a message makes
// forgetHot clear all quicks. serveQuick checks the rest each time.
type quick struct {
	catalog *engine.Catalog // nil: no request is remembered
	request []byte
	// The answer is joint[head:], then the rows with joint between them, then end.
	joint, end []byte
	head       int
	binary     bool
	commits    uint64          // how many transactions the request is
	memory     *sequenceMemory // of the sequence that is asked for
	row        int8Pattern
	units      []hotUnit // the request as scanHot has found it
}

// quicks has the last request for values, and the last txControl. Either may be nil.
type quicks struct{ values, control *quick }

// quickRequestMax bounds what is remembered of a pipeline.
const quickRequestMax = 16 << 10

// quicks returns the requests for the state that the transaction is in, nil if the shortest way knows none.
func (s *Session) quicks() *quicks {
	switch {
	case s.tx.state == txNone:
		return &s.short.outside
	case s.tx.state == txBlock && s.tx.bare:
		return &s.short.inside
	}
	return nil
}

// learnQuick remembers the request that the short way has just answered, if serveQuick can answer
// it the next time. in is all that had arrived, and to what quicks returned before the answer.
func (s *Session) learnQuick(to *quicks, units []hotUnit, in []byte) {
	u, last := &units[0], &units[len(units)-1]
	if to == nil || !last.synced || last.end != len(in) || len(in) > quickRequestMax || !alike(units) ||
		u.control != noControl && !s.beginsBare() || s.temp != nil || len(s.portals) > 0 || !s.plainDraw() {
		return
	}
	place := &to.values
	if u.control != noControl {
		place = &to.control
	}
	if *place == nil {
		*place = new(quick)
	}
	q := *place
	q.catalog, q.memory = u.catalog, s.sequences[u.single]
	q.request, q.units = append(q.request[:0], in...), append(q.units[:0], units...)
	if u.control != noControl {
		q.end = s.appendReady(append(u.appendHead(q.end[:0]), u.complete...))
		return
	}
	q.binary = u.portal.format(0) == pgproto3.BinaryFormat
	q.end = s.appendReady(append(q.end[:0], selectOne...))
	if q.head, q.commits = len(selectOne), 1; u.synced {
		q.head, q.commits = len(q.end), uint64(len(units))
	}
	q.joint = u.appendHead(append(q.joint[:0], q.end[:q.head]...))
}

// alike tells whether units are one txControl, or get answers that differ only in the values of one sequence.
// The last unit must be synced.
func alike(units []hotUnit) bool {
	a := &units[0]
	if a.single == 0 {
		return a.control != noControl && len(units) == 1
	}
	for i := 1; i < len(units); i++ {
		b := &units[i]
		if b.single != a.single || b.parsed != a.parsed || b.described != a.described || units[i-1].synced != a.synced ||
			!bytes.Equal(b.answer, a.answer) { // which tells the format, and Query from Bind
			return false
		}
	}
	return true
}

// serveQuick answers what has arrived, if it is a request that learnQuick has remembered.
func (s *Session) serveQuick() (served bool, err error) {
	known := s.quicks()
	if known == nil {
		return false, nil
	}
	in := s.conn.Ahead()
	q := known.values
	if q == nil || !bytes.Equal(in, q.request) {
		if q = known.control; q == nil || !bytes.Equal(in, q.request) {
			return false, nil
		}
	}
	if !s.isCurrent() || s.backend.Catalog() != q.catalog || s.backend.Leads() == s.standby || s.unheard() { // see readyForQuery
		return false, nil
	}
	s.silence.end()
	last := &q.units[len(q.units)-1]
	if q == known.control {
		s.quickControl(last.control)
		s.conn.SetOutput(append(s.conn.Output(len(q.end)), q.end...))
	} else if done, err := s.quickValues(q); !done {
		return true, err
	}
	s.tally.statements += uint64(len(q.units))
	s.leavePortal(last)
	s.activity.ran(last.text, s.tx.status())
	s.ready, s.unflushed = true, noAnswers
	s.conn.Skip(len(in))
	return true, s.conn.FlushSoon()
}

// quickControl begins a transaction block, or ends a bare one.
func (s *Session) quickControl(c txControl) {
	switch c {
	case begins:
		s.tx.state, s.tx.bare, s.tx.started = txBlock, true, time.Now()
		return
	case commits:
		s.tally.commits++
	case rollsBack:
		s.tally.rollbacks++
	}
	s.tx.state, s.tx.bare, s.tx.queried, s.tx.started = txNone, false, false, time.Time{}
}

// quickValues adds the answer to a request for values to the output. If they can't be had in one piece, it has
// the short way finish the request, and done is false.
func (s *Session) quickValues(q *quick) (done bool, err error) {
	first, n := &q.units[0], len(q.units)
	s.interrupt.begin()
	s.unnoted = first.text
	values, err := s.draw(q.memory, uint64(n))
	if err != nil {
		return false, s.failQuick(first, s.explain(err))
	}
	if n > 1 && values.Count() < uint64(n) {
		s.short.taken, s.short.left = values, values.Count()
		return false, s.answerHot(q.units, s.conn.Ahead())
	}
	s.interrupt.end()
	if s.unnoted = ""; s.tx.state == txNone {
		s.tally.commits += q.commits
	} else {
		s.tx.queried = true
	}
	out := append(s.conn.Output(n*(len(q.joint)+int8RowMax)+len(q.end)), q.joint[q.head:]...)
	if q.binary {
		for v := values.First; v != values.Last; v += values.Increment {
			out = append(appendBinaryRow(out, v), q.joint...)
		}
		out = appendBinaryRow(out, values.Last)
	} else {
		out = q.row.appendJoined(out, values, q.joint)
	}
	s.conn.SetOutput(append(out, q.end...))
	return true, nil
}

// failQuick does what the short way does after an error in the first unit.
func (s *Session) failQuick(u *hotUnit, cause error) error {
	s.interrupt.end()
	s.tally.statements++
	s.short.portal = nil
	s.hotStart(u)
	s.conn.SetOutput(u.appendHead(s.conn.Output(hotAnswerSize)))
	return s.failHot(u, cause)
}
