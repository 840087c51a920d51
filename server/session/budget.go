package session

import (
	"runtime"

	"seqd/server/session/stmtcache"
	"seqd/server/sql/budget"
	"seqd/server/sql/meter"
)

// This file limits a session's use of the CPU.

// TimeSlice implements query.Session.
func (e evaluator) TimeSlice() *budget.TimeSlice { return e.s.timeSlice() }

// timeSlice returns the session's handle on the CPU scheduler, which limits how many long statements run at once.
// The handle is created on first use.
func (s *state) timeSlice() *budget.TimeSlice {
	if s.slice == nil {
		s.slice = s.budget.NewTimeSlice(s.doneForSlice)
		s.slice.Watch((*sliceSession)(s), s.interrupt.Raised())
	}
	return s.slice
}

// doneForSlice calls interrupt.Done for a statement that has run for some time, or needs a CPU time slice. That is no
// more a wait than a preemption is, so the statement keeps the positions that it has fetched.
func (s *state) doneForSlice() (done <-chan struct{}) {
	s.sequences.KeepPositions(func() { done = s.interrupt.Done() })
	return done
}

// Meter implements meter.Source.
func (s *state) Meter() *meter.Meter { return s.timeSlice().Meter() }

// sliceSession implements budget.Statement.
type sliceSession state

func (s *sliceSession) OpenAccount() *budget.Account { return s.session.evaluator().Budget().Open() }

func (s *sliceSession) Interrupted() error {
	if cause := s.interrupt.Pending(); cause != nil {
		return cause
	}
	return nil
}

// yieldCPU gives up the session's CPU time slice, so that another long-running statement can run. Call it before
// any operation that may wait for another session. Otherwise the two could deadlock, because the other session may
// need that time slice to finish. The statement must then see what that session has done, so yieldCPU also discards
// the positions that were fetched in advance.
func (s *state) yieldCPU() {
	s.sequences.DiscardPositions()
	s.slice.Leave()
}

// handOffIfSlow frees the event loop at the start of a request if the session's previous request was slow. The new
// request is probably similar, and could parse, allocate and assist the garbage collector for milliseconds before it
// first checks the clock.
func (s *Session) handOffIfSlow() {
	if s.ready && s.slice.LikelySlow() {
		s.conn.HandOff()
		runtime.Gosched() // Let the new poller run first.
	}
}

// longStatement is the length of SQL text, in bytes, at which parsing starts to take noticeable time.
const longStatement = 32 << 10

// admitText is called before SQL text is parsed. It does nothing for short text. For long text, it waits for a CPU
// time slice, and charges the session for the syntax tree until the end of the message.
func (s *Session) admitText(sql string) error {
	if len(sql) < longStatement {
		return nil
	}

	s.timeSlice().Enter()
	if err := s.account().message.Take(int(stmtcache.TreeSize(sql))); err != nil {
		return err
	}

	s.timeSlice().Enter() // Waiting for memory gives up the time slice.
	return s.interrupted()
}

// admitInput is called before a message is processed. If the message is large, it waits for a CPU time slice, because
// converting the message's contents cannot be interrupted.
func (s *Session) admitInput() {
	if a := s.memory.Load(); a != nil && a.input >= slowInput {
		s.timeSlice().Enter()
	}
}
