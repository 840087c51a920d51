package pgclient

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/protocol/conninfo"
)

// nodeTimeout is how long ConnectNode first waits for each node if the connection string does not set connect_timeout.
const nodeTimeout = 2 * time.Second

var errAvoided = errors.New("the node has failed recently")

// ConnectNode connects to one node of a seqd cluster. It first tries the writable nodes that are not in
// "avoid", which holds results of Conn.Node, and soon gives up on a node that does not answer. If that fails, it tries
// all nodes with the normal timeout.
func ConnectNode(ctx context.Context, dsn string, avoid []string) (*Conn, error) {
	p, err := parseDSN(dsn)
	if err != nil {
		return nil, err
	}
	return connectNode(ctx, p, avoid)
}

// ConnectNodeTo is like ConnectNode, but replaces the database of the connection string.
func ConnectNodeTo(ctx context.Context, dsn, database string) (*Conn, error) {
	p, err := parseDSN(dsn)
	if err != nil {
		return nil, err
	}
	p.Database = database
	return connectNode(ctx, p, nil)
}

func connectNode(ctx context.Context, p *conninfo.Params, avoid []string) (*Conn, error) {
	quick := func(cfg *pgx.ConnConfig) {
		cfg.ConnectTimeout = cmp.Or(cfg.ConnectTimeout, nodeTimeout)
		dial := cfg.DialFunc
		cfg.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
			if slices.Contains(avoid, address) {
				return nil, errAvoided
			}
			return dial(ctx, network, address)
		}
	}

	if conn, err := connectWritable(ctx, p, quick, false); err == nil {
		return conn, nil
	}

	return connectWritable(ctx, p, unchanged, true)
}

// Node returns the network address to which the connection leads.
func (c *Conn) Node() string { return c.conn.PgConn().Conn().RemoteAddr().String() }
