package advance

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/server/session/sessiontest"
)

// fixture has two servers in the test's process. One is seqd, and the other stands in for the application's database.
// The tests in cmd/e2e/advance cover what only PostgreSQL can show.
type fixture struct {
	*testing.T
	seqd      *sessiontest.Server
	ids, shop string          // connection strings
	ctx       context.Context // of the runs
}

func newFixture(t *testing.T, sequences string) *fixture {
	t.Parallel()

	start := func() (*sessiontest.Server, string) {
		s, err := sessiontest.Start(slog.New(slog.DiscardHandler))
		must.OK(t, err)
		t.Cleanup(func() { must.OK(t, s.Close()) })
		return s, dsnOf(s.Addr())
	}

	l := &fixture{T: t, ctx: t.Context()}
	l.seqd, l.ids = start()
	_, l.shop = start()
	l.sql(l.ids, "CREATE EXTENSION seqd_keys; "+sequences)

	return l
}

func dsnOf(address string) string {
	return "postgres://postgres@" + address + "/postgres?sslmode=disable"
}

// sql runs statements, and returns the values of the last row, or the error.
func (l *fixture) sql(dsn, sql string) string {
	conn := sqltest.Connect(l, dsn)
	defer conn.Close()

	rows, err := conn.TryRows(sql)
	if err != nil {
		return err.Error()
	}

	return fmt.Sprint(rows)
}

func (l *fixture) want(sql, want string) {
	l.Helper()
	if got := l.sql(l.ids, sql); !strings.Contains(got, want) {
		l.Errorf("%s: got %s, want %s", sql, got, want)
	}
}

// run runs the command with the given entries, and checks that its output has each of the parts.
func (l *fixture) run(o Options, entries string, parts ...string) *Report {
	l.Helper()

	f, err := Parse(fmt.Appendf(nil, "seqd: %s\ndatabases: {a: %q}\nsequences:\n%s", l.ids, l.shop, entries))
	must.OK(l, err)
	if o.Waits.Timeout == 0 {
		o.Waits.Timeout = time.Minute
	}

	report := Run(l.ctx, f, o)
	var out strings.Builder
	must.OK(l, report.Print(&out))

	for _, part := range parts {
		if !strings.Contains(out.String(), part) {
			l.Errorf("the output lacks %q:\n%s", part, &out)
		}
	}

	return report
}

// when returns a value of Options.Progress that calls f at the start of a step.
func when(step string, f func()) func(int, int, string) {
	return func(_, _ int, current string) {
		if current == step {
			f()
		}
	}
}

func plain(name string, queries ...string) string {
	return fmt.Sprintf("  %s: {keys: none, queries: {a: [\"%s\"]}}\n", name, strings.Join(queries, `", "`))
}

func documents(name, rows string) string {
	return fmt.Sprintf("  %s: {keys: gapless, queries-without-key: none, queries: {a: \"SELECT 'k', * FROM (%s) d\"}}\n", name, rows)
}

func TestFurthestIDOfAnyQueryWins(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE up; CREATE SEQUENCE down INCREMENT -1")
	l.run(Options{}, plain("up", "SELECT 5", "SELECT 9", "SELECT 7", "SELECT NULL::int")+
		plain("down", "SELECT -5", "SELECT -9", "SELECT -7"))
	l.want("SELECT nextval('up'), nextval('down')", "[[10 -10]]")
}

func TestFailedReadChangesNothing(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE good; CREATE SEQUENCE bad")
	for _, query := range []string{"SELECT id FROM nowhere", "SELECT 1 / n FROM generate_series(0, 1) n"} {
		l.run(Options{}, plain("good", "SELECT 5")+plain("bad", query), "Nothing was changed.")
	}
	l.want("SELECT nextval('good')", "[[1]]")
}

// TestFailureKeepsTheHold lets one job fail in each phase. The other job must be advanced, and stay held.
func TestFailureKeepsTheHold(t *testing.T) {
	for name, c := range map[string]struct{ entry, step, inSeqd, inShop, message string }{
		"validating": {entry: plain("absent", "SELECT 1"), message: "no such sequence"},
		"reading":    {entry: plain("bad", "SELECT 100"), message: "beyond the sequence's MAXVALUE"},
		"advancing": {entry: plain("bad", "SELECT 5"), step: "advancing bad",
			inSeqd: "ALTER SEQUENCE bad MAXVALUE 2", message: "error: bad: "},
		"verifying": {entry: plain("bad", "TABLE t"), step: "verifying bad",
			inShop: "INSERT INTO t VALUES (50)", message: "the ID 50 is new"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFixture(t, "CREATE SEQUENCE good; CREATE SEQUENCE bad MAXVALUE 99")
			l.sql(l.shop, "CREATE TABLE t AS SELECT 5")
			l.seqd.Hold()

			interfere := when(c.step, func() {
				l.sql(l.ids, c.inSeqd+"; SELECT")
				l.sql(l.shop, c.inShop+"; SELECT")
			})

			report := l.run(Options{Resume: true, Progress: interfere}, c.entry+plain("good", "SELECT 5"),
				c.message, "has resumed nothing")
			if report.Complete() {
				t.Error("the run has succeeded")
			}

			l.want("SELECT last_value, (SELECT count(*) FROM seqd.suspended_sequences) FROM good", "[[5 2]]")
		})
	}
}

// TestGapsAreFilledOnlyIfForgotten has a series without the number 2, and a document that waits for a number.
func TestGapsAreFilledOnlyIfForgotten(t *testing.T) {
	const loaded = "; INSERT INTO sequence_requests VALUES ('s', 'k', 'a', 1)"
	for name, c := range map[string]struct {
		setup string
		held  bool
		gaps  Gaps
		want  string // the number of the waiting document; "" for a refusal
	}{
		"new":                   {},
		"used":                  {setup: loaded},
		"moved":                 {gaps: KeepGaps, want: "[[4]]"},
		"moved twice":           {setup: loaded, gaps: KeepGaps, want: "[[4]]"},
		"rebuilt":               {gaps: FillGaps, want: "[[2]]"},
		"created in a hold":     {held: true},
		"restored without keys": {setup: "; SELECT setval('s', 4096)", held: true, want: "[[2]]"},
		"restored":              {setup: loaded, held: true, want: "[[2]]"},
		"restored, kept":        {setup: loaded, held: true, gaps: KeepGaps, want: "[[4]]"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFixture(t, "CREATE SEQUENCE s WITH (retain = 'forever')"+c.setup)
			if c.held {
				l.seqd.Hold()
			}

			entry := documents("s", "VALUES ('a', 1), ('c', 3), ('w', NULL)")
			o := Options{Resume: true, Gaps: c.gaps}
			if c.want == "" {
				l.run(o, entry, "--gaps keep", "--gaps fill", "Nothing was changed.")
				return
			}

			l.run(o, entry, "seqd is past all stored IDs.")
			l.want("SELECT nextval('s', 'k', 'w')", c.want)
		})
	}
}

func TestGapIsStoredAfterTheRead(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s WITH (retain = 'forever')")
	l.sql(l.shop, "CREATE TABLE t (r text, n int); INSERT INTO t VALUES ('a', 1), ('c', 3), ('w', NULL)")

	store := when("confirming s", func() {
		l.sql(l.shop, "INSERT INTO t VALUES ('b', 2)")
	})

	l.run(Options{Gaps: FillGaps, Progress: store}, documents("s", "TABLE t"), "has just stored the number 2")
	l.run(Options{Gaps: FillGaps}, documents("s", "TABLE t"), "seqd is past all stored IDs.")
	l.want("SELECT nextval('s', 'k', 'w')", "[[4]]")
}

// The gaps fill more than one batch of the spool. Each key has two, and a descending series.
func TestGapIsStoredAmongMany(t *testing.T) {
	for step, want := range map[string]string{"confirming s": "[[0]]", "verifying s": "[[1]]"} {
		t.Run(step, func(t *testing.T) {
			l := newFixture(t, "CREATE SEQUENCE s INCREMENT -5 WITH (retain = 'forever')")
			l.sql(l.shop, "CREATE TABLE t (k text, r text, n int); INSERT INTO t VALUES ('999', 'v', -6)")

			const entry = `  s: {keys: gapless, queries-without-key: none, queries: {a: ["TABLE t",
    "SELECT k::text, r, n FROM generate_series(1, 5100) k, (VALUES ('a', -1), ('d', -16), ('v', NULL), ('w', NULL)) d (r, n)
    WHERE (k, r) <> (999, 'v')"]}}
`
			store := when(step, func() {
				l.sql(l.shop, "INSERT INTO t VALUES ('998', 'v', -6), ('999', 'late', -11)")
			})

			l.run(Options{Gaps: FillGaps, Progress: store}, entry, `document "late" has just stored the number -11`)
			l.want("SELECT count(*) FROM sequence_requests WHERE key = '999' AND request = 'w'", want)
		})
	}
}

// A document that was rolled back leaves a request that no query returns.
func TestRivalRequestIsFoundBeforeTheLoad(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s WITH (retain = 'forever'); INSERT INTO sequence_requests VALUES ('s', 'k', 'a', 1), ('s', 'k', 'gone', 2)")
	l.run(Options{DryRun: true}, documents("s", "VALUES ('a', 1), ('b', 2), ('c', 3)"), "IN (VALUES ('k', 'gone', 2));")
}

// The rival is the key's earliest request, so its number looks like one from before a move to seqd.
func TestRivalAmongHistory(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s WITH (retain = 'forever'); INSERT INTO sequence_requests VALUES ('s', 'k', 'gone', 2)")
	l.run(Options{}, documents("s", "VALUES ('a', 1), ('b', 2)"), "IN (VALUES ('k', 'gone', 2));")
}

// Each key has lost a request, whose number the other key still has. Neither is a rival.
func TestDeletedRequestsAreLoadedAgain(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s WITH (retain = 'forever'); INSERT INTO sequence_requests "+
		"SELECT 's'::regclass, k, n, n FROM generate_series(2, 3) k, generate_series(1, 4) n WHERE n <> k")

	l.run(Options{}, `  s: {keys: gapless, queries-without-key: none, queries: {a: "SELECT k::text, n::text, n `+
		`FROM generate_series(2, 3) k, generate_series(1, 4) n"}}`, "seqd is past all stored IDs.")
	l.want("SELECT nextval('s', '2', '2'), nextval('s', '3', '3')", "[[2 3]]")
}

// TestGapsBeforeTheFirstRequestAreHistory restores a key that was moved at the number 4, when only 1 and 3
// had documents.
func TestGapsBeforeTheFirstRequestAreHistory(t *testing.T) {
	for name, c := range map[string]struct{ requests, documents, want string }{
		"no request":      {"('s', 'other', 'e', 1)", "('x', NULL)", "[]"},
		"first is stored": {"('s', 'k', 'e', 5)", "('e', 5)", "[]"},
		"first waits":     {"('s', 'k', 'e', 5), ('s', 'k', 'f', 6)", "('e', NULL), ('f', 6)", "[]"},
		"later gap":       {"('s', 'k', 'e', 5), ('s', 'k', 'g', 7)", "('e', 5), ('g', 7)", "[number 6]"},
		"both in one gap": {"('s', 'k', 'e', 5), ('s', 'k', 'g', 7)", "('e', NULL), ('g', 7)", "[number 6]"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFixture(t,
				"CREATE SEQUENCE s WITH (retain = 'forever'); INSERT INTO sequence_keys VALUES ('s', 'k', 4); "+
					"INSERT INTO sequence_requests VALUES "+c.requests)
			l.seqd.Hold()

			report := l.run(Options{Resume: true},
				documents("s", "VALUES ('a', 1), ('c', 3), ('w', NULL), "+c.documents))
			got := regexp.MustCompile(`number \d+`).FindAllString(fmt.Sprint(report.Warnings), -1)
			if fmt.Sprint(got) != c.want || !report.Complete() {
				t.Errorf("got the warnings %q, want them about %s", report.Warnings, c.want)
			}
		})
	}
}

// Two documents from before a move must not block every later restore.
func TestOldDuplicatesAreHistory(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s WITH (retain = 'forever')")
	entry := documents("s", "VALUES ('a', 1), ('b', 1)")

	l.run(Options{}, entry, "both have the number 1", "--gaps keep")
	l.run(Options{Gaps: KeepGaps}, entry, "seqd is past all stored IDs.")
	l.run(Options{}, entry, "seqd is past all stored IDs.")
}

// TestDryRunPredictsTheRun has more assignments than a real run lists.
func TestDryRunPredictsTheRun(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s WITH (retain = 'forever'); CREATE SEQUENCE o; SELECT setval('s', 4096)")
	l.seqd.Hold()
	entries := plain("o", "SELECT 5") +
		documents("s", "SELECT n::text, CASE WHEN n IN (1, 200) THEN n END FROM generate_series(1, 200) n")

	l.run(Options{DryRun: true, Resume: true}, plain("o", "SELECT 5"), "stay suspended: s.")
	dry := l.run(Options{DryRun: true, Resume: true, Margin: new(uint64(10))}, entries, "would be at 15, is unused",
		"number 199 would be assigned", "end the hold")
	l.want("SELECT is_called, (SELECT count(*) FROM sequence_keys), (SELECT count(*) FROM seqd.suspended_sequences) FROM o", "[[f 0 2]]")

	l.run(Options{Resume: true, Margin: new(uint64(10))}, entries, "at 15, was unused", "and 98 more")
	assignments := dry.Results[1].Assignments
	if len(assignments) != 198 {
		t.Fatalf("the dry run lists %d assignments", len(assignments))
	}

	for _, a := range []Assignment{assignments[0], assignments[197]} {
		l.want(fmt.Sprintf("SELECT nextval('s', 'k', '%s')", a.Request), fmt.Sprintf("[[%d]]", a.Number))
	}
}

// TestCheckNoticesSilence connects through a relay, which stops forwarding when the check reads the stored IDs.
func TestCheckNoticesSilence(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s; CREATE SEQUENCE u")
	answering, freeze := context.WithCancel(t.Context())
	defer freeze()

	l.ids = dsnOf(relay(t, answering, l.seqd.Addr()))

	o := Options{Check: true, Waits: Waits{Timeout: time.Second}, Progress: func(int, int, string) { freeze() }}
	report := l.run(o, plain("s", "SELECT 0")+plain("u", "SELECT 0"),
		"error: s, u: seqd has not answered for 1s", "The check is incomplete.")

	file := filepath.Join(t.TempDir(), "advance.prom")
	must.OK(t, prometheus.WriteToTextfile(file, report.Metrics(time.Unix(1234, 0))))
	content, err := os.ReadFile(file)
	must.OK(t, err)

	metrics := string(content)
	if !strings.Contains(metrics, "\nseqd_advance_up 0\n") ||
		!strings.Contains(metrics, "\nseqd_advance_timestamp_seconds 1234\n") {
		t.Errorf("the metrics are:\n%s", metrics)
	}
}

// relay forwards one connection, and discards all data once the context has ended. It returns its address.
func relay(t *testing.T, ctx context.Context, address string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	server, err := net.Dial("tcp", address)
	must.OK(t, err)
	t.Cleanup(func() {
		_ = listener.Close()
		_ = server.Close()
	})

	forward := func(to, from net.Conn) {
		defer to.Close()

		buffer := make([]byte, 4096)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			if ctx.Err() == nil {
				_, _ = to.Write(buffer[:n]) // The other direction notices a failure.
			}
		}
	}

	go func() {
		client, err := listener.Accept()
		_ = listener.Close() // A cancel request must not wait for an answer either.
		if err == nil {
			go forward(server, client)
			forward(client, server)
		}
	}()

	return listener.Addr().String()
}

func TestDraftDoesNotGuessKeys(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE invoices WITH (retain = 'forever'); CREATE SEQUENCE unused; CREATE SEQUENCE used; SELECT nextval('used');"+
		"CREATE SEQUENCE g WITH (keys = gapless); CREATE SEQUENCE c WITH (keys = counters, retain = 2d); SELECT setval('c', 9)")
	draft, _, err := Draft(t.Context(), l.ids, Waits{Timeout: time.Minute})
	must.OK(t, err)

	for _, want := range []string{
		"invoices: # plain\n    keys: # counters or gapless\n",
		"unused: # plain\n    keys: # none, counters or gapless\n",
		" used: # plain\n    keys: none\n",
		" g: # plain\n    keys: gapless\n    queries:\n      # shop: SELECT key, request_id, number FROM ...\n    queries-without-key: none\n",
		" c: # plain\n    keys: counters\n    queries:\n      # shop: SELECT key, number FROM ...\n    queries-without-key: none\n",
	} {
		if !strings.Contains(draft, want) {
			t.Errorf("the draft lacks %q:\n%s", want, draft)
		}
	}
}

// TestFileMustAgreeWithTheOptionKeys uses sequences that have no keys yet, so only the option shows the mistake.
func TestFileMustAgreeWithTheOptionKeys(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE gapless WITH (keys = gapless); CREATE SEQUENCE counters WITH (keys = counters)")
	entries := map[string]string{
		noKeys:      `{keys: none, queries: {a: "SELECT 1"}}`,
		counterKeys: `{keys: counters, queries: {a: "SELECT 'k', 1"}, queries-without-key: none}`,
		gaplessKeys: `{keys: gapless, queries: {a: "SELECT 'k', 'doc', 1"}, queries-without-key: none}`,
	}

	for _, declared := range []string{counterKeys, gaplessKeys} {
		for keys, entry := range entries {
			if keys != declared {
				l.run(Options{}, "  "+declared+": "+entry, `has the option keys=`+declared+`. Write "keys: `+declared)
			}
		}

		withoutKey := strings.Replace(entries[declared], "none", `{a: "SELECT 7"}`, 1)
		l.run(Options{}, "  "+declared+": "+withoutKey, `Write "queries-without-key: none"`)

		l.want("SELECT count(*) FROM sequence_keys WHERE sequence = '"+declared+"'::regclass", "0")
		l.run(Options{}, "  "+declared+": "+entries[declared], "advanced")
		l.want("SELECT nextval('"+declared+"', 'k', 'next')", "2")
	}
}
