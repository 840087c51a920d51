package pginspect

import (
	"context"

	"github.com/jackc/pgx/v5"

	"seqd/engine/sql/parser"
)

// readViews finds the automatically updatable views of the given tables and returns a map from view OID to table
// OID. For an insert through such a view, PostgreSQL checks INSERT on the table against the view's owner, but
// checks the sequence against the inserting role. Views with security_invoker, rules or triggers are skipped.
func readViews(ctx context.Context, conn *Conn, tables map[string]uint32) (map[uint32]uint32, error) {
	rows, err := conn.Query(ctx, `
WITH simple AS MATERIALIZED (
SELECT c.oid, n.nspname, c.relname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind = 'v' AND n.nspname NOT IN ('pg_catalog', 'information_schema')
AND NOT coalesce(c.reloptions::text[] && ARRAY['security_invoker=true', 'security_invoker=on', 'security_invoker=1'], false)
AND NOT EXISTS (SELECT FROM pg_rewrite r WHERE r.ev_class = c.oid AND r.rulename <> '_RETURN')
AND NOT EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = c.oid)
AND NOT EXISTS (
  SELECT FROM pg_rewrite r JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = r.oid
  WHERE r.ev_class = c.oid AND d.refclassid = 'pg_class'::regclass AND d.refobjid IN `+lockedTables+`))
SELECT oid, nspname, relname, pg_get_viewdef(oid) FROM simple WHERE pg_relation_is_updatable(oid, false) & 8 = 8`)
	if err != nil {
		return nil, err
	}
	var oid uint32
	var schema, name, definition string
	views, over := map[string]uint32{}, map[uint32]string{}
	if _, err := pgx.ForEachRow(rows, []any{&oid, &schema, &name, &definition}, func() error {
		views[Name(schema, name)], over[oid] = oid, selectsFrom(definition)
		return nil
	}); err != nil {
		return nil, err
	}
	found := map[uint32]uint32{}
	for view, from := range over {
		for range len(over) { // Follow views that are defined on other views.
			if next, ok := views[from]; ok {
				from = over[next]
			}
		}
		if table, ok := tables[from]; ok {
			found[view] = table
		}
	}
	return found, nil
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
	return Name(from.Schema, from.Name)
}
