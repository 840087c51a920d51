package session

import (
	"time"

	"seqd/engine/sql/budget"
	"seqd/protocol/sqlstate"
)

// This file keeps a session from taking more than its share of memory and processors, and ends
// statements whose clients are gone.

// Budget implements query.Session.
func (e evaluator) Budget() *budget.Node { return e.s.budget }

// Turn implements query.Session.
func (e evaluator) Turn() *budget.Turn { return e.s.ownTurn() }

// ownTurn returns the session's turn at the processors, see budget.Turn.
func (s *view) ownTurn() *budget.Turn {
	if s.turn == nil {
		s.turn = s.budget.NewTurn(s.interrupt.Done)
	}
	return s.turn
}

// stepAside lets another long statement have the processor. It must be called before everything
// that may wait for other sessions: they may need the processor to end that wait.
func (s *view) stepAside() { s.turn.Leave() }

// treeOf estimates the bytes that the syntax tree of a text takes. A text of very short tokens
// takes many times its length.
func treeOf(bytes int) int64 { return int64(bytes + min(26*bytes, 48<<20)) }

// longStatement is the length in bytes from which on parsing takes noticeable time.
const longStatement = 32 << 10

// admitText is called before a text is parsed. It refuses a text whose tree would take more memory
// than is left. A long text waits for its turn at the processors.
func (s *view) admitText(bytes int) error {
	if bytes < longStatement {
		return nil
	}
	s.ownTurn().Enter()
	if cause := s.interrupt.pending(); cause != nil {
		return cause
	}
	return s.budget.Open().Room(treeOf(bytes))
}

// goneCheck is how often endForsaken is called, and how long a statement runs before it is looked
// at.
const goneCheck = 400 * time.Millisecond

// endForsaken ends sessions whose statement has run since before a time, and whose client is gone.
// Nobody reads the answer, and other sessions may wait for the locks.
func (d *Directory) endForsaken(before time.Time) {
	var long []*Session
	d.mu.Lock()
	for _, s := range d.sessions {
		if s.activity.runsSince(before.UnixMicro()) {
			long = append(long, s)
		}
	}
	d.mu.Unlock()
	for _, s := range long {
		if c, ok := s.conn.(interface{ PeerGone() bool }); ok && c.PeerGone() {
			s.Terminate(sqlstate.From(errNobodyReads()))
		}
	}
}
