package session

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// Once DDL has been acknowledged, every later statement on any node must see it. A statement therefore checks that
// its node is up to date (see Backend.Current) before it first reads the catalog. This usually costs only a clock
// read. If the node cannot reach the leader, a read-only query may use the old catalog. A statement that allocates
// values or changes anything waits for the leader instead, and eventually fails. Sequences with the option offline
// are the exception; see offline.go.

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
		s.confirm()
	}
	return s.freshness == confirmed
}

// confirm records that this node is up to date. If the catalog has not changed since the transaction read it without
// that knowledge, it was not outdated after all.
func (s *state) confirm() {
	s.freshness = confirmed
	if s.tx.outdated != nil && !s.missedChanges() {
		s.tx.outdated = nil
	}
}

// missedChanges reports whether the transaction has read a possibly outdated catalog that has been replaced since.
func (s *state) missedChanges() bool {
	return s.tx.outdated != nil && s.tx.outdated != s.backend.Catalog()
}

// tryCurrent waits until this node's catalog is up to date. If the node cannot reach the leader, it does not fail,
// but records that the catalog may be outdated.
func (s *state) tryCurrent() {
	if s.freshness != unchecked {
		return
	}

	if s.backend.TryCurrent(s.interrupt) {
		s.confirm()
	} else {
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

	s.confirm()
	return nil
}

// requireCurrent is like awaitCurrent, for a statement that has already resolved its names. It also fails if the
// transaction has read an outdated catalog, because the names may then refer to the wrong objects.
func (s *state) requireCurrent() error {
	if err := s.awaitCurrent(); err != nil || !s.missedChanges() {
		return err
	}
	return sqlstate.New(sqlstate.SerializationFailure, "could not serialize access because the catalog was outdated").
		WithDetail("This node could not reach the leader when the transaction read the catalog.").
		WithHint("The transaction might succeed if retried.")
}

// refreshFor brings this node's catalog up to date before a prepared statement is used. If the leader is
// unreachable, a read-only query may continue with the old catalog. A statement that changes rows gets an error,
// and so does a statement that allocates values, unless its sequences are usable offline.
func (s *Session) refreshFor(p *prepared) error {
	switch {
	case p.plan == nil:
	case p.plan.Changes():
		return s.awaitCurrent()
	case (p.readsCatalog || onlyNextval(p.plan)) && !s.isCurrent():
		return s.refreshQuery(p)
	}

	return nil
}

// readsCatalog reports whether a statement without a plan may look up names.
func readsCatalog(stmt parser.Statement) bool {
	switch stmt := stmt.(type) {
	case *parser.VariableSetStmt:
		return stmt.Name == "role" || stmt.Name == "session_authorization"
	case *parser.TransactionStmt, *parser.VariableShowStmt, *parser.DiscardStmt,
		*parser.DeallocateStmt, *parser.CloseStmt:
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
// without the leader or an offline lease.
func (s *Session) checkStaleness(p *prepared) error {
	limit := s.cachedSettings().maxStaleness
	if p.plan == nil || !p.readsCatalog ||
		(onlyNextval(p.plan) && (p.plan.NextvalSeries() == nil || s.freshness == outdated)) {
		return nil
	}

	silence := s.backend.Silence()
	if limit >= 0 && s.exceedsStaleness(silence, limit) {
		if err := s.backend.CatchUp(s.interrupt); err != nil {
			return s.tooStale(err, silence, limit)
		}
		s.caughtUp = true
		s.freshness = confirmed
		silence = 0
	}

	if s.freshness == outdated && s.interrupted() != nil {
		return s.interrupted()
	}

	switch {
	case silence <= staleWarningAfter && s.freshness != outdated:
		s.stale = false
	case s.stale:
	case !s.backend.ServesOffline():
		s.warnStale("To use sequences, connect to a node that can reach the leader.")
	case s.tx.frame == nil || s.warning == noWarning:
		s.warning = warningDue
	}

	return nil
}

// exceedsStaleness reports whether this node's catalog may be older than the limit. A leader that is not current may
// have been replaced at any time.
func (s *state) exceedsStaleness(silence, limit time.Duration) bool {
	if s.backend.Leads() {
		return s.freshness == outdated
	}
	return silence > limit || limit == 0
}

// staleWarning records whether the running statement must end with a warning about an outdated catalog. On a node that
// serves offline sequences, the warning is deferred, because a statement that uses such a sequence gets none.
type staleWarning byte

const (
	noWarning staleWarning = iota
	warningDue
	warningExcused
)

// excuseStaleness cancels the deferred warning if the statement uses an offline sequence.
func (s *state) excuseStaleness(seq engine.OID) {
	if s.warning == warningDue && s.sequences.Offline(seq) {
		s.warning = warningExcused
	}
}

// sendDeferredWarning is called at the end of a statement.
func (s *Session) sendDeferredWarning() {
	if s.warning == warningDue && !s.stale {
		s.warnStale("Only sequences with the option \"offline\" are available on this node.")
	}
	s.warning = noWarning
}

// warnStale warns the client that the catalog may be outdated. The argument is the first sentence of the hint.
func (s *Session) warnStale(hint string) {
	s.stale = true
	s.notice(sqlstate.Warningf(sqlstate.Warning, "this node cannot reach the cluster leader").
		WithDetail("%s Query results may be missing recent catalog changes.", lastContact(s.backend.Silence())).
		WithHint("%s To get an error instead of stale results, set seqd.max_staleness.", hint))
}

// tooStale returns the error for a query whose catalog is too old and could not be refreshed. The first argument is
// the error from Backend.CatchUp.
func (s *Session) tooStale(err error, silence, limit time.Duration) error {
	e := s.clientError(err)
	if !meansNoLeader(e.Code) {
		return e // For example, the statement was canceled.
	}

	value, _ := s.settings.Get("seqd.max_staleness")
	return sqlstate.New(sqlstate.CannotConnectNow, "the catalog of this node is older than seqd.max_staleness allows").
		WithDetail("%s The limit (seqd.max_staleness) is %s.", lastContact(silence), value).
		WithHint("Connect to another node, or increase seqd.max_staleness (-1 disables the limit).")
}

// meansNoLeader reports whether a wait for the leader has failed because there is none. If full disks are the cause,
// the error names them.
func meansNoLeader(code sqlstate.Code) bool {
	return code == sqlstate.CannotConnectNow || code == sqlstate.DiskFull
}

// lastContact returns a sentence that says when the node last heard from the leader.
func lastContact(silence time.Duration) string {
	if silence == math.MaxInt64 {
		return "The node has not heard from the leader since it started."
	}
	if silence == 0 {
		return "The node cannot confirm that it is up to date."
	}

	return fmt.Sprintf("The node last heard from the leader %s ago.", silence.Round(100*time.Millisecond))
}
