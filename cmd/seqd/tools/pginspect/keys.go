package pginspect

import (
	"context"

	"seqd/cmd/seqd/tools/pgclient"
)

// The tables of the extension seqd_keys, which are the same in seqd and in PostgreSQL.
const (
	KeysTable     = "sequence_keys"
	RequestsTable = "sequence_requests"
)

// KeyTables lists the tables of the extension.
var KeyTables = []string{KeysTable, RequestsTable}

// KeysSchema returns the schema of the extension seqd_keys, or "" if the database lacks it.
func KeysSchema(ctx context.Context, conn *pgclient.Conn) (schema string, err error) {
	err = conn.Each(ctx,
		"SELECT nspname FROM pg_extension e JOIN pg_namespace n ON n.oid = e.extnamespace WHERE extname = 'seqd_keys'",
		[]any{&schema}, func() {})
	return schema, err
}
