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
	"seqd/server/session/values"
)

// auditNotes collects a transaction's data for the audit log. The log is written at commit, so that changes that
// are rolled back do not appear in it.
type auditNotes struct {
	// roles lists the roles under which the transaction made changes. SET ROLE can make this more than one.
	roles []string
	// positions holds the last allocated value of each sequence, as of the moment when the transaction locked it.
	// The Raft log cannot supply this value, because it records only the end of a range that was reserved in
	// advance.
	positions map[engine.OID]sequence.State
}

func (n *auditNotes) noteRole(role string) {
	if !slices.Contains(n.roles, role) {
		n.roles = append(n.roles, role)
	}
}

// notePosition records the position of a sequence that the transaction has locked. Later calls for the same
// sequence are ignored.
func (n *auditNotes) notePosition(oid engine.OID, s sequence.State) {
	if _, ok := n.positions[oid]; ok {
		return // Keep the first position: the sequence is locked, so only this transaction can have moved it since.
	}
	if n.positions == nil {
		n.positions = map[engine.OID]sequence.State{}
	}

	n.positions[oid] = s
}

// actor returns the identity under which the audit log records the session's current action.
func (s *state) actor(role, sessionRole string) audit.Actor {
	login := s.identity.Login().Name
	if now, ok := s.backend.Catalog().RoleByOID(s.identity.Login().OID); ok {
		login = now.Name
	}
	return audit.Actor{
		Role:        role,
		SessionRole: sessionRole,
		Login:       login,
		Database:    s.identity.DatabaseName(),
		Address:     s.session.clientAddress(),
		PID:         s.pid,
	}
}

// currentActor returns the actor of a change that the session makes outside of a commit.
func (s *state) currentActor() audit.Actor {
	return s.actor(s.identity.CurrentRole().Name, s.identity.SessionRole().Name)
}

func (s *state) record(list iter.Seq[changes.Change], actor audit.Actor, err error) {
	var details []slog.Attr
	if err != nil {
		details = append(details, slog.String("outcome", "unknown"))
	}

	for c := range list {
		s.audit.Record(audit.Event{Kind: c.Kind, Actor: actor, Change: c.Change, Details: details})
	}
}

// auditable reports whether a change that returned err must be written to the audit log. That is the case if the
// change committed or its outcome is unknown.
func (s *state) auditable(err error) bool {
	return s.audit != nil && sqlstate.OutcomeOf(err) != sqlstate.NotCommitted
}

// auditCommit writes a transaction's changes to the audit log. err is the result of the commit. The caller
// reads the session role before the commit, because a lookup afterward would apply the transaction's writes again.
func (s *state) auditCommit(base, after *engine.Catalog, c *engine.Commit, sessionRole string, err error) {
	if c == nil || !s.auditable(err) {
		return
	}
	list := changes.Of(&changes.Transaction{
		Before:    base,
		After:     after,
		Database:  s.database,
		Commit:    c,
		Positions: s.tx.audit.positions,
	})
	s.record(list, s.actor(strings.Join(s.tx.audit.roles, ","), sessionRole), err)
}

// AuditSetval implements values.Setter. It writes a setval call to the audit log if the call may have moved the
// sequence backward.
func (h valuesHost) AuditSetval(
	seq *engine.Sequence, handle values.Handle, state sequence.State, epoch uint64, err error,
) {
	s := h.s
	if !s.auditable(err) {
		return
	}

	moved := changes.SetTo(state)
	if was, known := handle.Replaced(epoch); err == nil && known {
		var back bool
		moved, back = changes.MovedBack(seq.Params, was, state)
		if !back {
			return
		}
	}

	moved.Action = "setval"
	moved.Object = changes.Describe(s.catalog(), s.database, seq)
	s.record(slices.Values([]changes.Change{moved}), s.currentActor(), err)
}

// AuditDatabase writes CREATE DATABASE or DROP DATABASE to the audit log. These statements are not part of a
// transaction, so auditCommit does not see them.
func (x ddlSession) AuditDatabase(action string, info *engine.DatabaseInfo, err error) {
	s := x.s
	if s.auditable(err) {
		s.record(slices.Values([]changes.Change{changes.OfDatabase(action, s.catalog(), info)}),
			s.currentActor(), err)
	}
}
