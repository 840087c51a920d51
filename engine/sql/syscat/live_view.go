package syscat

import (
	"seqd/engine"
	"seqd/engine/sql/pgtypes"
)

const rewriteCatalog = 2618

func viewClass(env Env, row []value, t *engine.Table) {
	c := class{oid: t.OID, schema: t.Schema, owner: t.Owner, rowType: RowType(t.OID), name: t.Name, tuples: -1, persistence: t.Persistence,
		kind: 'v', columns: len(t.Columns), identity: 'n', acl: ACL(env.Catalog(), t.ACL)}
	var options []value
	for _, o := range t.View.Options {
		options = append(options, text(o.Name+"="+o.Value))
	}
	if options != nil {
		c.options = pgtypes.List(pgtypes.Text, options)
	}
	c.fill(row)
}

// ruleRows returns the row of pg_rewrite that defines a view. It returns no rows for a table.
func ruleRows(t *engine.Table) [][]value {
	if t.View == nil {
		return nil
	}
	return [][]value{{oid(t.View.Rule), text("_RETURN"), oid(t.OID), char('1'), char('O'), flag(true), text("<>"), text(t.View.Query)}}
}

// ruleDependencies returns what the rule of a view depends on.
func ruleDependencies(t *engine.Table) []dependency {
	if t.View == nil {
		return nil
	}
	on := func(r engine.Ref, kind byte) dependency {
		return dependency{class: rewriteCatalog, object: t.View.Rule, refClass: engine.OID(r.Class), ref: r.OID, refColumn: int16(r.Sub), kind: kind}
	}
	list := []dependency{on(engine.TableRef(t.OID, 0), 'i'), on(engine.TableRef(t.OID, 0), 'n')}
	for _, u := range t.View.Uses {
		list = append(list, on(u.Ref, 'n'))
	}
	return list
}
