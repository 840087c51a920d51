package session

import (
	"time"

	"seqd/protocol/sqlstate"
)

func errStatementTimeout() *sqlstate.Error {
	return sqlstate.New(sqlstate.QueryCanceled, "canceling statement due to statement timeout")
}

// timeStatement starts the statement_timeout timer for the current message. As in PostgreSQL, a statement of the
// extended query protocol is timed from its first message until Execute completes or Sync arrives. The timer
// therefore gets only the time that remains until s.deadline.
func (s *Session) timeStatement() {
	s.endTimeout()
	c := s.cachedSettings()

	// As in PostgreSQL, statement_timeout is ignored unless it is shorter than transaction_timeout.
	if c.statementTimeout == 0 || (c.transactionTimeout > 0 && c.statementTimeout >= c.transactionTimeout) {
		s.deadline = time.Time{}
		return
	}
	if s.deadline.IsZero() {
		s.deadline = time.Now().Add(c.statementTimeout)
	}

	s.stopTimeout = s.interrupt.CancelAfter(time.Until(s.deadline), errStatementTimeout())
}

// endTimeout stops the statement_timeout timer. It keeps s.deadline for the statement's next message.
func (s *Session) endTimeout() {
	if s.stopTimeout != nil {
		s.stopTimeout()
		s.stopTimeout = nil
	}
}

// checkDeadline returns an error if statement_timeout has expired since the statement's previous message.
func (s *Session) checkDeadline() error {
	if s.deadline.IsZero() || s.cachedSettings().statementTimeout == 0 || time.Now().Before(s.deadline) {
		return nil
	}
	return errStatementTimeout()
}

// timeTransaction starts or stops the transaction_timeout timer, after the setting or the transaction's state may
// have changed. It follows PostgreSQL's rules:
//   - If the timeout is enabled during a transaction, it counts from that moment.
//   - Changing the timeout to another positive value does not affect a running timer.
//   - A failed transaction is not timed unless it has a savepoint, because it holds no locks.
func (s *Session) timeTransaction() {
	t := s.tx
	switch d := s.cachedSettings().transactionTimeout; {
	case d == 0, t.state == txNone, t.state == txFailed && len(t.savepoints) == 0:
		t.stopTimer()
	case t.timer == nil:
		t.timer = time.AfterFunc(d, func() {
			s.Terminate(sqlstate.Fatalf(sqlstate.TransactionTimeout,
				"terminating connection due to transaction timeout"))
		})
	}
}

// stopTimer stops the transaction_timeout timer, if one is running.
func (t *transaction) stopTimer() {
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
}
