package session

import (
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// serveHot answers the messages that have arrived, up to the first that the short way does not
// know. It tells whether it has answered any.
func (s *Session) serveHot() (bool, error) {
	if s.short == nil {
		return false, nil
	}
	in := s.conn.Ahead()
	if len(in) == 0 || in[0] != 'B' && in[0] != 'Q' && in[0] != 'P' || !s.hotReady() {
		return false, nil
	}
	buffer := hotUnitsPool.Get().(*hotUnits)
	units := s.scanHot(in, buffer)
	var err error
	if len(units) > 0 {
		s.interrupt.begin()
		err = s.answerHot(units, in)
	}
	clear(units) // or the pool would keep what they refer to
	hotUnitsPool.Put(buffer)
	return len(units) > 0, err
}

// answerHot answers the units, which were found in in. After an error the rest is received anew. The caller
// has armed the interrupt.
func (s *Session) answerHot(units []hotUnit, in []byte) error {
	known := s.quicks()
	s.statement, s.caughtUp = time.Time{}, false
	if s.short.portal = nil; len(s.portals) > 0 {
		s.dropPortal("")
	}
	s.tally.statements += uint64(len(units))
	answered, err := s.hotAnswers(units)
	s.interrupt.end()
	if err != nil {
		return s.failHot(&units[answered], err)
	}
	last := &units[len(units)-1]
	s.learnQuick(known, units, in)
	s.conn.Skip(last.end)
	s.leavePortal(last)
	if last.synced {
		return s.flushCycle()
	}
	s.unflushed = max(s.unflushed, someAnswers)
	return nil
}

// leavePortal leaves the unnamed portal as a unit does. In a transaction block later messages may name that of
// Bind and Execute. Only the general way answers those, so forgetHot puts it among the portals.
func (s *Session) leavePortal(u *hotUnit) {
	if s.short.portal = nil; s.tx.state == txBlock && !u.query {
		u.portal.made, u.portal.cursor = s.directory.clock.Load(), nil
		s.short.portal = &u.portal
	}
}

// failHot does what the general way does after an error in the Execute or Query of u.
func (s *Session) failHot(u *hotUnit, err error) error {
	s.leavePortal(u)
	s.forgetHot()
	s.activity.begin(u.text)
	s.short.left = 0
	fail := func() error { return err }
	switch {
	case u.query:
		s.conn.Skip(u.end)
		return s.cycle(fail)
	case u.synced: // the general way handles the Sync
		s.conn.Skip(u.end - len(syncMessage))
	default:
		s.conn.Skip(u.end)
	}
	return s.step(fail)
}

// hotAnswerSize is about how many bytes the answer to one unit takes.
const hotAnswerSize = 80

// hotAnswers adds the answers to the output and returns how many units are answered. If there is an
// error, it is of the next unit, whose answer is in the output up to the row.
func (s *Session) hotAnswers(units []hotUnit) (answered int, err error) {
	told := false
	var pattern int8Pattern
	out := s.conn.Output(len(units) * hotAnswerSize)
	for i := range units {
		u := &units[i]
		s.hotStart(u)
		var err error
		switch {
		case u.control != noControl:
			s.conn.SetOutput(out)
			err = s.hotControl(u)
			out = s.conn.Output(0)
		case u.series == nil && (u.single == 0 || s.short.left == 0):
			s.conn.SetOutput(out) // if there are no values yet, aboutToWait flushes the answers so far
			err = s.hotTake(units[i:])
			out = s.conn.Output(0)
		}
		out = u.appendHead(out)
		if u.series != nil {
			s.conn.SetOutput(out)
			err = s.hotSeries(u)
			out = s.conn.Output(0)
		}
		if err != nil {
			s.conn.SetOutput(out)
			return i, s.explain(err)
		}
		switch {
		case u.control != noControl:
			out = append(out, u.complete...)
		case u.series == nil:
			out = append(s.appendHotRow(out, u, &pattern), selectOne...)
		}
		if !u.synced {
			continue
		}
		s.conn.SetOutput(out)
		if s.tx.state == txNone && u.control == noControl {
			s.tally.commits++ // of the transaction that hotStart has not begun
		}
		if err := s.finish(); err != nil {
			return i, err
		}
		if s.tx.state == txNone && s.unheard() {
			s.tellNotifications()
		}
		if !told || u.control != noControl {
			told = true
			s.reportSettings()
		}
		out, s.unflushed = s.appendReady(s.conn.Output(0)), awaitedAnswers
	}
	s.conn.SetOutput(out)
	last := &units[len(units)-1]
	s.ready = last.synced
	if s.unnoted = ""; last.synced {
		s.activity.ran(last.text, s.tx.status())
	} else {
		s.activity.begin(last.text)
	}
	return len(units), nil
}

// appendReady adds ReadyForQuery.
func (s *Session) appendReady(out []byte) []byte { return append(out, 'Z', 0, 0, 0, 5, s.tx.status()) }

// hotStart does to the session what the messages of a unit do before they are executed. A synced
// unit begins no transaction: it would also end it, and nobody could tell, since only values of
// sequences are taken.
func (s *Session) hotStart(u *hotUnit) {
	if u.query && s.prepared[""] != nil {
		delete(s.prepared, "")
		s.forgetHot()
	}
	if u.control != noControl {
		return
	}
	if !u.synced {
		s.start()
	}
	if s.tx.state != txNone {
		s.beginDraw()
	}
}

// hotTake takes the values for the first unit. If that is a single one, it also takes those of the
// units behind it that ask for the same sequence. They may share one call, since all have arrived
// and none has been answered.
func (s *Session) hotTake(units []hotUnit) error {
	u, n := &units[0], 1
	s.unnoted = u.text
	if u.single == 0 {
		return s.hotTakeRow(u)
	}
	for n < len(units) && units[n].single == u.single {
		n++
	}
	run, err := s.nextvals(u.single, uint64(n))
	if err == nil {
		s.short.taken, s.short.left = run, run.Count()
	}
	return err
}

// hotSeries sends the rows of a series and CommandComplete.
func (s *Session) hotSeries(u *hotUnit) error {
	defer s.turn.Begin() // or the next statement would count as one that has run for long
	s.unnoted = u.text
	u.series.left = u.series.count
	if _, err := u.series.send(&u.portal, 0); err != nil {
		return err
	}
	s.conn.SetOutput(append(s.conn.Output(len(u.complete)), u.complete...))
	return nil
}

// hotTakeRow takes the values for a row of several columns.
func (s *Session) hotTakeRow(u *hotUnit) error {
	s.short.values = s.short.values[:0]
	for _, oid := range u.oids {
		v, err := s.nextval(oid)
		if err != nil {
			return err
		}
		s.short.values = append(s.short.values, v)
	}
	return nil
}

// appendHotRow adds a DataRow with the values that hotTake has taken.
func (s *Session) appendHotRow(out []byte, u *hotUnit, pattern *int8Pattern) []byte {
	if u.single == 0 {
		return appendInt8Row(out, s.short.values, &u.portal)
	}
	v := s.short.taken.First
	s.short.taken.First += s.short.taken.Increment
	s.short.left--
	if u.portal.format(0) == pgproto3.TextFormat {
		return pattern.append(out, v)
	}
	return appendBinaryRow(out, v)
}
