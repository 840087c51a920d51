package ddl

import (
	"slices"

	"seqd/engine"
	"seqd/engine/sql/query"
	"seqd/protocol/sqlstate"
)

// setTriggers executes ENABLE TRIGGER ALL or DISABLE TRIGGER ALL. The only triggers in seqd are the internal ones that
// enforce foreign keys and deferrable keys. Only a superuser can enable or disable them.
func (s *executor) setTriggers(t *engine.Table, disable bool) error {
	var disabled []engine.OID
	for _, trigger := range query.Triggers(s.Database(), t) {
		if !s.CurrentRole().Superuser {
			return sqlstate.Errorf(sqlstate.InsufficientPrivilege, "permission denied: \"%s\" is a system trigger", trigger.Name())
		}
		// The OID of a temporary constraint is meaningless to other sessions, so a shared table must not store it.
		if oid := trigger.Constraint.OID; disable && (!engine.IsTemporary(oid) || engine.IsTemporary(t.OID)) {
			disabled = append(disabled, oid)
		}
	}
	if disabled = slices.Compact(disabled); slices.Equal(disabled, t.DisabledTriggers) {
		return nil
	}
	next := t.Clone()
	next.DisabledTriggers = disabled
	return s.Changes().Put(next)
}
