package function

import (
	"fmt"
	"strings"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

var triggerEvents = map[int64]string{
	syscat.OnInsert:                   "INSERT",
	syscat.OnDelete:                   "DELETE",
	syscat.OnUpdate:                   "UPDATE",
	syscat.OnInsert | syscat.OnUpdate: "INSERT OR UPDATE",
}

// triggerDefinition implements pg_get_triggerdef.
func triggerDefinition(s Session, call *Call, a []Value) (Value, error) {
	if t, x := findUserTrigger(s.Database(), engine.OID(a[0].OID())); x != nil {
		return pgtypes.NewText(userTriggerDefinition(s, t, x, pretty(call, a))), nil
	}

	t := findTrigger(s.Database(), engine.OID(a[0].OID()))
	if t == nil {
		return Value{}, nil
	}

	table := triggerTable(s, t.Table, pretty(call, a))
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
	return pgtypes.NewText(fmt.Sprintf(
		"CREATE CONSTRAINT TRIGGER %s AFTER %s ON %s %s FOR EACH ROW EXECUTE FUNCTION %s()",
		parser.QuoteIdent(t.Name()), triggerEvents[t.Events], table, timing,
		parser.QuoteIdent(proc[procs.ColumnAt("proname")].Text()))), nil
}

// triggerTable returns the name of a trigger's table. Only the pretty form can omit the schema.
func triggerTable(s Session, t *engine.Table, pretty bool) string {
	schema, ok := s.Database().SchemaByOID(t.Schema)
	if !ok || pretty {
		return namespace.RelationName(s, t.OID)
	}

	name := schema.Name
	if engine.IsTemporary(schema.OID) {
		name = namespace.TempSchema
	}

	return parser.QuoteIdent(name) + "." + parser.QuoteIdent(t.Name)
}

// userTriggerDefinition returns the CREATE TRIGGER statement of a user-defined trigger.
func userTriggerDefinition(s Session, t *engine.Table, x *engine.Trigger, pretty bool) string {
	timing := "AFTER"
	level := "STATEMENT"
	update := "UPDATE"
	if x.Type&engine.TriggerBefore != 0 {
		timing = "BEFORE"
	}
	if x.Type&engine.TriggerRow != 0 {
		level = "ROW"
	}

	var columns, events, args []string
	for _, n := range x.Columns {
		columns = append(columns, parser.QuoteIdent(t.ColumnAt(n).Name))
	}

	if columns != nil {
		update += " OF " + strings.Join(columns, ", ")
	}

	for i, event := range [...]string{"INSERT", "DELETE", update, "TRUNCATE"} {
		if x.Type&(engine.TriggerInsert<<i) != 0 {
			events = append(events, event)
		}
	}

	if x.When != "" {
		level += " WHEN (" + namespace.NameObjects(s, s.ShownCondition(x.When, t, pretty)) + ")"
	}

	for _, arg := range x.Args {
		args = append(args, "'"+strings.ReplaceAll(arg, "'", "''")+"'")
	}

	var function string
	if fn, ok := s.Database().FunctionByOID(x.Function); ok {
		function = namespace.NameTypes(s, engine.FunctionMark(fn.OID))
	} else if fn, ok := namespace.FunctionByOID(s, uint32(x.Function)); ok {
		function = parser.QuoteIdent(fn.Name)
	}

	return fmt.Sprintf("CREATE TRIGGER %s %s %s ON %s FOR EACH %s EXECUTE FUNCTION %s(%s)",
		parser.QuoteIdent(x.Name), timing,
		strings.Join(events, " OR "), triggerTable(s, t, pretty), level, function, strings.Join(args, ", "))
}

// findUserTrigger returns the user-defined trigger with the given OID and its table, or nil if there is none.
func findUserTrigger(db *engine.Database, oid engine.OID) (*engine.Table, *engine.Trigger) {
	for t := range db.TablesNaming(oid) {
		if x := t.TriggerByOID(oid); x != nil {
			return t, x
		}
	}
	return nil, nil
}

// triggerDepth implements pg_trigger_depth.
func triggerDepth(s Session, _ *Call, _ []Value) (Value, error) {
	return pgtypes.NewInt(int64(s.TriggerDepth())), nil
}

// findTrigger returns the internal trigger with the given OID, or nil if there is none.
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
