package function

import (
	"fmt"

	"seqd/engine"
	"seqd/engine/sql/builtin"
	"seqd/engine/sql/namespace"
	"seqd/engine/sql/parser"
	"seqd/engine/sql/pgtypes"
	"seqd/engine/sql/syscat"
)

var triggerEvents = map[int64]string{
	syscat.OnInsert: "INSERT", syscat.OnDelete: "DELETE", syscat.OnUpdate: "UPDATE", syscat.OnInsert | syscat.OnUpdate: "INSERT OR UPDATE",
}

// triggerDefinition implements pg_get_triggerdef.
func triggerDefinition(s Session, call *Call, a []Value) (Value, error) {
	t := findTrigger(s.Database(), engine.OID(a[0].OID()))
	if t == nil {
		return Value{}, nil
	}
	table := namespace.RelationName(s, t.Table.OID)
	if schema, ok := s.Database().SchemaByOID(t.Table.Schema); ok && !pretty(call, a) {
		name := schema.Name
		if engine.IsTemporary(schema.OID) {
			name = namespace.TempSchema
		}
		table = parser.QuoteIdent(name) + "." + parser.QuoteIdent(t.Table.Name)
	}
	if t.Other != 0 {
		table += " FROM " + namespace.RelationName(s, t.Other)
	}
	timing := "NOT DEFERRABLE INITIALLY IMMEDIATE"
	if t.Deferrable && t.Constraint.Deferred {
		timing = "DEFERRABLE INITIALLY DEFERRED"
	} else if t.Deferrable {
		timing = "DEFERRABLE INITIALLY IMMEDIATE"
	}
	procs, proc := builtin.Row("pg_proc", "oid", uint32(t.Function))
	return pgtypes.NewText(fmt.Sprintf("CREATE CONSTRAINT TRIGGER %s AFTER %s ON %s %s FOR EACH ROW EXECUTE FUNCTION %s()",
		parser.QuoteIdent(t.Name()), triggerEvents[t.Events], table, timing, parser.QuoteIdent(proc[procs.ColumnAt("proname")].Text()))), nil
}

// findTrigger returns the trigger with the given OID, or nil if there is none.
func findTrigger(db *engine.Database, oid engine.OID) *syscat.Trigger {
	for t := range db.TablesNaming(oid / syscat.TriggersPerConstraint) {
		for i := range t.Constraints {
			c := &t.Constraints[i]
			if oid-c.OID*syscat.TriggersPerConstraint >= syscat.TriggersPerConstraint {
				continue
			}
			candidates := syscat.Triggers(db, t)
			if parent, ok := db.TableByOID(c.References); ok {
				candidates = append(candidates, syscat.Triggers(db, parent)...)
			}
			for k := range candidates {
				if candidates[k].OID == oid {
					return &candidates[k]
				}
			}
		}
	}
	return nil
}
