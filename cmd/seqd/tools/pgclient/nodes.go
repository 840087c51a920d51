package pgclient

import (
	"cmp"
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/protocol/conninfo"
)

// nodeTimeout is how long ConnectNode first waits for each node if the connection string does not set connect_timeout.
const nodeTimeout = 2 * time.Second

// ConnectNode connects to one node of a seqd cluster. It first tries the writable nodes, and soon gives up on a node
// that does not answer. If that fails, it tries all nodes with the normal timeout.
func ConnectNode(ctx context.Context, dsn string) (*Conn, error) {
	p, err := parseDSN(dsn)
	if err != nil {
		return nil, err
	}
	return connectNode(ctx, p)
}

// ConnectNodeTo is like ConnectNode, but replaces the database of the connection string.
func ConnectNodeTo(ctx context.Context, dsn, database string) (*Conn, error) {
	p, err := parseDSN(dsn)
	if err != nil {
		return nil, err
	}
	p.Database = database
	return connectNode(ctx, p)
}

func connectNode(ctx context.Context, p *conninfo.Params) (*Conn, error) {
	quick := func(cfg *pgx.ConnConfig) { cfg.ConnectTimeout = cmp.Or(cfg.ConnectTimeout, nodeTimeout) }
	if conn, err := connectWritable(ctx, p, quick, false); err == nil {
		return conn, nil
	}

	return connectWritable(ctx, p, unchanged, true)
}
