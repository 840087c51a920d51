package session

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/session/values"
)

// offlineMemory is a test backend with offline leases. It allocates values from any sequence at any time, so only the
// session's own checks protect strict sequences.
type offlineMemory struct {
	*memory
	leased  map[engine.OID]bool // The sequences for which Offline is true.
	waits   int                 // Number of calls that would have waited for the leader.
	locked  bool                // A session holds sequence locks.
	pending map[uint64]int      // Number of commands of each session since its last call of AwaitOffline.
	await   func(ctx context.Context, notify func(*sqlstate.Error)) error
}

// newOfflineMemory returns a follower on which the sequences o and cached are offline, and s is strict.
func newOfflineMemory(t *testing.T) *offlineMemory {
	b := &offlineMemory{memory: newMemory(), leased: map[engine.OID]bool{}, pending: map[uint64]int{}}
	b.run(t, `create sequence o; create sequence cached cache 2; create sequence s cache 10; create table t (x bigint);
		create function next_o() returns text language sql as $$select 'id' || nextval('o')$$;
		create function loop_o() returns bigint language plpgsql as $$declare v bigint; begin
			for i in 1..3 loop v := nextval('o'); end loop; select v + 0 into v; return v; end$$;
		create procedure take_o() language sql as $$select nextval('o')$$;
		create function next_s() returns bigint language sql as $$select nextval('s')$$;
		create function run(sql text) returns int language plpgsql as $$begin execute sql; return 1; end$$`)

	db, _ := b.Catalog().Database("postgres")
	public, _ := db.Schema("public")
	for _, name := range []string{"o", "cached"} {
		seq, _ := db.Sequence(public.OID, name)
		b.leased[seq.OID] = true
	}

	b.follows = true
	return b
}

// run executes SQL as if on the leader.
func (b *offlineMemory) run(t *testing.T, sql string) {
	t.Helper()
	if got := play(t, &memory{Backend: b.Backend}, simple(sql)); slices.ContainsFunc(got, isError) {
		t.Fatal(got)
	}
}

// loseLeader makes every wait for the leader fail.
func (b *offlineMemory) loseLeader() {
	b.missed, b.lost = func() {}, sqlstate.New(sqlstate.CannotConnectNow, "no leader")
}

// lagBehind makes the node learn of the given DDL when a session next waits for the leader.
func (b *offlineMemory) lagBehind(t *testing.T, ddl string) { b.missed = func() { b.run(t, ddl) } }

func (b *offlineMemory) ServesOffline() bool { return len(b.leased) > 0 }

func (b *offlineMemory) TryCurrent(ctx context.Context) bool {
	return b.Current() || (!b.ServesOffline() && b.AwaitCurrent(ctx) == nil)
}

func (b *offlineMemory) AwaitCurrent(ctx context.Context) error {
	if !b.Current() {
		b.waits++
	}
	return b.memory.AwaitCurrent(ctx)
}

func (b *offlineMemory) CatchUp(ctx context.Context) error { return b.AwaitCurrent(ctx) }

func (b *offlineMemory) Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error) {
	b.locked = true
	return b.memory.Lock(ctx, owner, id)
}

func (b *offlineMemory) Unlock(uint64) { b.locked = false }

func (b *offlineMemory) Commit(ctx context.Context, owner uint64, c *engine.Commit) (engine.Result, error) {
	if c != nil {
		b.pending[owner]++
	}
	return b.memory.Commit(ctx, owner, c)
}

func (b *offlineMemory) DropDatabase(ctx context.Context, owner uint64, c *engine.DropDatabase) error {
	b.pending[owner]++
	return b.memory.DropDatabase(ctx, owner, c)
}

func (b *offlineMemory) AwaitOffline(ctx context.Context, owner uint64, notify func(*sqlstate.Error)) error {
	pending := b.pending[owner]
	b.pending[owner] = 0
	if pending == 0 || b.await == nil {
		return nil
	}
	return b.await(ctx, notify)
}

func (b *offlineMemory) Sequence(id engine.SequenceID) values.Handle {
	if s := b.memory.Sequence(id); s != nil {
		return offlineSequence{s, b, id.Sequence}
	}
	return nil
}

type offlineSequence struct {
	values.Handle
	b   *offlineMemory
	oid engine.OID
}

func (s offlineSequence) Offline() bool { return s.b.leased[s.oid] }

func (s offlineSequence) SetVal(ctx context.Context, owner uint64, state sequence.State, seen uint64) (uint64, error) {
	s.b.pending[owner]++
	return s.Handle.SetVal(ctx, owner, state, seen)
}

// rawScript is a script that also supplies the bytes of its messages, which the fast paths need.
type rawScript struct {
	script
	last    []byte
	decoded int // Number of messages that took the slow path.
}

func (c *rawScript) Receive() (pgproto3.FrontendMessage, error) {
	msg, err := c.script.Receive()
	if err == nil {
		c.decoded++
		c.last, err = msg.Encode(nil)
	}
	return msg, err
}

func (c *rawScript) Message() []byte { return c.last }

func (c *rawScript) Ahead() (in []byte) {
	for _, msg := range c.in {
		in, _ = msg.Encode(in)
	}
	return in
}

func (c *rawScript) Skip(n int) {
	for ; n > 0; c.in = c.in[1:] {
		raw, _ := c.in[0].Encode(nil)
		n -= len(raw)
	}
}

// offlineClient is a session that stays open between requests.
type offlineClient struct {
	t *testing.T
	*rawScript
	session *Session
}

func (b *offlineMemory) connect(t *testing.T) offlineClient {
	c := &rawScript{waits: true}
	s := open(t, b, &c.script)
	s.conn = c
	return offlineClient{t, c, s}
}

// ask sends one request, and returns its values and the SQLSTATEs of its errors and notices.
func (c offlineClient) ask(in ...pgproto3.FrontendMessage) string {
	c.t.Helper()
	c.in = in
	c.answers = nil
	c.decoded = 0
	if _, err := runSession(c.t, c.session); err != nil {
		c.t.Fatal(err)
	}

	var got []string
	for _, a := range c.answers {
		switch kind, rest, _ := strings.Cut(a, " "); kind {
		case "DataRow":
			got = append(got, strings.ReplaceAll(rest, `"`, ""))
		case "ERROR", "WARNING", "NOTICE":
			got = append(got, rest[:5])
		}
	}

	return strings.Join(got, " ")
}

// check sends one request and compares the result of ask.
func (c offlineClient) check(want string, in ...pgproto3.FrontendMessage) {
	c.t.Helper()
	if got := c.ask(in...); got != want {
		c.t.Errorf("%s: got %q, want %q", describeRequest(in), got, want)
	}
}

func describeRequest(in []pgproto3.FrontendMessage) string { return fmt.Sprintf("%+v", in[0]) }

// queries returns one Query message for each text.
func queries(texts ...string) (in []pgproto3.FrontendMessage) {
	for _, sql := range texts {
		in = append(in, simple(sql))
	}
	return in
}

// bound returns the messages that execute a prepared statement.
func bound(name string, args ...string) []pgproto3.FrontendMessage {
	bind := &pgproto3.Bind{PreparedStatement: name}
	for _, a := range args {
		bind.Parameters = append(bind.Parameters, []byte(a))
	}
	return []pgproto3.FrontendMessage{bind, &pgproto3.Execute{}, &pgproto3.Sync{}}
}

// unnamed returns the messages that prepare and execute the unnamed statement.
func unnamed(sql string, args ...string) []pgproto3.FrontendMessage {
	return slices.Insert(bound("", args...), 0, pgproto3.FrontendMessage(&pgproto3.Parse{Query: sql}))
}

// neverCurrent is a node with offline sequences that is current only right after a session has waited for that.
type neverCurrent struct{ *memory }

func (neverCurrent) Current() bool                   { return false }
func (neverCurrent) TryCurrent(context.Context) bool { return false }
func (neverCurrent) ServesOffline() bool             { return true }
