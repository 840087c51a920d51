package testserver

import (
	"context"

	"github.com/jackc/pgx/v5"

	"seqd/protocol/dbname"
)

// prepare finds out whether --init has created a database. If rename is set, it also renames the default database. That
// happens after --init, whose scripts may use the old name.
//
// If a script has prevented this, the run continues, because the server accepts dbname.Run in a login anyway.
func (s *server) prepare(to *target, rename bool) {
	known := []string{"template0", "template1", dbname.Default, dbname.Run, to.database}
	at := to.address
	at.database = "template1" // A session cannot rename its own database.

	if rename {
		to.database = dbname.Run
	}

	_ = s.ask(at, func(ctx context.Context, conn *pgx.Conn) error {
		var isOriginal bool // A default database that a script has created again would lose its old name.
		const query = `SELECT bool_or(datname::text <> ALL ($1::text[])), bool_or(datname = $2 AND oid < 16384)
			FROM pg_catalog.pg_database`

		err := conn.QueryRow(ctx, query, known, dbname.Default).Scan(&to.hasOwnDatabase, &isOriginal)
		if err != nil || !rename || !isOriginal {
			return err
		}

		_, err = conn.Exec(ctx, "ALTER DATABASE "+dbname.Default+" RENAME TO "+dbname.Run)
		return err
	})
}
