package syscat

import (
	"fmt"
	"strings"

	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

const rewriteCatalog = 2618

func viewClass(env Env, row []value, t *engine.Table) {
	c := class{
		oid:         t.OID,
		schema:      t.Schema,
		owner:       t.Owner,
		rowType:     RowType(t.OID),
		name:        t.Name,
		tuples:      -1,
		persistence: t.Persistence,
		kind:        'v',
		columns:     len(t.Columns),
		identity:    'n',
		acl:         ACL(env.Catalog(), t.ACL),
	}
	var options []value
	for _, o := range t.View.Options {
		options = append(options, text(o.Name+"="+o.Value))
	}

	if options != nil {
		c.options = pgtypes.List(pgtypes.Text, options)
	}

	c.fill(row)
}

// Origin is the column of a table or view that a view's column reads. It is zero for a computed column.
type Origin struct {
	Relation engine.OID
	Column   int16
}

// ViewAnalyzer is an optional interface of an Env.
type ViewAnalyzer interface {
	// ViewOrigins returns the origin of each column of a view, or nil if its query cannot be analyzed.
	ViewOrigins(view *engine.Table) []Origin
}

// ruleRows returns the rows of pg_rewrite that define the views among tables.
func ruleRows(env Env, tables []*engine.Table) Rows {
	return eachPart(tables, func(*engine.Table) int { return 1 }, func(row []value, t *engine.Table, _ int) bool {
		if t.View == nil {
			return false
		}

		var origins []Origin
		if a, ok := env.(ViewAnalyzer); ok {
			origins = a.ViewOrigins(t)
		}

		copy(row, []value{oid(t.View.Rule), text("_RETURN"), oid(t.OID), char('1'), char('O'),
			flag(true), text("<>"), text(ruleAction(origins))})
		return true
	})
}

// ruleAction returns pg_rewrite.ev_action. Clients such as PostgREST convert this node tree to JSON to find the keys of
// a view. It has only the fields that they read, and the first field of each node.
func ruleAction(origins []Origin) string {
	list := "<>"
	if len(origins) > 0 {
		entries := make([]string, len(origins))
		for i, o := range origins {
			entries[i] = fmt.Sprintf("{TARGETENTRY :expr <> :resno %d :resorigtbl %d :resorigcol %d}",
				i+1, o.Relation, o.Column)
		}
		list = "(" + strings.Join(entries, " ") + ")"
	}

	return "({QUERY :commandType 1 :targetList " + list + "})"
}

// ruleDependencies returns what the rule of a view depends on.
func ruleDependencies(t *engine.Table) []dependency {
	if t.View == nil {
		return nil
	}

	on := func(r engine.Ref, kind byte) dependency {
		return dependency{
			class:     rewriteCatalog,
			object:    t.View.Rule,
			refClass:  engine.OID(r.Class),
			ref:       r.OID,
			refColumn: int16(r.Sub),
			kind:      kind,
		}
	}

	list := []dependency{on(engine.TableRef(t.OID, 0), 'i'), on(engine.TableRef(t.OID, 0), 'n')}
	for _, u := range t.View.Uses {
		list = append(list, on(u.Ref, 'n'))
	}

	return list
}
