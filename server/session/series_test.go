package session_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/testskip"
)

// seriesForm is a way to fetch values of the sequence s. In sql and args, # stands for their number.
type seriesForm struct {
	sql   string
	args  string   // The parameters, separated by spaces.
	types []uint32 // The types that the client declares for them.
}

// isArray reports whether the form returns all values in one row.
func (f seriesForm) isArray() bool { return strings.Contains(f.sql, "array_agg") }

// bind returns the messages that create a portal for count values.
func (f seriesForm) bind(portal string, count int) messages {
	counted := strings.NewReplacer("#", strconv.Itoa(count))
	bind := &pgproto3.Bind{DestinationPortal: portal}
	for arg := range strings.FieldsSeq(counted.Replace(f.args)) {
		if arg == "NULL" {
			bind.Parameters = append(bind.Parameters, nil)
		} else {
			bind.Parameters = append(bind.Parameters, []byte(arg))
		}
	}

	return messages{&pgproto3.Parse{Query: counted.Replace(f.sql), ParameterOIDs: f.types}, bind}
}

// fetchAll returns the messages that fetch count values at once.
func (f seriesForm) fetchAll(count int) messages {
	return append(f.bind("", count), &pgproto3.Execute{}, &pgproto3.Sync{})
}

const boundSeries = "SELECT nextval($1) FROM generate_series(1, $2)"

var seriesForms = []seriesForm{
	{sql: "SELECT nextval('s') FROM generate_series(1, #)"},
	{sql: "SELECT nextval('s'::varchar) FROM generate_series(1, #)"},
	{boundSeries, "s #", nil},
	{boundSeries, "public.S #", []uint32{pgtype.TextOID, pgtype.Int2OID}},
	{boundSeries, "s #", []uint32{pgtype.VarcharOID, pgtype.Int4OID}},
	{boundSeries, `"s" #`, []uint32{pgtype.VarcharOID, pgtype.Int8OID}},
	{"SELECT nextval($1::regclass) FROM generate_series(1, $2::int)", "s #", []uint32{pgtype.TextOID, pgtype.Int8OID}},
	{"SELECT nextval('s') FROM generate_series(0, $1::bigint - 1)", "#", []uint32{pgtype.Int2OID}},
	{"SELECT nextval('s') FROM generate_series($1, 1, $2)", "# -1", []uint32{pgtype.Int8OID, pgtype.Int2OID}},

	{sql: "SELECT nextval('s')::text FROM generate_series(1, #)"},
	{sql: "SELECT nextval('s')::float8::varchar FROM generate_series(1, #)"},
	{"SELECT nextval($1)::numeric FROM generate_series(1, $2)", "s #", []uint32{pgtype.VarcharOID, pgtype.Int2OID}},
	{sql: "SELECT array_agg(nextval('s')) FROM generate_series(1, #)"},
	{"SELECT array_agg(nextval($1)::text) FROM generate_series(1, $2)", "s #", []uint32{pgtype.TextOID}},
}

// seriesRun is one scenario for one form, on either server.
type seriesRun struct {
	*client
	probe *probe // Nil on PostgreSQL.
}

// check sends messages, and compares the values, the SQLSTATE and the number of requests to the backend.
func (r seriesRun) check(in messages, want []string, code outcome, requests int64) {
	r.t.Helper()
	if r.probe != nil {
		r.probe.requests.Store(0)
	}

	got := r.ask(in)
	values := strings.Fields(strings.NewReplacer("{", "", ",", " ", "}", "").Replace(strings.Join(got.fields, " ")))
	if !slices.Equal(values, want) || got.code != string(code) {
		r.t.Fatalf("got %v %s %s, want %v %s", values, got.code, got.message, want, code)
	}
	if r.probe != nil && r.probe.requests.Load() != requests {
		r.t.Fatalf("%d values took %d requests, want %d", len(want), r.probe.requests.Load(), requests)
	}
}

// usedUpTo checks that the session has received the last value that the sequence has allocated.
func (r seriesRun) usedUpTo(last int) {
	r.t.Helper()
	got := r.exec("SELECT currval('s'), lastval(), last_value FROM s")
	if want := slices.Repeat(numbers(last, last), 3); !slices.Equal(got, want) {
		r.t.Fatalf("currval, lastval and last_value are %v, want %v", got, want)
	}
}

func numbers(first, last int) (list []string) {
	for n := first; n <= last; n++ {
		list = append(list, strconv.Itoa(n))
	}
	return list
}

var seriesScenarios = map[string]func(r seriesRun, f seriesForm){
	"one request for each 512 values": func(r seriesRun, f seriesForm) {
		for i := range warmUp {
			r.check(f.fetchAll(100), numbers(100*i+1, 100*i+100), "", 1)
		}

		r.check(f.fetchAll(0), nil, "", 0)
		r.check(f.fetchAll(1025), numbers(301, 1325), "", 3)
		r.usedUpTo(1325)
	},
	"CACHE rounds each request up": func(r seriesRun, f seriesForm) {
		r.exec("ALTER SEQUENCE s CACHE 20")
		r.check(f.fetchAll(1025), numbers(1, 1025), "", 2)
		r.check(f.fetchAll(15), numbers(1026, 1040), "", 0)
		r.check(f.fetchAll(1), numbers(1041, 1041), "", 1)
	},
	"one request for each fetch": func(r seriesRun, f seriesForm) {
		fetch := messages{&pgproto3.Execute{Portal: "p", MaxRows: 4}, &pgproto3.Sync{}}
		r.exec("BEGIN")
		r.check(append(f.bind("p", 14), &pgproto3.Sync{}), nil, "", 0)
		if f.isArray() {
			r.check(fetch, numbers(1, 14), "", 1)
			return
		}

		r.check(fetch, numbers(1, 4), "", 1)
		r.usedUpTo(4)
		r.check(query("SELECT nextval('s')"), numbers(5, 5), "", 1)
		r.check(fetch, numbers(6, 9), "", 1)
		r.check(query("FETCH 1 FROM p"), numbers(10, 10), "", 1)
		r.usedUpTo(10)
	},
	"exhausted in the middle": func(r seriesRun, f seriesForm) {
		r.exec("ALTER SEQUENCE s MAXVALUE 7")
		want := numbers(1, 7)
		if f.isArray() {
			want = nil
		}

		r.check(f.fetchAll(10), want, exhausted, 2)
		r.usedUpTo(7)
	},
	"descending with CYCLE": func(r seriesRun, f seriesForm) {
		r.exec("ALTER SEQUENCE s INCREMENT -2 MAXVALUE 5 RESTART 3 CYCLE")
		r.check(f.fetchAll(6), strings.Fields("3 1 5 3 1 5"), "", 3)
		r.usedUpTo(5)
	},
}

// textSeries lists forms whose name has the type text. Unlike a regclass, it is resolved again after each change.
var textSeries = []seriesForm{
	{boundSeries, "s #", []uint32{pgtype.VarcharOID}},
	{sql: "SELECT nextval('s'::text)::text FROM generate_series(1, #)"},
}

var changesOfName = []struct {
	sql  string
	want []string
	code outcome
}{
	{sql: "CREATE SCHEMA front; CREATE SEQUENCE front.s START 50; SET search_path = front", want: numbers(50, 51)},
	{sql: "ALTER SEQUENCE s RENAME TO renamed; CREATE SEQUENCE s START 50", want: numbers(50, 51)},
	{sql: "DROP SEQUENCE s; CREATE SEQUENCE s START 50", want: numbers(50, 51)},
	{sql: "ALTER SEQUENCE s RENAME TO renamed", code: missing},
}

// unusualSeries lists statements whose errors or results would change if they took blocks carelessly. Afterward, next
// is the next value of the sequence, which starts three values below the largest integer.
var unusualSeries = []struct {
	form seriesForm
	want string // The values, separated by spaces.
	code outcome
	next int
}{
	{form: seriesForm{boundSeries, "s NULL", nil}},
	{form: seriesForm{boundSeries, "NULL 3", nil}},
	{form: seriesForm{boundSeries, "NULL 3", []uint32{pgtype.TextOID}}},
	{form: seriesForm{boundSeries, "nothing 0", []uint32{pgtype.TextOID}}},
	{form: seriesForm{boundSeries, "nothing 3", []uint32{pgtype.TextOID}}, code: missing},
	{form: seriesForm{boundSeries, "1259 3", []uint32{pgtype.TextOID}}, code: missing}, // As text, it is not an OID.
	{form: seriesForm{boundSeries, "pg_class 3", []uint32{pgtype.TextOID}}, code: "42809"},
	{form: seriesForm{boundSeries, `"s 3`, []uint32{pgtype.VarcharOID}}, code: "42602"},
	{form: seriesForm{"SELECT nextval('s') FROM generate_series(1, 3, $1)", "0", []uint32{pgtype.Int2OID}}, code: "22023"},
	{form: seriesForm{"SELECT nextval('s') FROM generate_series($1, $2::int)", "1 4294967297",
		[]uint32{pgtype.Int4OID, pgtype.Int8OID}}, code: "22003"},
	{form: seriesForm{sql: "SELECT nextval('s')::int - 2147483644 FROM generate_series(1, 9)"},
		want: "0 1 2 3", code: "22003", next: 5},
	{form: seriesForm{sql: "SELECT array_agg(nextval('s')::int) FROM generate_series(1, 9)"}, code: "22003", next: 5},
	{form: seriesForm{sql: "SELECT array_agg(nextval('s')::text::bool) FROM generate_series(1, 9)"},
		code: "22P02", next: 1},
	{form: seriesForm{sql: "SELECT array_agg(nextval('s')) FILTER (WHERE g = 2) FROM generate_series(1, 9) g"},
		want: "2147483644", next: 1},
	{form: seriesForm{sql: "SELECT array_agg(nextval('s') ORDER BY 1 / (g - 3)) FROM generate_series(1, 9) g"},
		code: "22012", next: 3},
}

// checkSeries runs all scenarios with a new sequence each. The probe is nil on PostgreSQL.
func checkSeries(t *testing.T, c *client, p *probe) {
	run := func(name string, scenario func(r seriesRun)) {
		t.Run(name, func(t *testing.T) {
			c.t = t
			c.exec("ROLLBACK; DROP SEQUENCE IF EXISTS s; CREATE SEQUENCE s")
			scenario(seriesRun{c, p})
		})
	}

	for _, f := range seriesForms {
		for name, scenario := range seriesScenarios {
			run(fmt.Sprint(name, "/", f), func(r seriesRun) { scenario(r, f) })
		}
	}

	for _, f := range textSeries {
		for _, c := range changesOfName {
			run(fmt.Sprint(c.sql, "/", f), func(r seriesRun) {
				fetch := messages{&pgproto3.Execute{Portal: "p", MaxRows: 2}, &pgproto3.Sync{}}
				r.exec("BEGIN")
				r.check(append(f.bind("p", 9), fetch...), numbers(1, 2), "", 1)
				r.exec(c.sql)
				r.check(fetch, c.want, c.code, 0) // An uncommitted sequence needs no request.
			})
		}
	}

	for _, u := range unusualSeries {
		run(fmt.Sprint(u.form), func(r seriesRun) {
			const start = 1<<31 - 4
			r.exec(fmt.Sprint("ALTER SEQUENCE s RESTART ", start))
			r.check(u.form.fetchAll(0), strings.Fields(u.want), u.code, int64(u.next))
			r.check(query("SELECT nextval('s')"), numbers(start+u.next, start+u.next), "", 1)
		})
	}
}

func TestSeries(t *testing.T) {
	server := startServer(t)
	checkSeries(t, logIn(t, server.Pipe()), server.probe)
}

// A repeated statement must follow its name like a new one. In PostgreSQL, the DROP would wait for the statement.
func TestRepeatedSeriesFollowsItsName(t *testing.T) {
	const count = 20_000 // The rows exceed the output buffer, so the statement waits for its client.
	server := startServer(t)
	c := logIn(t, server.Pipe())
	c.exec("CREATE SEQUENCE s")

	fetch := textSeries[0].fetchAll(count)
	for range warmUp {
		c.must(fetch)
	}

	c.start(fetch)
	_, err := c.frontend.Receive() // The server is now blocked in its first write.
	must.OK(t, err)

	logIn(t, server.Pipe()).exec("DROP SEQUENCE s; CREATE SEQUENCE s INCREMENT -1")

	got := c.finish()
	if got.code != "" || len(got.fields) != count || !strings.HasPrefix(got.fields[count-1], "-") {
		t.Fatalf("got %d rows %s %s, want %d that end with the new sequence", len(got.fields), got.code, got.message, count)
	}
}

// TestSeriesOnPostgres checks the expectations of TestSeries.
func TestSeriesOnPostgres(t *testing.T) {
	testskip.Slow(t, testskip.NeedsPostgres)
	checkSeries(t, connect(t, pgserver.ForTest(t, pgserver.Options{}).Addr()), nil)
}
