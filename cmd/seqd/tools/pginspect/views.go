package pginspect

import (
	"context"
	"slices"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/server/sql/parser"
)

// readViews finds the automatically updatable views of the given tables and returns a map from view OID to table
// OID. For an insert through such a view, PostgreSQL checks INSERT on the table against the view's owner, but
// checks the sequence against the inserting role. Views with security_invoker, rules or triggers are skipped.
func readViews(ctx context.Context, conn *pgclient.Conn, tables map[string]uint32) (map[uint32]uint32, error) {
	dependents, err := readSimpleViews(ctx, conn)
	if err != nil {
		return nil, err
	}

	// Each round reads the views that depend on the relations that the previous round found.
	found := map[uint32]uint32{}
	level := map[string]viewBase{}
	for name, oid := range tables {
		level[name] = viewBase{oid: oid, table: oid, locks: []uint32{oid}}
	}

	for len(level) > 0 {
		views := map[*view]*task{}
		tasks := []*task{}
		for _, base := range level {
			for _, v := range dependents[base.oid] {
				if _, known := found[v.oid]; !known && views[v] == nil {
					views[v] = v.task(base.locks)
					tasks = append(tasks, views[v])
				}
			}
		}

		if err := runTasks(ctx, conn, tasks); err != nil {
			return nil, err
		}

		next := map[string]viewBase{}
		for v, t := range views {
			if t.err != nil && t.err != errLocked && !isRefusal(t.err) && !pgclient.HasCode(t.err, concurrentDrop...) {
				return nil, t.err
			}
			if base, ok := level[selectsFrom(v.definition)]; ok && t.err == nil {
				found[v.oid] = base.table
				next[v.name] = viewBase{v.oid, base.table, t.relations}
			}
		}

		level = next
	}

	return found, nil
}

// viewBase is a table, or an updatable view of one, from which further views can select.
type viewBase struct {
	oid, table uint32
	locks      []uint32 // the relations to lock in order to find out whether it is updatable
}

// view is a view that may be automatically updatable.
type view struct {
	oid        uint32
	name       string   // schema-qualified name, quoted for SQL
	uses       []uint32 // the view itself and the relations that its definition mentions
	definition string   // "" if the view does not accept inserts
}

// task returns a task that reads the definition of v. That locks v.uses and also the given relations.
func (v *view) task(locks []uint32) *task {
	return &task{
		into:      []any{&v.definition},
		relations: slices.Concat(v.uses, locks),
		opens:     []uint32{v.oid},
		sql: func() pgsql.Text {
			return pgsql.Format("SELECT coalesce(CASE WHEN pg_relation_is_updatable(%[1]d::oid, false) & 8 = 8 THEN pg_get_viewdef(%[1]d::oid) END, '')", v.oid)
		},
	}
}

// readSimpleViews returns, for each relation, the simple views that mention it. A view is simple if it has no
// rules, no triggers and no security_invoker option. A view is omitted if it mentions more relations than one query
// may lock.
func readSimpleViews(ctx context.Context, conn *pgclient.Conn) (map[uint32][]*view, error) {
	dependents := map[uint32][]*view{}
	var oid uint32
	var schema, name string
	var uses []uint32

	return dependents, conn.Each(ctx, `
SELECT c.oid, n.nspname, c.relname, array_agg(DISTINCT d.refobjid)
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_rewrite w ON w.ev_class = c.oid
JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = w.oid AND d.refclassid = 'pg_class'::regclass
WHERE c.relkind = 'v' AND c.relpersistence <> 't' AND n.nspname NOT IN ('pg_catalog', 'information_schema')
AND NOT coalesce(c.reloptions::text[] && ARRAY['security_invoker=true', 'security_invoker=on', 'security_invoker=1'], false)
AND NOT EXISTS (SELECT FROM pg_rewrite r WHERE r.ev_class = c.oid AND r.rulename <> '_RETURN')
AND NOT EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = c.oid)
GROUP BY c.oid, n.nspname, c.relname`, []any{&oid, &schema, &name, &uses}, func() {
		if len(uses) > batchLocks {
			return
		}
		v := &view{oid: oid, name: pgsql.Name(schema, name).String(), uses: slices.Clone(uses)}
		for _, used := range uses {
			dependents[used] = append(dependents[used], v)
		}
	})
}

// selectsFrom returns the quoted name of the one relation that a view definition selects from, or "" if the view is
// more complex. The name is schema-qualified because search_path is empty.
func selectsFrom(definition string) string {
	parsed, err := parser.Parse(definition)
	if err != nil || len(parsed.Stmts) != 1 {
		return ""
	}

	query, ok := parsed.Stmts[0].Stmt.(*parser.SelectStmt)
	if !ok || len(query.From) != 1 {
		return ""
	}

	from, ok := query.From[0].(*parser.RangeVar)
	if !ok {
		return ""
	}

	return pgsql.Name(from.Schema, from.Name).String()
}
