package daemon

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/seqd/config"
	"seqd/engine"
	"seqd/server/session"
	"seqd/server/session/values"
)

// keyedStatements are the prepared statements of these tests. In "params", S stands for a sequence, and K for a key or
// a request ID.
var keyedStatements = []struct {
	sql, params string
	types       []uint32
}{
	{sql: "SELECT nextval('s', $1)", params: "K"},
	{sql: "SELECT nextval('small', $1, $2)", params: "KK"},
	{sql: "SELECT nextval($1, $2)", params: "SK"},
	{sql: "SELECT nextval($3, $2, $1)", params: "KKS"},
	{sql: "SELECT nextval('small', $1) AS n", params: "K", types: []uint32{1043}}, // varchar
	{sql: "SELECT nextval('s', 'a', $1)", params: "K"},
	{sql: "SELECT nextval('s', $1, $1)", params: "K"},
	{sql: "SELECT nextval('s', 'a')"},
	// The second parameter is an unused integer.
	{sql: "SELECT nextval('s', $1)", params: "KK", types: []uint32{25, 23}},
	{sql: "SELECT nextval('s')"},
}

func simple(t testing.TB, sql string) []byte { return encode(t, &pgproto3.Query{String: sql}) }

// prepareKeyed creates the sequences and the prepared statements.
func prepareKeyed(t *testing.T, c *wireClient) {
	t.Helper()

	got := c.ask(simple(t, `CREATE EXTENSION seqd_keys; CREATE SEQUENCE s; CREATE SEQUENCE small MAXVALUE 5;
		CREATE SEQUENCE hidden; CREATE ROLE u; GRANT USAGE ON s, small TO u`), 1)
	if bytes.Contains(got, []byte("ERROR")) {
		t.Fatalf("%q", got)
	}

	for i, x := range keyedStatements {
		c.ask(encode(t, &pgproto3.Parse{Name: manyName(i), Query: x.sql, ParameterOIDs: x.types}, &pgproto3.Sync{}), 1)
	}
}

// askAll sends any messages, and returns all responses. The response to Close marks their end.
func (c *wireClient) askAll(b []byte) []byte {
	c.in <- append(b[:len(b):len(b)],
		encode(c.t, &pgproto3.Sync{}, &pgproto3.Close{ObjectType: 'S', Name: "end"}, &pgproto3.Sync{})...)
	var got []byte
	for len(got) == 0 || !bytes.HasSuffix(got[:len(got)-1], []byte("3\x00\x00\x00\x04Z\x00\x00\x00\x05")) {
		got = append(got, <-c.out...)
		c.taken <- struct{}{}
	}

	return got
}

// keyedStream generates random pipelines of keyed calls.
type keyedStream struct {
	*rand.Rand
	t     *testing.T
	round int
}

func (r keyedStream) pick(list ...string) string { return list[r.IntN(len(list))] }

func (r keyedStream) value(kind rune) []byte {
	odd := r.IntN(25) == 0
	switch {
	case odd && r.IntN(6) == 0:
		return nil
	case kind == 'S' && odd:
		return []byte(r.pick("hidden", "missing", "public.s", "S", "pg_class", "1", "\x00\x00\x40\x00"))
	case kind == 'S':
		return []byte(r.pick("s", "small"))
	case odd:
		return []byte(r.pick("", "é", "\xe9", "a\x00", "it's", "it''s", `a\`, `a\\b`, strings.Repeat("x", 256)))
	}

	return fmt.Append(nil, r.pick("a", "b", "c"), r.round/4)
}

// statement returns the messages of one statement that has random arguments.
func (r keyedStream) statement(i int, style int) []byte {
	x := keyedStatements[i]
	if style == 0 {
		args := r.pick("'%s', '%s'%.0s", "'%s', '%s', '%s'")
		return simple(r.t, strings.ReplaceAll(
			fmt.Sprintf("SELECT nextval("+args+")", r.value('S'), r.value('K'), r.value('K')), "\x00", ""))
	}

	var b []byte
	bind := &pgproto3.Bind{PreparedStatement: manyName(i), ResultFormatCodes: []int16{int16(style % 2)}}
	if style == 1 {
		b = encode(r.t, &pgproto3.Parse{Query: x.sql, ParameterOIDs: x.types})
		bind.PreparedStatement = ""
	}

	for _, kind := range x.params {
		bind.Parameters = append(bind.Parameters, r.value(kind))
		if (style == 2 && kind == 'K') || (style == 4 && r.round%8 == 0) {
			bind.ParameterFormatCodes = append(bind.ParameterFormatCodes, pgproto3.BinaryFormat)
		} else {
			bind.ParameterFormatCodes = append(bind.ParameterFormatCodes, pgproto3.TextFormat)
		}
	}

	b = append(b, encode(r.t, bind)...)
	if r.IntN(2) == 0 {
		b = append(b, encode(r.t, &pgproto3.Describe{ObjectType: 'P'})...)
	}

	return append(b, encode(r.t, &pgproto3.Execute{})...)
}

func (r keyedStream) pipeline() (b []byte) {
	i := r.IntN(len(keyedStatements))
	style := r.IntN(5)
	for range 1 + r.IntN(20) {
		switch n := r.IntN(60); {
		case n < 4:
			b = append(b, simple(r.t, r.pick("BEGIN", "BEGIN READ ONLY", "BEGIN ISOLATION LEVEL REPEATABLE READ",
				"COMMIT", "COMMIT", "ROLLBACK",
				"SET ROLE u", "RESET ROLE", "SET client_encoding = LATIN1", "RESET client_encoding",
				"SET standard_conforming_strings = off",
				"RESET standard_conforming_strings", "SELECT currval('s'), lastval()",
				"ALTER SEQUENCE s INCREMENT 2"))...)
		case n < 5:
			b = append(b, encode(r.t, &pgproto3.Execute{})...)
		case n < 6:
			b = append(b,
				encode(r.t, &pgproto3.Parse{Query: "SET LOCAL ROLE u"}, &pgproto3.Bind{}, &pgproto3.Execute{})...)
		case n < 12:
			i = r.IntN(len(keyedStatements))
			style = r.IntN(5)
		}

		b = append(b, r.statement(i, style)...)
		if r.IntN(3) == 0 {
			b = append(b, encode(r.t, &pgproto3.Sync{})...)
		}
	}

	if r.IntN(2) == 0 {
		b = append(append(b, encode(r.t, &pgproto3.Sync{})...), simple(r.t, "ROLLBACK; SELECT lastval()")...)
	}

	return b
}

// TestKeyedFastPathMatchesSlowPath sends the same pipelines to two servers. A transaction_timeout disables the
// fast path on the second. The responses must be identical, so the fast path also cannot allocate for a statement
// that is skipped.
func TestKeyedFastPathMatchesSlowPath(t *testing.T) {
	fast := connect(t, startPlain(t))
	slow := connect(t, startPlain(t))
	prepareKeyed(t, fast)
	prepareKeyed(t, slow)
	slow.ask(simple(t, "SET transaction_timeout = '1h'"), 1)

	r := keyedStream{Rand: rand.New(rand.NewPCG(1, 2)), t: t}
	rows := 0
	exhausted := 0
	for ; r.round < 600; r.round++ {
		messages := r.pipeline()
		got, want := fast.askAll(messages), slow.askAll(messages)
		if !bytes.Equal(got, want) {
			t.Fatalf("round %d:\n%q\nfast path:\n%q\nslow path:\n%q", r.round, messages, got, want)
		}
		rows += bytes.Count(got, []byte("SELECT 1"))
		exhausted += bytes.Count(got, []byte("2200H"))
	}

	if rows < 1000 || exhausted < 10 {
		t.Errorf("only %d rows and %d exhausted keys", rows, exhausted)
	}
}

// keyedLoads returns one statement of each form that the fast path supports. The argument varies the key.
func keyedLoads(t *testing.T, n int) map[string][]byte {
	key := fmt.Append(nil, "k", n)
	execute := &pgproto3.Execute{}
	bind := func(i int, values ...[]byte) []byte {
		return encode(t, &pgproto3.Bind{PreparedStatement: manyName(i), Parameters: values}, execute, &pgproto3.Sync{})
	}

	return map[string][]byte{
		"key":      bind(0, key),
		"request":  bind(1, key, key),
		"sequence": bind(2, []byte("s"), key),
		"all":      bind(3, key, key, []byte("s")),
		"varchar":  bind(4, key),
		"literals": simple(t, fmt.Sprintf("SELECT nextval('s', '%s');", key)),
		"unnamed": encode(t, &pgproto3.Parse{Query: keyedStatements[0].sql},
			&pgproto3.Bind{Parameters: [][]byte{key}}, execute, &pgproto3.Sync{}),
	}
}

// hookedBackend calls a function after each keyed allocation. A non-nil result replaces the outcome.
type hookedBackend struct {
	session.Backend
	after func(owner uint64) error
}

func (b hookedBackend) StartAllocate(
	ctx context.Context, owner uint64, calls []engine.KeyCall, wake func(),
) (values.PendingKeys, error) {
	p, err := b.Backend.StartAllocate(ctx, owner, calls, wake)
	return hookedKeys{p, func() error { return b.after(owner) }}, err
}

type hookedKeys struct {
	values.PendingKeys
	after func() error
}

func (k hookedKeys) Wait(ctx context.Context) ([]engine.KeyResult, error) {
	results, err := k.PendingKeys.Wait(ctx)
	if failed := k.after(); failed != nil {
		return nil, failed
	}
	return results, err
}

// connectHooked connects to a new server that has a hookedBackend.
func connectHooked(t *testing.T, after func(d *session.Directory, owner uint64) error) *wireClient {
	_, _, m := startMember(t)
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
	d := newDirectory(&config.Serve{}, m)
	hooked := hookedBackend{m.backend, func(owner uint64) error { return after(d, owner) }}
	c := connect(t,
		newServer(&cli.Serve, hooked, gate, map[string]string{}, d, newCapacity(&cli.Serve, logger), logger))
	prepareKeyed(t, c)

	return c
}

// TestLateCancelKeepsKeyedValue checks that a value reaches the client if a cancel request arrives during the commit.
func TestLateCancelKeepsKeyedValue(t *testing.T) {
	c := connectHooked(t, func(d *session.Directory, owner uint64) error {
		if pid := int32(owner); !d.Sessions.Signal(pid, d.Sessions.Find(pid).Start, false) {
			t.Error("the session was not found")
		}
		return nil
	})

	for name := range keyedLoads(t, 0) {
		for n := range 3 { // The first round takes the slow path.
			got := c.ask(keyedLoads(t, n)[name], 1)
			if !bytes.Contains(got, []byte("SELECT 1")) || bytes.Contains(got, []byte("ERROR")) {
				t.Errorf("%s, round %d: %q", name, n, got)
			}
		}
	}

	for _, sql := range []string{
		"SELECT 'INV-' || to_char(nextval('s', 'k', 'r'), 'FM0000')",
		"SELECT nextvals('s', ARRAY['a', 'b'])",
	} {
		got := c.ask(simple(t, sql), 1)
		if !bytes.Contains(got, []byte("SELECT 1")) || bytes.Contains(got, []byte("ERROR")) {
			t.Errorf("%s: %q", sql, got)
		}
	}

	const endless = "SELECT count(nextval('s', 'k')) FROM generate_series(1, 100000)"
	if got := c.ask(simple(t, endless), 1); !bytes.Contains(got, []byte("57014")) {
		t.Errorf("a statement with many calls was not canceled: %q", got)
	}
}

func TestKeyMemory(t *testing.T) {
	srv, _, m := startMember(t, "--key-memory", "1MiB")
	c := connect(t, srv)
	prepareKeyed(t, c)

	const (
		load = "INSERT INTO sequence_keys SELECT 's', repeat('x', 200) || g, 1 FROM generate_series(1, %d) g"
		fill = "SELECT nextval('s', repeat('y', 200) || g) FROM generate_series(1, 3000) g"
	)
	for _, step := range []struct {
		sql  string
		full bool
	}{
		{fmt.Sprintf(load, 6000), true},
		{fmt.Sprintf(load, 4000), false},
		{fill, true},
		{"SELECT nextval('s', repeat('x', 200) || 1)", false},
		{"SELECT nextval('s', repeat('x', 200) || 1, repeat('r', 200))", true},
		{"DELETE FROM sequence_keys WHERE key LIKE 'y%'", false},
		{"SELECT nextval('s', 'new', 'request')", false},
	} {
		got := c.ask(simple(t, step.sql), 1)
		if bytes.Contains(got, []byte("ERROR")) != step.full ||
			bytes.Contains(got, []byte("--key-memory")) != step.full {
			t.Fatalf("%s: %q", step.sql, got[max(0, len(got)-400):])
		}
		if usage, limit := m.node.KeyUsage(); usage.Bytes > limit || limit != 1<<20 {
			t.Errorf("%s: %d of %d bytes", step.sql, usage.Bytes, limit)
		}
	}
}

func TestFullKeyMemory(t *testing.T) {
	srv, _, _ := startMember(t, "--key-memory", "1MiB")
	c := connect(t, srv)
	prepareKeyed(t, c)

	for _, step := range []struct {
		sql  string
		full bool
	}{
		{"CREATE SEQUENCE modest", false},
		{"SELECT nextval('modest', 'a')", false},
		{"INSERT INTO sequence_keys SELECT 's', repeat('x', 200) || g, 1 FROM generate_series(1, 4000) g", false},
		{"CREATE DATABASE branch TEMPLATE postgres", true},
		{"SELECT nextval('s', repeat('y', 200) || g) FROM generate_series(1, 3000) g", true},
		{"CREATE DATABASE empty", false},
		{"SELECT nextval('modest', repeat('k', 255), 'request')", false},
		{"INSERT INTO sequence_keys VALUES ('modest', repeat('l', 255), 1)", false},
		{"SELECT nextval('modest', repeat('y', 200) || g) FROM generate_series(1, 100) g", true},
	} {
		got := c.ask(simple(t, step.sql), 1)
		if bytes.Contains(got, []byte("ERROR")) != step.full ||
			bytes.Contains(got, []byte("--key-memory")) != step.full {
			t.Fatalf("%s: %q", step.sql, got[max(0, len(got)-400):])
		}
	}
}

func TestKeyMemoryDefaults(t *testing.T) {
	const gib = 1 << 30
	for _, x := range []struct {
		cfg                  config.Serve
		usable, keys, beside int64
	}{
		{config.Serve{}, 2 * gib, gib / 4, 2 * gib},
		{config.Serve{}, 64 * gib, gib, 64 * gib},
		{config.Serve{Ephemeral: true}, 2 * gib, gib / 8, 2 * gib},
		{config.Serve{KeyMemory: 3 * gib}, 4 * gib, 3 * gib, 3 * gib / 2},
		{config.Serve{KeyMemory: 8 * gib}, 4 * gib, 8 * gib, 0},
	} {
		keys := keyMemory(&x.cfg, x.usable)
		beside := memoryBesideKeys(&x.cfg, x.usable)
		if keys != x.keys || beside != x.beside {
			t.Errorf("--key-memory %s with %d bytes: %d for keys, %d beside them",
				x.cfg.KeyMemory, x.usable, keys, beside)
		}
	}
}
