package client

import (
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/conninfo"
	"seqd/protocol/connstring"
	"seqd/protocol/sqlstate"
)

// Exit statuses of pg_isready.
const (
	accepting = iota
	rejecting
	noResponse
	noAttempt
)

// IsReady implements pg_isready, and returns its exit status.
func IsReady(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	fail := func(err error) int {
		fmt.Fprintln(stderr, "pg_isready: error:", connstring.HideArguments(err.Error(), args))
		return noAttempt
	}

	options, err := parseOptions(args, map[string]string{"timeout": "t:"})
	if err != nil {
		return fail(err)
	}

	seconds := 3
	for _, o := range options {
		switch o.letter {
		case 0:
			return fail(fmt.Errorf("too many command-line arguments (first is %q)", o.value))
		case 'q':
			stdout = io.Discard
		case 't':
			if seconds, err = strconv.Atoi(o.value); err != nil {
				return fail(fmt.Errorf("the timeout %q is not a number of seconds", o.value))
			}
		}
	}

	p, err := connectionConfig(options)
	if err != nil {
		return fail(err)
	}

	if seconds > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(seconds)*time.Second)
		defer cancel()
	}

	status := ping(ctx, p)
	shown := p.Show(p.Hosts[0])
	fmt.Fprintf(stdout, "%s:%s - %s\n",
		shown.Host, shown.Port, [...]string{"accepting connections", "rejecting connections", "no response"}[status])
	return status
}

// ping starts a login and reads the server's first response, like libpq's PQping. It never sends a password, so the
// server does not count the attempt as a wrong guess.
func ping(ctx context.Context, p *conninfo.Params) int {
	network, address := pgconn.NetworkAddress(p.Hosts[0].Address, p.Hosts[0].Port)
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return noResponse
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	frontend := pgproto3.NewFrontend(conn, conn)
	frontend.Send(&pgproto3.StartupMessage{
		ProtocolVersion: pgproto3.ProtocolVersion30,
		Parameters:      map[string]string{"user": p.User, "database": p.Database},
	})

	if frontend.Flush() != nil {
		return noResponse
	}

	response, err := frontend.Receive()
	if err != nil {
		return noResponse
	}
	if e, ok := response.(*pgproto3.ErrorResponse); ok && e.Code == string(sqlstate.CannotConnectNow) {
		return rejecting
	}

	return accepting
}
