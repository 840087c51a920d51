package feed

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/seqd/tools/pginspect"
)

// TargetPrivileges returns the statements that let a role run seqd feed and seqd return on a database. It also
// returns remarks to show to the user.
func TargetPrivileges(ctx context.Context, conn *pginspect.Conn, r *pginspect.Role) (sql, notes []string, err error) {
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
func SourcePrivileges(ctx context.Context, conn *pginspect.Conn, r *pginspect.Role) (sql, notes []string, err error) {
	var name string
	if err := conn.QueryRow(ctx, "SELECT current_database()").Scan(&name); err != nil {
		return nil, nil, err
	}
	sql = append(sql, fmt.Sprintf("GRANT CREATE ON DATABASE %s TO %s", pginspect.Identifier(name), r.Name))
	each := func(query, format string) {
		rows, failed := conn.Query(ctx, query)
		if failed == nil {
			_, failed = pgx.ForEachRow(rows, []any{&name}, func() error {
				sql = append(sql, fmt.Sprintf(format, name, r.Name))
				return nil
			})
		}
		if err == nil {
			err = failed
		}
	}
	each("SELECT quote_ident(nspname) FROM pg_namespace WHERE nspname !~ '^pg_' AND nspname NOT IN ('information_schema', 'seqd') ORDER BY 1",
		"GRANT USAGE, CREATE ON SCHEMA %s TO %s")
	each("SELECT 'seqd_feed.' || relname FROM pg_class WHERE oid IN (to_regclass('seqd_feed.blocks'), to_regclass('seqd_feed.aliases'), to_regclass('seqd_feed.shards')) ORDER BY 1",
		"GRANT SELECT, INSERT, UPDATE, DELETE ON %s TO %s")
	var exists bool
	if failed := conn.QueryRow(ctx, "SELECT to_regclass('seqd_feed.blocks') IS NOT NULL").Scan(&exists); failed != nil || !exists {
		return sql, nil, cmp.Or(err, failed)
	}
	each("SELECT DISTINCT sequence FROM seqd_feed.blocks ORDER BY 1", "ALTER SEQUENCE %s OWNER TO %s")
	return sql, nil, err
}
