package auth

import (
	"context"
	"errors"
	"net"
	"os/user"
	"strconv"

	"seqd/protocol/loopback"
	"seqd/protocol/sqlstate"
	"seqd/server/hba"
)

// unauthenticated admits a client under Config.AllowUnauthenticated.
//
// TCP clients are always accepted, because the listen addresses already restrict who can connect. A Unix socket
// client is accepted only if it could also have connected over loopback TCP, that is, if it is in the server's
// network namespace. If its namespace is unknown, it must run as root or as the server's OS user.
func (c *conversation) unauthenticated(ctx context.Context) error {
	conn := c.client.Conn.NetConn()
	if _, local := conn.LocalAddr().(*net.UnixAddr); !local {
		return nil
	}

	err := loopback.SameNetwork(conn)
	if errors.Is(err, loopback.ErrUnknown) {
		err = loopback.Trust(ctx, conn)
	}
	if err == nil {
		return nil
	}

	c.reason = err.Error()
	return sqlstate.Fatalf(sqlstate.InvalidAuthorization,
		"connections from other containers are not allowed on this socket without authentication rules").
		WithHint("Start the server with --hba-file, and add a \"local\" rule to that file.")
}

// systemUser implements peer authentication, like PostgreSQL's auth_peer. The client's OS user name must match the
// requested role, directly or through a user name map.
func (c *conversation) systemUser(ctx context.Context, maps *hba.Mappings) error {
	number, err := loopback.Peer(ctx, c.client.Conn.NetConn())
	if err != nil {
		return c.failed(err.Error())
	}

	known, err := user.LookupId(strconv.Itoa(int(number)))
	if err != nil {
		return c.failed(err.Error())
	}
	if ok, why := maps.Allows(c.rule.Map, c.client.Startup.User, known.Username, c.member); !ok {
		return c.failed(why)
	}

	c.identified(known.Username)
	return nil
}
