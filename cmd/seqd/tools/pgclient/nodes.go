package pgclient

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
)

// nodeTimeout is how long ConnectNode first waits for each node if the connection string does not set connect_timeout.
const nodeTimeout = 2 * time.Second

var errAvoided = errors.New("the node has failed recently")

// ConnectNode connects to one node of a seqd cluster. It first tries the writable nodes that are not in
// "avoid", which holds results of Conn.Node, and soon gives up on a node that does not answer. If that fails, it tries
// all nodes with the normal timeout.
func ConnectNode(ctx context.Context, dsn string, avoid []string) (*Conn, error) {
	cfg, err := parseDSN(dsn)
	if err != nil {
		return nil, err
	}
	return connectNode(ctx, dsn, cfg, avoid)
}

// ConnectNodeTo is like ConnectNode, but replaces the database of the connection string.
func ConnectNodeTo(ctx context.Context, dsn, database string) (*Conn, error) {
	cfg, err := parseDSN(dsn)
	if err != nil {
		return nil, err
	}
	cfg.Database = database
	return connectNode(ctx, dsn, cfg, nil)
}

func connectNode(ctx context.Context, dsn string, cfg *pgx.ConnConfig, avoid []string) (*Conn, error) {
	quick := cfg.Copy()
	if quick.ConnectTimeout == 0 {
		quick.ConnectTimeout = nodeTimeout
	}
	quick.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		if slices.Contains(avoid, address) {
			return nil, errAvoided
		}
		return cfg.DialFunc(ctx, network, address)
	}
	if conn, err := connectWritable(ctx, dsn, quick, false); err == nil {
		return conn, nil
	}
	return connectWritable(ctx, dsn, cfg, true)
}

// Node returns the network address to which the connection leads.
func (c *Conn) Node() string { return c.conn.PgConn().Conn().RemoteAddr().String() }
