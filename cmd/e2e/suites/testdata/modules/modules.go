// Package modules pins the Go modules whose tests make suites runs. It is a separate module, so that seqd does not
// depend on the packages that those tests import.
package modules

import (
	_ "github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/pgconn"
	_ "github.com/jackc/pgx/v5/pgtype"
	_ "github.com/jackc/pgx/v5/pgtype/zeronull"
	_ "github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/jackc/pgx/v5/tracelog"
	_ "github.com/lib/pq"
	_ "github.com/lib/pq/hstore"
	_ "github.com/peterldowns/pgtestdb"
)
