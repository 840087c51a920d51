package testserver

import (
	"context"
	"slices"

	"seqd/protocol/dbname"

	"github.com/jackc/pgx/v5"
)

// prepare finds out whether --init has created a database. If rename is set, it also renames the default database. That
// happens after --init, whose scripts may use the old name.
func (s *server) prepare(to *target, rename bool) error {
	at := to.address
	at.database = "template1" // A session cannot rename its own database.

	err := s.ask(at, func(ctx context.Context, conn *pgx.Conn) error {
		var names []string
		if err := conn.QueryRow(ctx, "SELECT array_agg(datname::text) FROM pg_catalog.pg_database").Scan(&names); err != nil {
			return err
		}

		initial := []string{"template0", "template1", dbname.Default, to.database}
		to.hasOwnDatabase = slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(initial, name) })

		canRename := slices.Contains(names, dbname.Default) && !slices.Contains(names, dbname.Run)
		if !rename || !canRename {
			return nil
		}

		_, err := conn.Exec(ctx, "ALTER DATABASE "+dbname.Default+" RENAME TO "+dbname.Run)
		return err
	})
	if !rename {
		return nil // A script that locks the superuser out does not prevent the run.
	}

	to.database = dbname.Run
	return err
}
