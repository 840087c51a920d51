package session

import (
	"runtime/debug"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/sqlstate"
)

// handle answers one message. Errors of statements are sent to the client here. An error that it
// returns ends the session.
func (s *Session) handle(msg pgproto3.FrontendMessage) error {
	if s.skipToSync {
		if _, ok := msg.(*pgproto3.Sync); !ok {
			return nil
		}
	}
	switch msg := msg.(type) {
	case *pgproto3.Query:
		return s.cycle(func() error { return s.simpleQuery(msg.String) })
	case *pgproto3.Parse:
		return s.step(func() error { return s.parse(msg) })
	case *pgproto3.Bind:
		return s.step(func() error { return s.bind(msg) })
	case *pgproto3.Describe:
		return s.step(func() error { return s.describe(msg) })
	case *pgproto3.Execute:
		return s.step(func() error { return s.executePortal(msg) })
	case *pgproto3.Close:
		return s.step(func() error { return s.closeObject(msg) })
	case *pgproto3.Flush:
		return s.flush()
	case *pgproto3.Sync:
		s.skipToSync = false
		return s.cycle(s.finish)
	case *pgproto3.FunctionCall:
		return s.cycle(func() error { return s.callFunction(msg) })
	case *pgproto3.CopyData, *pgproto3.CopyDone, *pgproto3.CopyFail:
		// These are left of a COPY that has failed: PostgreSQL ignores them, too.
		return nil
	}
	return sqlstate.Fatalf(sqlstate.ProtocolViolation, "unexpected message %T", msg)
}

// handleMalformed answers a message that could not be read, as if its statement had failed.
func (s *Session) handleMalformed(m malformed) error {
	fail := func() error { return m.Unwrap() }
	switch {
	case s.skipToSync:
		return nil // PostgreSQL does not look into what it skips
	case m.Extended():
		return s.step(fail)
	}
	return s.cycle(fail)
}

// cycle answers a message whose answer ends with ReadyForQuery: a simple query, Sync or a function
// call.
func (s *Session) cycle(f func() error) error {
	if err := s.guarded(f); err != nil {
		return err
	}
	s.skipToSync = false
	s.readyForQuery()
	return s.flushCycle()
}

// step answers one message of the extended query protocol. After an error all messages up to Sync
// are ignored.
func (s *Session) step(f func() error) error {
	s.ready = false
	var failed bool
	err := s.guarded(func() error {
		err := f()
		failed = err != nil
		return err
	})
	if failed {
		s.skipToSync = true
		if err == nil {
			return s.flush() // PostgreSQL flushes errors: Flush messages up to Sync are not heard
		}
	}
	return err
}

// contained turns a panic in f into an error of the statement. So a bug rolls one transaction back,
// and the session goes on.
func (s *Session) contained(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			s.log.Error("panic in a statement", "pid", s.pid, "panic", p, "stack", string(debug.Stack()))
			err = sqlstate.New(sqlstate.InternalError, "the statement ended by an internal error").
				WithHint("This is a bug of seqd: its log has the details.")
		}
	}()
	return f()
}

// timeStatement begins to measure a statement for statement_timeout. In a Query of several statements each has
// the whole time, and the setting may have changed since the last one.
func (s *Session) timeStatement() {
	s.endTimeout()
	if d := s.inForce().statementTimeout; d > 0 {
		s.stopTimeout = s.interrupt.after(d,
			sqlstate.New(sqlstate.QueryCanceled, "canceling statement due to statement timeout"))
	}
}

func (s *Session) endTimeout() {
	if s.stopTimeout != nil {
		s.stopTimeout()
		s.stopTimeout = nil
	}
}

// guarded runs f so that it can be cancelled and stops at statement_timeout. It sends f's error to
// the client, and returns it only if the session has to end.
func (s *Session) guarded(f func() error) error {
	s.interrupt.begin()
	s.statement, s.caughtUp = time.Now(), false
	s.timeStatement()
	defer s.endTimeout()
	s.untold = nil
	err := s.here()
	if err == nil {
		err = s.contained(f)
	}
	s.inForce() // the next message may come in another encoding
	s.freshness = unchecked
	s.interrupt.end()
	s.turn.Begin()
	if err == nil {
		return nil
	}
	e := s.explain(err)
	if e.Severity == sqlstate.SeverityFatal || s.interrupt.terminated() != nil {
		return e
	}
	if e.Code == sqlstate.InternalError && e.Cause != nil {
		s.log.Error("statement failed", "pid", s.pid, "error", e.Message, "cause", e.Cause)
	}
	s.directory.failed(s.database, e.Code)
	_ = s.conn.SendError(s.named(e)) // no error, since it is no notice
	s.fail()
	return nil
}
