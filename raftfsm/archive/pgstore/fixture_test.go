package pgstore

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive"
)

var otherBin = flag.String("postgres", "", "program `directory` of a PostgreSQL to test instead of version 15")

// timeout limits every wait.
const timeout = 30 * time.Second

// server is a PostgreSQL with fsync on, on which the role app needs no password and every other new role does.
type server struct {
	*pgserver.Server
	bin string
}

func startServer(t testing.TB, bin string) server {
	bin = cmp.Or(bin, *otherBin)
	s := pgserver.ForTest(t, pgserver.Options{
		Bin:      bin,
		Fsync:    true,
		Settings: map[string]string{"hba_file": "hba"},
		Files: map[string]string{
			"hba": "local all all trust\nhost all,replication postgres,app 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 md5\n",
		},
	})

	sqltest.Connect(t, s.DSN("postgres")).Exec("CREATE ROLE app LOGIN")
	return server{s, bin}
}

// fixture gives a test the empty schema s, on which the role app has USAGE and CREATE, and a store in it.
type fixture struct {
	testing.TB
	server server
	ctx    context.Context
	admin  *pgx.Conn
	store  *client
}

func newFixture(t testing.TB, s server) *fixture {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)

	f := &fixture{TB: t, server: s, ctx: ctx, admin: sqltest.Connect(t, s.DSN("postgres")).Conn}
	f.exec(`SET synchronous_commit = off; DROP SCHEMA IF EXISTS s, app CASCADE; DROP OWNED BY app; ALTER ROLE app RESET ALL;
		CREATE SCHEMA s; GRANT USAGE, CREATE ON SCHEMA s TO app`)
	f.store = f.with("search_path=s")

	return f
}

func (f *fixture) open(format string, args ...any) *client {
	f.Helper()
	s, err := New(fmt.Sprintf(format, args...))
	must.OK(f, err)
	f.Cleanup(s.Disconnect)
	return &client{s, archive.Place{Server: s.source.hosts[len(s.source.hosts)-1].String()}}
}

// client is a store that uses the last host of its URL, whatever origin that has.
type client struct {
	*Store
	at archive.Place
}

func (c *client) Tip(ctx context.Context) (archive.Row, time.Duration, error) {
	s, err := c.Survey(ctx, 0)
	if err != nil {
		return archive.Row{}, 0, err
	}
	last := s.Copies[len(s.Copies)-1]
	return last.Tip, last.Age, nil
}

func (c *client) Append(ctx context.Context, previous archive.Link, row archive.Row) error {
	return c.Store.Append(ctx, c.at, previous, row)
}

func (c *client) Read(ctx context.Context, first, last uint64, each func(archive.Row) error) error {
	return c.Store.Read(ctx, c.at, first, last, each)
}

func (c *client) Count(ctx context.Context, first, last uint64) (uint64, error) {
	return c.Store.Count(ctx, c.at, first, last)
}

func (c *client) Prune(ctx context.Context, first uint64, witness archive.Link) error {
	return c.Store.Prune(ctx, c.at, first, witness)
}

// with returns another store of the role app, with the given query in its URL.
func (f *fixture) with(query string) *client {
	return f.open("postgres://app@%s/postgres?%s", f.server.Addr(), query)
}

func (f *fixture) exec(sql string) {
	f.Helper()
	_, err := f.admin.Exec(f.ctx, sql)
	must.OK(f, err)
}

func (f *fixture) holds(condition string) (ok bool) {
	f.Helper()
	if err := f.admin.QueryRow(f.ctx, "SELECT "+condition).Scan(&ok); err != nil {
		f.Fatalf("%s: %v", condition, err)
	}
	return ok
}

func (f *fixture) await(condition string) {
	f.Helper()
	for !f.holds(condition) {
		time.Sleep(2 * time.Millisecond)
	}
}

// backends returns the condition that n of the stores' backends satisfy where.
func backends(n int, where string) string {
	return fmt.Sprintf("count(*) = %d FROM pg_stat_activity WHERE application_name = 'seqd archive' AND %s", n, where)
}

// configure changes a setting of the running server.
func (f *fixture) configure(name, value string) {
	f.exec(fmt.Sprintf("ALTER SYSTEM SET %s = '%s'", name, value))
	f.exec("SELECT pg_reload_conf()")
	f.await(fmt.Sprintf("current_setting('%s') = '%s'", name, value))
	// The postmaster accepts a connection only after it has signaled all backends.
	sqltest.Connect(f, f.server.DSN("postgres"))
}

// row returns row n of the chain that the tests write. Row 0 has the zero Link.
func row(n uint64) archive.Row {
	return archive.Row{Number: n, Checksum: [16]byte{byte(n)}, Data: fmt.Append([]byte{0, 0xff}, n)}
}

func (f *fixture) add(s *client, n uint64) error { return s.Append(f.ctx, row(n-1).Link, row(n)) }

func (f *fixture) fill(s *client, first, last uint64) {
	f.Helper()
	for n := first; n <= last; n++ {
		must.OK(f, f.add(s, n))
	}
}

func (f *fixture) tip(s *client) error {
	_, _, err := s.Tip(f.ctx)
	return err
}

// has checks that Tip, Read and Count see exactly the given rows.
func (f *fixture) has(s *client, want ...uint64) {
	f.Helper()

	tip, _, err := s.Tip(f.ctx)
	must.OK(f, err)
	var got []uint64
	var last archive.Link

	must.OK(f, s.Read(f.ctx, 0, math.MaxUint64, func(r archive.Row) error {
		got = append(got, r.Number)
		last = r.Link
		return nil
	}))

	count, err := s.Count(f.ctx, 0, math.MaxUint64)
	must.OK(f, err)
	if !slices.Equal(got, want) || tip.Link != last || count != uint64(len(want)) {
		f.Fatalf("rows %v, tip %d, count %d; want rows %v", got, tip.Number, count, want)
	}
}

func (f *fixture) conflicts(err error) {
	f.Helper()
	if !errors.Is(err, archive.ErrConflict) {
		f.Fatalf("got %v, want a conflict", err)
	}
}

// fails checks that err names the cause in one line, and returns its hint.
func (f *fixture) fails(err error, cause string) string {
	f.Helper()
	e := sqlstate.From(err)
	if e == nil || !strings.Contains(e.Message, cause) || strings.Contains(e.Message, "\n") || e.Hint == "" {
		f.Fatalf("got %v, want one line with %q, and a hint", err, cause)
	}
	return e.Hint
}

// allFail checks that every method fails, and returns the hint.
func (f *fixture) allFail(s *client, cause string) string {
	f.Helper()

	f.fails(f.tip(s), cause)
	f.fails(s.Read(f.ctx, 1, 9, func(archive.Row) error { return nil }), cause)
	_, err := s.Count(f.ctx, 1, 9)
	f.fails(err, cause)
	f.fails(s.Prune(f.ctx, 1, row(1).Link), cause)

	return f.fails(f.add(s, 1), cause)
}

// start runs a call in the background.
func start(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	return result
}
