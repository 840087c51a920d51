package server

import (
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/eventloop"
	"seqd/protocol/sqlstate"
)

// slowCluster delivers cancel requests for process ID 1 after a delay, and cannot reach any other session.
type slowCluster struct{ delivered atomic.Bool }

func (*slowCluster) PID(n uint32) uint32 { return 1<<30 | n }

func (c *slowCluster) Cancel(_ context.Context, pid uint32, key []byte) (bool, error) {
	if pid != 1 {
		return false, sqlstate.New(sqlstate.CannotConnectNow, "details that name a node")
	}
	time.Sleep(10 * time.Millisecond)
	c.delivered.Store(string(key) == "abcd")
	return true, nil
}

func TestCancelRequestForAnotherNode(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	r := &running{
		Server: New(Config{Handler: handlerFunc(nullSession), Logger: slog.New(slog.DiscardHandler)}),
		t:      t,
		addr:   ln.Addr(),
	}
	defer r.Close()

	cluster := &slowCluster{}
	r.SetCluster(cluster)
	go func() { _ = r.Serve(eventloop.Listen(ln)) }()

	if _, key := r.login(v30); key.ProcessID < 1<<30 {
		t.Errorf("the process ID %d is not from the cluster", key.ProcessID)
	}

	p := r.dial()
	p.send(&pgproto3.CancelRequest{ProcessID: 1, SecretKey: []byte("abcd")})
	p.expectEnd()

	if !cluster.delivered.Load() {
		t.Error("the connection closed before the request was delivered")
	}

	p = r.dial()
	p.send(&pgproto3.CancelRequest{ProcessID: 2, SecretKey: []byte("abcd")})
	p.expectFatal("57P03", "could not pass the cancel request to the node that has the session")
}
