package session

import (
	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/server/session/template"
	"seqd/server/sql/parser"
)

// txControl identifies a plain BEGIN, COMMIT or ROLLBACK, without transaction modes or AND CHAIN. The fast path
// handles these statements because ORMs wrap every query in BEGIN and COMMIT.
type txControl byte

const (
	noControl txControl = iota
	begins
	commits
	rollsBack
)

// endsBlock reports whether c is COMMIT or ROLLBACK.
func (c txControl) endsBlock() bool { return c > begins }

// controlOf returns the txControl of a statement, or noControl for any other statement.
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

// learnControl caches the response to a BEGIN, COMMIT or ROLLBACK for the fast path. The parameter "answer" holds
// the first bytes of that response. They are a BindComplete if the client sent Bind, and empty if it sent Query.
func (s *Session) learnControl(p *portal, t template.Template, text string, control txControl, answer []byte) {
	tag := map[txControl]string{begins: "BEGIN", commits: "COMMIT", rollsBack: "ROLLBACK"}[control]
	if p.stmt.stmt.(*parser.TransactionStmt).Kind == parser.TxStart {
		tag = "START TRANSACTION"
	}
	if !t.IsQuery() {
		answer, _ = (&pgproto3.NoData{}).Encode(answer) // Cannot fail.
	}

	complete, _ := (&pgproto3.CommandComplete{CommandTag: []byte(tag)}).Encode(nil) // Cannot fail.
	p.stmt.fast = &fastEntry{
		template:   t,
		text:       text,
		answer:     answer,
		complete:   complete,
		control:    control,
		portal:     portal{stmt: p.stmt, formats: p.formats, started: true, done: true, tag: tag},
		catalog:    s.catalog(),
		resolution: s.cachedSettings().resolution,
	}

	if t.IsQuery() {
		s.keepPlan(text, p.stmt)
	}

	s.fastState() // serveFast looks for entries only if this state exists.
}

// beginsBare reports whether a transaction block that starts now would need no cleanup when it ends. This requires
// the isolation level READ COMMITTED and a session without temporary objects. See transaction.bare.
func (s *Session) beginsBare() bool {
	return s.temp == nil && s.cachedSettings().isolation == readCommitted
}

// runFastControl executes a BEGIN, COMMIT or ROLLBACK on the fast path.
func (s *Session) runFastControl(u *fastUnit) error {
	s.beginWork(u)
	switch u.control {
	case begins:
		s.start()
		s.tx.state = txBlock
		s.tx.bare = s.beginsBare()
	case commits:
		return s.commit()
	case rollsBack:
		s.rollBackLoads(0, s.tx.state == txFailed)
		s.abort()
	}

	return nil
}
