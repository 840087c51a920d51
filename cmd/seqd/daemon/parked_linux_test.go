package daemon

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/seqd/config"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server"
	"seqd/server/session"
	"seqd/server/session/values"
)

// connectSocket is like connect, but uses a TCP socket. The session then runs on the event loop and can be parked.
func connectSocket(t *testing.T, srv *server.Server) (c *wireClient, socket net.Conn, pid int32) {
	t.Helper()

	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	if socket, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}

	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}

	go srv.ServeConn(accepted)
	c = &wireClient{t: t, in: make(chan []byte), out: make(chan []byte, 1), taken: make(chan struct{}, 1)}
	t.Cleanup(func() {
		close(c.in)
		_ = socket.Close()
	})

	go func() {
		for b := range c.in {
			_, _ = socket.Write(b) // A failure shows as a missing response.
		}
	}()

	go func() {
		for r := bufio.NewReader(socket); ; <-c.taken {
			head, err := r.Peek(5)
			if err != nil {
				return
			}
			message := make([]byte, 1+binary.BigEndian.Uint32(head[1:]))
			_, _ = io.ReadFull(r, message) // The next Peek fails too.
			c.out <- message
		}
	}()

	greeting := c.ask(encode(t, &pgproto3.StartupMessage{
		ProtocolVersion: pgproto3.ProtocolVersionNumber,
		Parameters:      map[string]string{"user": "postgres"},
	}), 1)
	_, key, _ := bytes.Cut(greeting, []byte("K\x00\x00\x00\x0c"))
	return c, socket, int32(binary.BigEndian.Uint32(key))
}

// stacks returns the stack traces of all goroutines.
func stacks() []byte {
	b := make([]byte, 1<<20)
	return b[:runtime.Stack(b, true)]
}

// TestParkedMatchesSlowPath is TestKeyedFastPathMatchesSlowPath with every fast-path statement parked.
func TestParkedMatchesSlowPath(t *testing.T) {
	srv, _, _ := startMember(t, "--prelog-max", "0")
	parked, _, _ := connectSocket(t, srv)
	slow := connect(t, startPlain(t))
	prepareKeyed(t, parked)
	prepareKeyed(t, slow)
	parked.ask(simple(t, "SET statement_timeout = '1h'"), 1)
	slow.ask(simple(t, "SET transaction_timeout = '1h'"), 1)

	for r := (keyedStream{Rand: rand.New(rand.NewPCG(3, 4)), t: t}); r.round < 300; r.round++ {
		messages := r.pipeline()
		if got, want := parked.askAll(messages), slow.askAll(messages); !bytes.Equal(got, want) {
			t.Fatalf("round %d:\n%q\nparked:\n%q\nslow path:\n%q", r.round, messages, got, want)
		}
	}
}

// heldBackend lets a test decide when a started request wakes its session. The request itself finishes as usual.
type heldBackend struct {
	session.Backend
	hold    atomic.Bool
	started chan func()                    // Receives the wake function of each request that is held.
	fail    atomic.Pointer[sqlstate.Error] // Replaces the outcome of the next keyed request.
}

// divert returns the wake function for the real backend.
func (b *heldBackend) divert(wake func()) func() {
	if !b.hold.Load() {
		return wake
	}
	return func() { b.started <- wake }
}

func (b *heldBackend) StartAllocate(
	ctx context.Context, owner uint64, calls []engine.KeyCall, wake func(),
) (values.PendingKeys, error) {
	p, err := b.Backend.StartAllocate(ctx, owner, calls, b.divert(wake))
	return heldKeys{p, b}, err
}

type heldKeys struct {
	values.PendingKeys
	b *heldBackend
}

func (k heldKeys) Wait(ctx context.Context) ([]engine.KeyResult, error) {
	results, err := k.PendingKeys.Wait(ctx)
	if failed := k.b.fail.Swap(nil); failed != nil {
		return nil, failed
	}
	return results, err
}

func (b *heldBackend) Sequence(id engine.SequenceID) values.Handle {
	return heldSequence{b.Backend.Sequence(id), b}
}

type heldSequence struct {
	values.Handle
	b *heldBackend
}

func (s heldSequence) StartBlock(
	ctx context.Context, owner, n uint64, wake func(),
) (sequence.Block, uint64, values.PendingBlock, error) {
	return s.Handle.StartBlock(ctx, owner, n, s.b.divert(wake))
}

// parkedClient is a client whose statement has been committed, but whose session has not been woken yet.
type parkedClient struct {
	*wireClient
	socket    net.Conn
	pid       int32
	request   []byte
	wake      func()
	backend   *heldBackend
	directory *session.Directory
	other     *wireClient
}

// parkClient runs the statement three times, and parks the fourth. That statement has allocated the value 4.
func parkClient(t *testing.T, sql string) *parkedClient {
	_, _, m := startMember(t, "--prelog-max", "0")
	cli, _, err := config.Parse([]string{"serve", "--ephemeral", "--allow-unauthenticated"},
		io.Discard, io.Discard, func(int) {})
	if err != nil {
		t.Fatal(err)
	}

	logger := slog.New(slog.DiscardHandler)
	gate, err := openAccess(&cli.Serve, logger)
	if err != nil {
		t.Fatal(err)
	}

	gate.member = m
	p := &parkedClient{
		backend:   &heldBackend{Backend: m.backend, started: make(chan func(), 1)},
		directory: newDirectory(&config.Serve{}, m),
		request:   simple(t, sql),
	}
	srv := newServer(&cli.Serve, p.backend, gate, map[string]string{}, p.directory,
		newCapacity(&cli.Serve, logger), logger)
	p.other = connect(t, srv)
	p.other.ask(simple(t, "CREATE EXTENSION seqd_keys; CREATE SEQUENCE s"), 1)
	p.wireClient, p.socket, p.pid = connectSocket(t, srv)

	for range 3 {
		p.ask(p.request, 1)
	}

	p.backend.hold.Store(true)
	p.in <- p.request
	p.wake = <-p.backend.started
	p.backend.hold.Store(false)
	p.awaitActivity("active: " + sql)

	for bytes.Contains(stacks(), []byte("(*Session).Run(")) {
		time.Sleep(time.Millisecond) // The test times out if the parked session keeps a goroutine.
	}

	return p
}

// awaitActivity waits until pg_stat_activity shows the given state and query for the client, or "none".
func (p *parkedClient) awaitActivity(want string) {
	query := simple(p.t,
		fmt.Sprintf("SELECT coalesce(max(state || ': ' || query), 'none') FROM pg_stat_activity WHERE pid = %d", p.pid))
	for !bytes.Contains(p.other.ask(query, 1), []byte(want)) {
		time.Sleep(time.Millisecond)
	}
}

// expect reads messages up to ReadyForQuery or a FATAL error, and checks that they contain the given text.
func (p *parkedClient) expect(want string) {
	p.t.Helper()
	var got []byte
	for last := byte(0); last != 'Z' && !bytes.Contains(got, []byte("FATAL")); p.taken <- struct{}{} {
		message := <-p.out
		got = append(got, message...)
		last = message[0]
	}

	if !bytes.Contains(got, []byte(want)) {
		p.t.Errorf("got %q, want %q", got, want)
	}
}

// row returns the end of a DataRow with one digit, and the type of the next message.
func row(value int) string { return fmt.Sprintf("\x00\x00\x00\x01%dC", value) }

var parkedEvents = map[string]func(*parkedClient){
	"more input": func(p *parkedClient) {
		_, _ = p.socket.Write(bytes.Repeat(p.request, 2))
		p.awaitActivity("active")
		p.wake()
		for value := 4; value <= 6; value++ {
			p.expect(row(value))
		}
	},
	"caches dropped": func(p *parkedClient) {
		p.directory.Heap(p.backend, session.NewStatementCache()).DropCaches()
		p.wake()
		p.expect(row(4))
	},
	"catalog changed": func(p *parkedClient) {
		p.other.ask(simple(p.t, "ALTER SEQUENCE s RENAME TO renamed"), 1)
		p.wake()
		p.expect(row(4))
	},
	"late cancel": func(p *parkedClient) {
		p.directory.Sessions.Signal(p.pid, p.directory.Sessions.Find(p.pid).Start, false)
		p.expect(row(4))
		p.wake() // A late wake-up must be harmless.
		p.in <- p.request
		p.expect(row(5))
	},
	"terminated": func(p *parkedClient) {
		p.directory.Sessions.Signal(p.pid, p.directory.Sessions.Find(p.pid).Start, true)
		p.awaitActivity("none")
		p.wake()
	},
	"disconnected": func(p *parkedClient) {
		_ = p.socket.Close()
		p.wake()
		p.awaitActivity("none")
	},
}

// TestParkedEvents checks what can happen between the commit of a parked statement and its response.
func TestParkedEvents(t *testing.T) {
	const plain, keyed = "SELECT nextval('s')", "SELECT nextval('s', 'k')"
	for name, event := range parkedEvents {
		t.Run("plain, "+name, func(t *testing.T) { event(parkClient(t, plain)) })
		t.Run("keyed, "+name, func(t *testing.T) { event(parkClient(t, keyed)) })
	}

	t.Run("unknown outcome", func(t *testing.T) {
		p := parkClient(t, keyed)
		p.backend.fail.Store(sqlstate.UnknownOutcome(nil))
		p.wake()
		p.expect("SERROR\x00VERROR\x00C40003")

		p.backend.fail.Store(sqlstate.UnknownOutcome(nil))
		p.in <- bytes.Repeat(p.request, 2)
		p.expect("SFATAL\x00VFATAL\x00C40003")
	})
}

// TestParkedStatementTimeout checks that statement_timeout does not prevent parking, and cancels a parked statement.
func TestParkedStatementTimeout(t *testing.T) {
	srv := startPlain(t)
	holder := connect(t, srv)
	request := simple(t, "SELECT nextval('s')")
	holder.ask(simple(t, "CREATE SEQUENCE s"), 1)

	// wait starts a statement that waits for the holder's lock, in a session that has already allocated three values.
	wait := func(timeout string) *parkedClient {
		p := &parkedClient{other: connect(t, srv)}
		p.wireClient, p.socket, p.pid = connectSocket(t, srv)
		p.ask(simple(t, "SET statement_timeout = '"+timeout+"'"), 1)

		for values := 0; values < 3; {
			if !bytes.Contains(p.ask(request, 1), []byte("57014")) { // A busy machine can exceed a short timeout.
				values++
			}
		}

		holder.ask(simple(t, "BEGIN; ALTER SEQUENCE s INCREMENT 1"), 1)
		p.in <- request
		return p
	}

	patient := wait("1h")
	patient.awaitActivity("active")
	for bytes.Contains(stacks(), []byte("(*Session).Run(")) {
		time.Sleep(time.Millisecond) // The test times out if the waiting session keeps a goroutine.
	}

	holder.ask(simple(t, "ROLLBACK"), 1)
	patient.expect(row(4))

	impatient := wait("100ms")
	impatient.expect("canceling statement due to statement timeout")
	holder.ask(simple(t, "ROLLBACK"), 1)

	for bytes.Contains(impatient.ask(request, 1), []byte("57014")) { // The test times out if the deadline is not reset.
	}
}
