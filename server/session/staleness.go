package session

import (
	"cmp"
	"math"
	"time"

	"seqd/engine/sql/parser"
	"seqd/protocol/sqlstate"
)

// Once DDL is acknowledged, every later statement must see it, on whatever node. So a statement checks
// that its node is current (see Backend.Current) before it first reads the catalog. Usually that only
// reads the clock. On a node that is cut off, a query may go on with the old catalog, but a statement
// that allocates values or changes anything waits, and then fails.

// freshness is what the running statement knows about the catalog of its node.
type freshness byte

const (
	unchecked freshness = iota
	confirmed           // The node was current at some moment after the statement arrived.
	outdated            // The node is cut off.
)

// isCurrent reports whether the node is known to be current, without waiting.
func (s *view) isCurrent() bool {
	if s.freshness != confirmed && s.backend.Current() {
		s.freshness = confirmed
	}
	return s.freshness == confirmed
}

// tryCurrent waits until the node is current, unless the node is cut off.
func (s *view) tryCurrent() {
	if s.freshness != unchecked {
		return
	}
	if s.freshness = confirmed; !s.backend.TryCurrent(s.interrupt) {
		s.freshness, s.tx.outdated = outdated, cmp.Or(s.tx.outdated, s.backend.Catalog())
	}
}

// awaitCurrent waits until the node is current.
func (s *view) awaitCurrent() error {
	if s.isCurrent() {
		return nil
	}
	s.stepAside()
	if err := s.backend.AwaitCurrent(s.interrupt); err != nil {
		return s.explain(err)
	}
	s.freshness = confirmed
	return nil
}

// requireCurrent is awaitCurrent for a statement that has already resolved its names. It fails if they
// may have been resolved in a catalog that has turned out to be outdated.
func (s *view) requireCurrent() error {
	if err := s.awaitCurrent(); err != nil || s.tx.outdated == nil || s.tx.outdated == s.backend.Catalog() {
		return err
	}
	return sqlstate.New(sqlstate.SerializationFailure, "could not serialize access because the catalog was outdated").
		WithDetail("This node was cut off from the leader when the transaction read the catalog.").
		WithHint("The transaction might succeed if retried.")
}

// refreshFor makes the catalog as current as a statement needs it, before the statement's parameters are
// decoded and its plan is revalidated.
func (s *view) refreshFor(p *prepared) error {
	switch {
	case p.plan == nil:
	case asksForValues(p.plan) || p.plan.Changes():
		return s.awaitCurrent()
	case p.catalogs:
		s.tryCurrent()
	}
	return nil
}

// readsCatalog reports whether a statement without a plan may look up names.
func readsCatalog(stmt parser.Statement) bool {
	switch stmt := stmt.(type) {
	case *parser.VariableSetStmt:
		return stmt.Name == "role" || stmt.Name == "session_authorization"
	case *parser.TransactionStmt, *parser.VariableShowStmt, *parser.DiscardStmt, *parser.DeallocateStmt, *parser.CloseStmt:
		return false
	}
	return true
}

// cutOff is how long the leader must be silent before a client is warned. An election takes less,
// and gives no warning.
const cutOff = 4 * time.Second

// checkStaleness refuses a query that looks at the catalog if this node's is older than
// seqd.max_staleness allows. The catalog may be as old as the last message from the leader.
// nextval, setval and the position of a sequence always come from the leader.
func (s *Session) checkStaleness(p *prepared) error {
	limit := s.inForce().maxStaleness
	if p.plan == nil || !p.catalogs || p.plan.Nextvals() != nil {
		return nil
	}
	silence := s.backend.Silence()
	if limit >= 0 && (silence > limit || limit == 0) && !s.backend.Leads() {
		if err := s.backend.CatchUp(s.interrupt); err != nil {
			return s.tooStale(err, silence, limit)
		}
		s.caughtUp, s.freshness, silence = true, confirmed, 0
	}
	if s.freshness == outdated && s.interrupted() != nil {
		return s.interrupted()
	}
	was := s.stale
	if s.stale = silence > cutOff || s.freshness == outdated; s.stale && !was {
		s.notice(sqlstate.Warningf(sqlstate.Warning, "this node is cut off from the leader of its cluster").
			WithDetail("%s What queries show of the catalog may be as old.", sinceWhen(silence)).
			WithHint("Sequences can be used on nodes that reach the leader. SET seqd.max_staleness to be refused old answers."))
	}
	return nil
}

// tooStale is the error if the catalog is too old and the leader can't be reached.
func (s *Session) tooStale(err error, silence, limit time.Duration) error {
	e := s.explain(err)
	if e.Code != sqlstate.CannotConnectNow {
		return e // cancelled, for example
	}
	value, _ := s.settings.Get("seqd.max_staleness")
	return sqlstate.New(sqlstate.CannotConnectNow, "the catalog of this node is older than seqd.max_staleness allows").
		WithDetail("%s The limit is %s.", sinceWhen(silence), value).
		WithHint("Ask another node, or raise seqd.max_staleness; -1 sets no limit.")
}

// sinceWhen is the sentence that tells how long the leader has been silent.
func sinceWhen(silence time.Duration) string {
	if silence == math.MaxInt64 {
		return "It has not heard from the leader since it was started."
	}
	return "It heard from the leader " + silence.Round(100*time.Millisecond).String() + " ago."
}
