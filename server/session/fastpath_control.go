package session

import (
	"bytes"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine/sql/parser"
)

// txControl identifies a plain BEGIN, COMMIT or ROLLBACK, without transaction modes or AND CHAIN. ORMs wrap every
// statement in two of these, so the fast path handles them too.
type txControl byte

const (
	noControl txControl = iota
	begins
	commits
	rollsBack
)

func (c txControl) endsBlock() bool { return c > begins }

func controlOf(stmt parser.Statement) txControl {
	t, ok := stmt.(*parser.TransactionStmt)
	if !ok || len(t.Modes) > 0 || t.Chain {
		return noControl
	}
	switch t.Kind {
	case parser.TxBegin, parser.TxStart:
		return begins
	case parser.TxCommit:
		return commits
	case parser.TxRollback:
		return rollsBack
	}
	return noControl
}

// learnControl is the part of learnFast that handles transaction control statements. answer is the response so far,
// which is BindComplete or empty.
func (s *Session) learnControl(p *portal, text string, control txControl, answer []byte) {
	tag := map[txControl]string{begins: "BEGIN", commits: "COMMIT", rollsBack: "ROLLBACK"}[control]
	if p.stmt.stmt.(*parser.TransactionStmt).Kind == parser.TxStart {
		tag = "START TRANSACTION"
	}
	message := s.conn.Message()
	if message[0] == 'B' {
		answer, _ = (&pgproto3.NoData{}).Encode(answer) // Cannot fail.
	}
	complete, _ := (&pgproto3.CommandComplete{CommandTag: []byte(tag)}).Encode(nil) // Cannot fail.
	p.stmt.fast = &fastEntry{
		message: bytes.Clone(message), text: text, answer: answer, complete: complete, control: control,
		portal:  portal{stmt: p.stmt, formats: p.formats, started: true, done: true, tag: tag},
		catalog: s.catalog(), resolution: s.cachedSettings().resolution,
	}
	if message[0] == 'Q' {
		s.keepPlan(text, p.stmt)
	}
	if s.fast == nil {
		s.fast = new(fastPath)
	}
}

// beginsBare reports whether a transaction block started on a fast path needs no cleanup, which requires READ
// COMMITTED and no temporary objects. See transaction.bare.
func (s *Session) beginsBare() bool {
	return s.temp == nil && s.cachedSettings().isolation == readCommitted
}

// runFastControl executes the BEGIN, COMMIT or ROLLBACK of a unit.
func (s *Session) runFastControl(u *fastUnit) error {
	s.unpublished = u.text
	switch u.control {
	case begins:
		s.start()
		s.tx.state, s.tx.bare = txBlock, s.beginsBare()
	case commits:
		return s.commit()
	case rollsBack:
		s.abort()
	}
	return nil
}
