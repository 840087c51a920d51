package session

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"seqd/engine/sql/parser"
	"seqd/protocol/sqlstate"
)

// Once DDL has been acknowledged, every later statement on any node must see it. A statement therefore checks that
// its node is up to date (see Backend.Current) before it first reads the catalog. This usually costs only a clock
// read. If the node cannot reach the leader, a read-only query may use the old catalog. A statement that allocates
// values or changes anything waits for the leader instead, and eventually fails.

// freshness records whether the running statement has verified that this node's catalog is up to date.
type freshness byte

const (
	unchecked freshness = iota
	confirmed           // The catalog was up to date at some moment after the statement arrived.
	outdated            // The catalog may be out of date, because the node cannot reach the leader.
)

// isCurrent reports whether this node's catalog is known to be up to date. It does not wait.
func (s *state) isCurrent() bool {
	if s.freshness != confirmed && s.backend.Current() {
		s.freshness = confirmed
	}
	return s.freshness == confirmed
}

// tryCurrent waits until this node's catalog is up to date. If the node cannot reach the leader, it does not fail,
// but records that the catalog may be outdated.
func (s *state) tryCurrent() {
	if s.freshness != unchecked {
		return
	}
	s.freshness = confirmed
	if !s.backend.TryCurrent(s.interrupt) {
		s.freshness, s.tx.outdated = outdated, cmp.Or(s.tx.outdated, s.backend.Catalog())
	}
}

// awaitCurrent waits until this node's catalog is up to date. It fails if no leader can be reached in time.
func (s *state) awaitCurrent() error {
	if s.isCurrent() {
		return nil
	}
	s.yieldCPU()
	if err := s.backend.AwaitCurrent(s.interrupt); err != nil {
		return s.clientError(err)
	}
	s.freshness = confirmed
	return nil
}

// requireCurrent is like awaitCurrent, for a statement that has already resolved its names. It also fails if the
// transaction has read an outdated catalog, because the names may then refer to the wrong objects.
func (s *state) requireCurrent() error {
	if err := s.awaitCurrent(); err != nil || s.tx.outdated == nil || s.tx.outdated == s.backend.Catalog() {
		return err
	}
	return sqlstate.New(sqlstate.SerializationFailure, "could not serialize access because the catalog was outdated").
		WithDetail("This node could not reach the leader when the transaction read the catalog.").
		WithHint("The transaction might succeed if retried.")
}

// refreshFor brings this node's catalog up to date before a prepared statement is used. If the leader is
// unreachable, a read-only query may continue with the old catalog. A statement that allocates values or changes
// rows gets an error.
func (s *state) refreshFor(p *prepared) error {
	switch {
	case p.plan == nil:
	case onlyNextval(p.plan) || p.plan.Changes():
		return s.awaitCurrent()
	case p.readsCatalog:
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

// staleWarningAfter is how long a node must go without hearing from the leader before it warns clients. An election
// takes less time, so a normal failover causes no warning.
const staleWarningAfter = 4 * time.Second

// checkStaleness rejects a query that reads the catalog if this node's catalog may be older than
// seqd.max_staleness. The catalog's age is measured from the last message received from the leader. The client is
// also warned, once, when the node loses contact with the leader.
//
// Calls of nextval and setval, and reads of a sequence's position, need no such check, because they cannot succeed
// without the leader.
func (s *Session) checkStaleness(p *prepared) error {
	limit := s.cachedSettings().maxStaleness
	if p.plan == nil || !p.readsCatalog || p.plan.NextvalSeries() == nil && onlyNextval(p.plan) {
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
	if s.stale = silence > staleWarningAfter || s.freshness == outdated; s.stale && !was {
		s.notice(sqlstate.Warningf(sqlstate.Warning, "this node cannot reach the cluster leader").
			WithDetail("%s Query results may be missing recent catalog changes.", lastContact(silence)).
			WithHint("To use sequences, connect to a node that can reach the leader. To get an error instead of stale results, set seqd.max_staleness."))
	}
	return nil
}

// tooStale returns the error for a query whose catalog is too old and could not be refreshed. The first argument is
// the error from Backend.CatchUp.
func (s *Session) tooStale(err error, silence, limit time.Duration) error {
	e := s.clientError(err)
	if e.Code != sqlstate.CannotConnectNow {
		return e // For example, the statement was canceled.
	}
	value, _ := s.settings.Get("seqd.max_staleness")
	return sqlstate.New(sqlstate.CannotConnectNow, "the catalog of this node is older than seqd.max_staleness allows").
		WithDetail("%s The limit (seqd.max_staleness) is %s.", lastContact(silence), value).
		WithHint("Connect to another node, or increase seqd.max_staleness (-1 disables the limit).")
}

// lastContact returns a sentence that says when the node last heard from the leader.
func lastContact(silence time.Duration) string {
	if silence == math.MaxInt64 {
		return "The node has not heard from the leader since it started."
	}
	return fmt.Sprintf("The node last heard from the leader %s ago.", silence.Round(100*time.Millisecond))
}
