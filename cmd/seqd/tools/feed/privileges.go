package feed

import (
	"context"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
)

// TargetPrivileges returns the statements that let a role run seqd feed and seqd return on a database. It also
// returns remarks to show to the user.
func TargetPrivileges(
	ctx context.Context, conn *pgclient.Conn, r *pginspect.Role,
) (sql []pgsql.Text, notes []string, err error) {
	read, err := r.GrantsToRead(ctx, conn)
	if err != nil {
		return nil, nil, err
	}

	change, notes, err := r.GrantsToAlter(ctx, conn)
	if err != nil {
		return nil, nil, err
	}

	return append(read, change...), notes, nil
}

// SourcePrivileges returns the statements that give a role the privileges that seqd feed needs in seqd. There, seqd
// feed creates a sequence for each target sequence. The statements also make the role the owner of the existing
// sequences of that kind.
func SourcePrivileges(
	ctx context.Context, conn *pgclient.Conn, r *pginspect.Role,
) (sql []pgsql.Text, notes []string, err error) {
	var name string
	if err := conn.QueryRow(ctx, "SELECT current_database()").Scan(&name); err != nil {
		return nil, nil, err
	}

	sql = append(sql, pgsql.Format("GRANT CREATE ON DATABASE %s TO %s", pgsql.Identifier(name), r.Name))
	if err := conn.Each(ctx, "SELECT nspname FROM pg_namespace WHERE nspname !~ '^pg_' AND nspname NOT IN ('information_schema', 'seqd') ORDER BY 1", []any{&name}, func() {
		sql = append(sql, pgsql.Format("GRANT USAGE, CREATE ON SCHEMA %s TO %s", pgsql.Identifier(name), r.Name))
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

	err = conn.ReadOwnTables(ctx, sourceTimeout, "seqd_feed", []string{"blocks"}, func(tx pgclient.Tx) error {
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
