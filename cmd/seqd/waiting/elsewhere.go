package waiting

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/seqd/config"
	"seqd/protocol/conninfo"
	"seqd/raftfsm/node/founding"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// askTimeout limits each question to a server. One that has just started answers its clients only after a second.
const askTimeout = 3 * time.Second

// Find is like In. It also fails if a server waits at the given addresses with another data directory, which is then
// the one that the operator means. The addresses are empty if the operator has named the directory.
func Find(ctx context.Context, dir string, at config.Addresses) (*Settings, error) {
	if s, err := In(dir); s != nil || err != nil {
		return s, err
	}

	var said string
	if health := askNode(ctx, at.Cluster).Health; health != nil {
		said = health.Detail
	} else { // A server that is not waiting logs this attempt, so it comes last.
		said = askAsClient(ctx, at.Client)
	}

	s, err := In(dir) // The server may have begun to wait meanwhile.
	if s != nil || err != nil || !strings.Contains(said, founding.EmptyPhrase) {
		return s, err
	}

	return nil, fmt.Errorf("this command would write to %s, but a server with the same address waits in another directory, so nothing was changed. "+
		"Pass --data-dir with the directory that you mean. The server says:\n%s", storage.Absolute(dir), said)
}

// askNode returns the status of the node at a cluster port without TLS. It is empty if there is none.
func askNode(ctx context.Context, addr string) (status peer.Status) {
	if addr == "" {
		return status
	}

	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	t, err := peer.Dialer(peer.Config{Identity: func() peer.Identity { return peer.Identity{} }})
	if err != nil {
		return status
	}
	defer t.Close()

	status, _ = t.Admin(addr).StatusBrief(ctx) // An error leaves the status empty.
	return status
}

// askAsClient returns why the server at a client port rejects a login, or "".
func askAsClient(ctx context.Context, addr string) string {
	if addr == "" {
		return ""
	}

	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	socket, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return ""
	}
	defer socket.Close()

	c, err := conninfo.InProcess("seqd_init", "postgres", func() net.Conn { return socket })
	if err == nil {
		_, err = pgconn.ConnectConfig(ctx, &c.Config)
	}
	if rejection, ok := errors.AsType[*pgconn.PgError](err); ok {
		return rejection.Message
	}

	return ""
}
