package session

import (
	"iter"
	"log/slog"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/audit"
	"seqd/server/session/changes"
)

// auditNotes is what a transaction remembers for the audit log. That is written at the commit,
// since what is rolled back has not happened.
type auditNotes struct {
	// roles are those whose privileges counted when something was changed.
	roles []string
	// positions are the exact positions of sequences when the transaction locked them. The
	// replicated log knows only how far values are reserved.
	positions map[engine.OID]sequence.State
}

func (n *auditNotes) actedAs(role string) {
	if !slices.Contains(n.roles, role) {
		n.roles = append(n.roles, role)
	}
}

// stood notes the position of a sequence that the transaction has locked. Only the first call for a
// sequence counts.
func (n *auditNotes) stood(oid engine.OID, s sequence.State) {
	if _, ok := n.positions[oid]; ok {
		return // moved by the transaction itself since
	}
	if n.positions == nil {
		n.positions = map[engine.OID]sequence.State{}
	}
	n.positions[oid] = s
}

// actor returns who is responsible for what the session does now.
func (s *view) actor(role string) audit.Actor {
	login := s.user.Name
	if now, ok := s.backend.Catalog().RoleByOID(s.user.OID); ok {
		login = now.Name
	}
	return audit.Actor{Role: role, SessionRole: s.sessionRole().Name, Login: login, Database: s.dbName, Address: s.address, PID: s.pid}
}

func (s *view) record(list iter.Seq[changes.Change], role string, err error) {
	var details []slog.Attr
	if err != nil {
		details = append(details, slog.String("outcome", "unknown"))
	}
	actor := s.actor(role)
	for c := range list {
		s.audit.Record(audit.Event{Kind: c.Kind, Actor: actor, Change: c.Change, Details: details})
	}
}

// auditable tells whether a change has to be recorded that ended with err. It has to if the change
// happened, and if nobody knows whether it did.
func (s *view) auditable(err error) bool {
	return s.audit != nil && sqlstate.OutcomeOf(err) != sqlstate.NotCommitted
}

// auditCommit records what a transaction has changed. err is the result of its commit.
func (s *view) auditCommit(base, after *engine.Catalog, c *engine.Commit, err error) {
	if c == nil || !s.auditable(err) {
		return
	}
	list := changes.Of(&changes.Transaction{Before: base, After: after, Database: s.database, Commit: c, Positions: s.tx.audit.positions})
	s.record(list, strings.Join(s.tx.audit.roles, ","), err)
}

// auditSetVal records a setval that has moved a sequence backwards, or may have done so.
func (s *view) auditSetVal(m *sequenceMemory, seq *engine.Sequence, epoch uint64, state sequence.State, err error) {
	if !s.auditable(err) {
		return
	}
	moved := changes.SetTo(state)
	if was, known := m.handle.Replaced(epoch); err == nil && known {
		var back bool
		if moved, back = changes.MovedBack(seq.Params, was, state); !back {
			return
		}
	}
	moved.Action, moved.Object = "setval", changes.Describe(s.catalog(), s.database, seq)
	s.record(slices.Values([]changes.Change{moved}), s.currentRole().Name, err)
}

// auditDatabase records that a database was created or dropped. Neither belongs to a transaction
// that auditCommit could record.
func (s *view) auditDatabase(action string, info *engine.DatabaseInfo, err error) {
	if s.auditable(err) {
		s.record(slices.Values([]changes.Change{changes.OfDatabase(action, s.catalog(), info)}), s.currentRole().Name, err)
	}
}
