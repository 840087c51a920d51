package session_test

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/wireclient"
)

// cell runs one rule of the table in nextval_test.go for one form and one kind of sequence.
type cell struct {
	*client // The session that calls nextval.
	admin   *client
	server  *testServer // Nil on PostgreSQL.
	form    form
	kind    kind
	began   time.Time

	serial    int     // The last number that replaced #.
	next      int64   // The position that the next value must have.
	last      int64   // The last value received.
	unaudited []int64 // The positions received since the last call of audited.
}

const createRoles = "CREATE ROLE joe; CREATE ROLE guests"

func newSeqdCell(t *testing.T, f form, k kind) *cell {
	server := startServer(t)
	c := &cell{admin: logIn(t, server.Pipe()), server: &server, form: f, kind: k}
	if f.has(parks) {
		c.client = connect(t, server.Addr())
	} else {
		c.client = logIn(t, server.Pipe())
	}

	if f.has(keyed) {
		c.admin.exec("CREATE EXTENSION seqd_keys")
	}

	c.setUp(createRoles)
	server.stingy.Store(f.has(shortBlocks))
	return c
}

// newPostgresCell reuses the sessions of earlier cells, because new ones would cost more than the cell itself.
func newPostgresCell(t *testing.T, f form, k kind, caller, admin *client) *cell {
	caller.t = t
	admin.t = t
	c := &cell{client: caller, admin: admin, form: f, kind: k}
	c.exec("ROLLBACK")
	c.exec("DISCARD ALL")
	c.setUp("DROP SCHEMA IF EXISTS public, front CASCADE; CREATE SCHEMA public; GRANT USAGE ON SCHEMA public TO PUBLIC")
	return c
}

// setUp runs the given SQL, creates the objects of the cell, and prepares its statement.
func (c *cell) setUp(first string) {
	c.began, c.next = time.Now(), c.first()
	c.admin.exec(first + "; GRANT guests TO joe; CREATE SEQUENCE other START 1000; GRANT USAGE ON other TO PUBLIC")
	if c.form.path == inFunction {
		c.admin.exec(`CREATE FUNCTION next_id() RETURNS bigint LANGUAGE plpgsql AS $$BEGIN RETURN nextval('s'); END$$;
			CREATE FUNCTION set_id() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN NEW.id := nextval('s'); RETURN NEW; END$$`)
	}

	if c.form.has(noReplay) {
		c.exec("SET SESSION AUTHORIZATION joe; SET statement_timeout = '1h'")
	} else {
		c.exec("SET SESSION AUTHORIZATION joe")
	}

	if c.kind.has(uncommitted) {
		c.begin()
	}

	c.owner(c.create())
	if !c.form.has(simple) {
		c.must(messages{&pgproto3.Parse{Name: statementName, Query: c.form.sql}, &pgproto3.Sync{}})
	}
}

// create returns the SQL that creates the sequence s, and its table if the form has one.
func (c *cell) create() string {
	sql := cmp.Or(c.form.create, "CREATE SEQUENCE s") + "; GRANT USAGE ON s TO joe"
	if c.form.has(inserts) {
		sql += "; GRANT ALL ON t TO PUBLIC"
	}
	if c.kind.has(temporary) {
		sql = strings.NewReplacer("CREATE TABLE", "CREATE TEMP TABLE", "CREATE SEQUENCE", "CREATE TEMP SEQUENCE").
			Replace(sql)
	}
	if c.kind.has(cached) {
		sql += fmt.Sprint("; ALTER SEQUENCE s CACHE ", cacheSize)
	}
	if c.kind.has(shuffled) {
		sql += "; ALTER SEQUENCE s " + nineDigits.options()
	}
	if c.kind.has(shuffled | timed) {
		sql += "; " + c.kind.labelSQL("")
	}

	return sql
}

// drop returns the SQL that undoes create.
func (c *cell) drop() string {
	if c.form.has(inserts) {
		return "DROP TABLE t"
	}
	return "DROP SEQUENCE s"
}

// first returns the first position of the sequence.
func (c *cell) first() int64 {
	if c.kind.has(shuffled) {
		return nineDigits.min
	}
	return 1
}

// owner runs SQL as the owner of the sequence. If possible it uses another session, which leaves the
// caller's path warm.
func (c *cell) owner(sql string) {
	c.t.Helper()
	if c.kind.has(temporary | uncommitted) {
		c.superuser(sql)
	} else {
		c.admin.exec(sql)
	}
}

// superuser runs SQL as a superuser in the caller's session.
func (c *cell) superuser(sql string) {
	c.t.Helper()
	c.exec("RESET SESSION AUTHORIZATION; " + sql + "; SET SESSION AUTHORIZATION joe")
}

// onAnotherNode runs SQL that the caller's node applies only when a session asks it to catch up.
func (c *cell) onAnotherNode(sql string) {
	c.t.Helper()
	before := c.server.view("s")
	c.admin.exec(sql)
	c.server.lagging.Store(before)
}

// label adds an option to the label of the sequence.
func (c *cell) label(option string) {
	c.t.Helper()
	c.owner(c.kind.labelSQL(option))
}

// begin starts a transaction block, unless one is open.
func (c *cell) begin() {
	if c.status == 'I' {
		c.exec("BEGIN")
	}
}

// commit commits the transaction block, if one is open.
func (c *cell) commit() {
	if c.status != 'I' {
		c.exec("COMMIT")
	}
}

// expectation returns the outcome for this cell, and the text that explains it in a failure.
func (c *cell) expectation(want outcome, differences []difference) (outcome, string) {
	for _, d := range differences {
		if d.appliesTo(c.form, c.kind) {
			return d.want, fmt.Sprintf("%s (%s)", d.want, d.because)
		}
	}
	return want, string(want)
}

// warmUp is the number of requests after which a form is on its path: slow, then fast, then replayed.
const warmUp = 3

// call sends the form's request several times, checks each outcome, and checks the path of the last request.
func (c *cell) call(want outcome, differences ...difference) {
	c.t.Helper()
	c.checkPath(c.callAndTrace(warmUp, want, differences))
}

// callOnce is call with a single request, for a path that is already warm.
func (c *cell) callOnce(want outcome, differences ...difference) {
	c.t.Helper()
	c.checkPath(c.callAndTrace(1, want, differences))
}

func (c *cell) checkPath(want outcome, trace []string) {
	c.t.Helper()

	switch {
	case c.server == nil:
	case want == takesAnotherPath:
		if c.form.path.isIn(trace) {
			c.t.Fatalf("the request took the path %+v, which cannot handle this kind of sequence", c.form.path)
		}
	case !want.isError():
		if !c.form.path.isIn(trace) || (c.mustPark() && !slices.Contains(trace, parked)) {
			c.t.Fatalf("the request did not take the path %+v, or did not park; it called %q", c.form.path, trace)
		}
	// Replay and the cached response to a Query are learned only from a success. The other paths must reject the call
	// themselves, because a Bind message warms them.
	case want == denied && !c.form.has(replayed|simple):
		if !c.form.path.isIn(trace) {
			c.t.Fatalf("the request was denied before it reached the path %+v; it called %q", c.form.path, trace)
		}
	}
}

// mustPark reports whether every request of the form has to wait for the backend.
func (c *cell) mustPark() bool { return c.form.has(parks) && !c.kind.has(cached|temporary) && canPark }

// canPark reports whether this platform has the event loop. Without it, every wait blocks a goroutine.
const canPark = runtime.GOOS == "linux"

// callOnAnyPath is call for the states in which a session may leave the form's path.
func (c *cell) callOnAnyPath(want outcome, differences ...difference) {
	c.t.Helper()
	c.callAndTrace(warmUp, want, differences)
}

func (c *cell) callAndTrace(requests int, want outcome, differences []difference) (_ outcome, trace []string) {
	c.t.Helper()
	want, explained := c.expectation(want, differences)
	if want == restarts {
		c.next = c.first()
	}
	if c.form.path == fastByName && requests > 1 && c.status == 'I' && want != missing {
		// Make the session cache the response for another name.
		c.counts.values += uint64(len(c.ask(append(c.form.bind(0, []string{"other"}), &pgproto3.Sync{})).fields))
	}

	for i := 1; i <= requests; i++ {
		if c.server != nil {
			c.server.trace() // Only the last request's trace is kept.
			// A request that the session cache answers in part is not learned if the rest has to wait.
			c.server.slow.Store(c.mustPark() || (c.form.has(parks) && i == requests))
		}
		c.check(fmt.Sprint("request ", i), c.request(want.isError()), want, explained)
	}

	if c.server != nil {
		trace = c.server.traced()
		c.server.slow.Store(false)
	}

	return want, trace
}

// check compares a response with the expected error, or with the next values of the sequence.
func (c *cell) check(what string, r response, want outcome, explained string) {
	c.t.Helper()
	switch {
	case want.isError() && (r.code != string(want) || len(r.fields) > 0), !want.isError() && r.code != "":
		c.t.Fatalf("%s: got %q %s %s, want %s", what, r.fields, r.code, r.message, explained)
	case !want.isError():
		if err := c.accept(r.fields); err != nil {
			c.t.Fatalf("%s: %v; want %s", what, err, explained)
		}
	}
}

// request sends the form's request once.
func (c *cell) request(mayFail bool) response {
	c.t.Helper()
	in := c.form.request(&c.serial)
	if c.form.has(inBlock) && c.status == 'I' {
		c.exec("BEGIN")
		defer c.exec("COMMIT")
		return c.ask(in)
	}

	return c.try(in, mayFail)
}

// try sends messages. If they may fail, it protects an open transaction block with a savepoint.
func (c *cell) try(in messages, mayFail bool) response {
	c.t.Helper()
	if mayFail && c.status == 'T' {
		c.exec("SAVEPOINT try")
		defer c.exec("ROLLBACK TO try")
	}
	return c.ask(in)
}

// accept checks that the fields of a response are the next values of the sequence, and records them.
func (c *cell) accept(fields []string) error {
	values, err := c.form.values(fields)
	if err != nil {
		return err
	}

	for _, v := range values {
		position := v
		switch {
		case c.kind.has(shuffled):
			position = nineDigits.position(v)
		case c.kind.has(timed):
			at := timeEpoch.Add(time.Duration(v>>timeShift) * time.Millisecond)
			if at.Before(c.began.Add(-time.Second)) || at.After(time.Now().Add(time.Second)) {
				return fmt.Errorf("the value %d encodes the time %v", v, at)
			}
			c.next = max(c.next, v)
		}

		if position != c.next {
			return fmt.Errorf("got %d, in which %d has the position %d instead of %d", values, v, position, c.next)
		}

		c.next = position + 1
		c.last = v
		c.unaudited = append(c.unaudited, position)
		c.counts.values++
	}

	return nil
}

// hold sends the form's request, and returns its first allocation, which waits until the rule answers it.
func (c *cell) hold() *request {
	c.t.Helper()
	if c.form.has(inBlock) {
		c.begin()
	}

	r := c.server.hold(c.client, c.form.request(&c.serial))
	if c.mustPark() && !r.parks {
		c.t.Fatal("the session blocks, want it to park")
	}

	return r
}

// callBehindLock runs SQL that locks the sequence in another session, and sends the form's request. Once that request
// waits, it commits the other session's transaction.
func (c *cell) callBehindLock(sql string) {
	c.t.Helper()
	c.admin.exec("BEGIN; " + sql)

	if c.server != nil {
		defer c.hold().answer()
	} else {
		c.start(c.form.request(&c.serial))
		eventually(c.t, "the call waits for the lock", func() bool {
			return len(c.admin.exec("SELECT 1 FROM pg_locks WHERE NOT granted")) > 0
		})
	}

	c.admin.exec("COMMIT")
}

// receives checks the response to the request that hold or callBehindLock has sent.
func (c *cell) receives(want outcome) {
	c.t.Helper()
	if want == restarts {
		c.next = c.first()
	}
	c.check("the request that waited", c.finish(), want, string(want))
	c.commit()
}

// useUpCache sends requests until the session has returned all of its cached values.
func (c *cell) useUpCache() {
	c.t.Helper()
	for c.kind.has(cached) && (c.next-c.first())%cacheSize != 0 {
		c.check("using up the cache", c.request(false), continues, string(continues))
	}
}

func (c *cell) lastValue() outcome { return outcome(strconv.FormatInt(c.last, 10)) }

// shows checks the value or the SQLSTATE of an expression in the caller's session.
func (c *cell) shows(expression string, want outcome) {
	c.t.Helper()
	r := c.try(query("SELECT "+expression), want == undefined)
	if got := strings.Join(r.fields, " ") + r.code; got != string(want) {
		c.t.Fatalf("%s: got %s %s, want %s", expression, got, r.message, want)
	}
}

// exceedOneValuePerSecond sends requests until one waits for the quota, or until the session has received more values
// than the quota allows. The timeout only ends the wait: a slow machine cannot make this check fail.
func (c *cell) exceedOneValuePerSecond(want outcome, differences ...difference) {
	c.t.Helper()
	want, explained := c.expectation(want, differences)
	if want == limited {
		c.exec("SET statement_timeout = '5ms'")
	}

	var got outcome
	for began, received := time.Now(), 0; got == ""; {
		r := c.ask(c.form.request(&c.serial))
		values, _ := c.form.values(r.fields) // A canceled request returns too few values.
		received += len(values)
		switch elapsed := time.Since(began); {
		case float64(received) > 1+elapsed.Seconds():
			got = unlimited
		case r.code != "":
			got = outcome(r.code)
		case elapsed > wireclient.Timeout:
			got = "one value per second"
		}
	}

	if got != want {
		c.t.Fatalf("got %s, want %s", got, explained)
	}
}

// audited checks the audit records since the previous call. They must name the caller, and cover exactly the positions
// that it has received.
func (c *cell) audited(want outcome, differences ...difference) {
	c.t.Helper()
	want, explained := c.expectation(want, differences)
	var got, positions []int64
	if want == recorded {
		positions = c.unaudited
	}

	for _, r := range c.server.takeRecords() {
		if r.pid != c.key.ProcessID {
			c.t.Errorf("the record for %+v names session %d, want %d", r.block, r.pid, c.key.ProcessID)
		}
		for v := r.block.First; v <= r.block.Last; v++ {
			got = append(got, v)
		}
	}

	if !slices.Equal(got, positions) {
		c.t.Fatalf("the audit records cover %d, want %d: %s", got, positions, explained)
	}

	c.unaudited = nil
}

// counted closes all sessions, and compares the server's statistics with what the clients have seen.
func (c *cell) counted() {
	c.t.Helper()
	clients := []*client{c.client, c.admin}
	var got, want counts
	for _, each := range clients {
		each.terminate()
		n := each.counts
		want = counts{
			want.statements + n.statements,
			want.values + n.values,
			want.commits + n.commits,
			want.rollbacks + n.rollbacks,
		}
	}

	db, _ := c.server.Catalog().Database("postgres")
	statistics := c.server.Directory.Sessions.DatabaseStatistics(db.OID)
	got.statements, got.values = c.server.Directory.Sessions.Totals()
	got.commits = uint64(statistics.Commits)
	got.rollbacks = uint64(statistics.Rollbacks)

	if got != want {
		c.t.Fatalf("the server has counted %+v, want %+v", got, want)
	}
}
