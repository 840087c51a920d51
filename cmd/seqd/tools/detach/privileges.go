package detach

import (
	"context"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
)

// SourcePrivileges returns the statements that give a role the privileges that Return needs in seqd, and remarks to
// show to the user. The role must be able to create missing tables, and must own the counters in order to freeze them.
func SourcePrivileges(
	ctx context.Context, conn *pgclient.Conn, r *pginspect.Role,
) (sql []pgsql.Text, notes []string, err error) {
	var name string
	if err := conn.QueryRow(ctx, "SELECT current_database()").Scan(&name); err != nil {
		return nil, nil, err
	}

	sql = append(sql, pgsql.Format("GRANT CREATE ON DATABASE %s TO %s", pgsql.Identifier(name), r.Name))
	if err := conn.Each(ctx, "SELECT nspname FROM pg_namespace WHERE nspname !~ '^pg_' AND nspname NOT IN ('information_schema', 'seqd') ORDER BY 1", []any{&name}, func() {
		privileges := pgsql.Text("USAGE")
		if name == "seqd_feed" {
			privileges += ", CREATE"
		}
		sql = append(sql, pgsql.Format("GRANT %s ON SCHEMA %s TO %s", privileges, pgsql.Identifier(name), r.Name))
	}); err != nil {
		return nil, nil, err
	}

	var hasBlocks bool
	if err := conn.Each(ctx, `SELECT relname FROM pg_class
WHERE oid IN (to_regclass('seqd_feed.blocks'), to_regclass('seqd_feed.aliases'), to_regclass('seqd_feed.shards')) ORDER BY 1`, []any{&name}, func() {
		hasBlocks = hasBlocks || name == "blocks"
		sql = append(sql, pgsql.Format("GRANT SELECT, INSERT, UPDATE, DELETE ON %s TO %s",
			pgsql.Name("seqd_feed", name), r.Name))
	}); err != nil || !hasBlocks {
		return sql, nil, err
	}

	err = conn.ReadOwnTables(ctx, sourceLockTimeout, "seqd_feed", []string{"blocks"}, func(tx pgclient.Tx) error {
		return tx.Each(ctx, "SELECT DISTINCT sequence FROM seqd_feed.blocks ORDER BY 1", []any{&name}, func() {
			if schema, sequence, err := pgsql.ParseName(name); err != nil {
				notes = append(notes, "A row of seqd_feed.blocks was skipped: "+err.Error())
			} else {
				sql = append(sql, pgsql.Format("ALTER SEQUENCE %s OWNER TO %s", pgsql.Name(schema, sequence), r.Name))
			}
		})
	})

	return sql, notes, err
}
