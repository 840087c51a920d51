package timeorder

import (
	"fmt"
	"io"
	"math"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

func TestStatements(t *testing.T) {
	t.Parallel()

	s, c := start(t, seqdserver.Options{})
	c.Exec(createEvents)
	o := &observer{}
	o.everyWay(c)
	c.Exec("SELECT setval('events', last_value) FROM events")
	o.next(c, nextval)
	c.Exec("ALTER SEQUENCE events RESTART")
	time.Sleep(2 * time.Millisecond)
	o.next(c, nextval)

	n := sqltest.Value[int64](c, "SELECT values_given FROM seqd.stat_sequences()")
	if n != o.count || sqltest.Value[int64](c, skipped) != 0 {
		t.Errorf("the statistics count %d values and %d skipped, want %d and 0",
			n, sqltest.Value[int64](c, skipped), o.count)
	}

	at := sqltest.Value[time.Time](c, "SELECT ends_at FROM seqd.stat_sequences()")
	want := time.UnixMilli(twitterEpoch + 1<<41)
	if !at.Equal(want) {
		t.Errorf("ends_at is %v, want %v", at, want)
	}

	c.Exec("BEGIN; ALTER SEQUENCE events INCREMENT 50")
	from := o.last
	o.everyWay(c)
	c.Exec("COMMIT")
	o.everyWay(c)

	if (o.last-from)%50 != 0 {
		t.Errorf("%d and %d are not a whole number of increments apart", from, o.last)
	}

	c.Exec("CREATE DATABASE branch TEMPLATE postgres")
	branch := *o
	branch.next(sqltest.Connect(t, strings.Replace(s.DSN(), "/postgres?", "/branch?", 1)), nextval)

	c.Exec("SECURITY LABEL FOR seqd ON SEQUENCE events IS NULL")
	if v := sqltest.Value[int64](c, nextval); v != o.last+50 {
		t.Errorf("without the label, %d follows %d, want a step of 50", v, o.last)
	}

	c.Exec("SECURITY LABEL FOR seqd ON SEQUENCE events IS 'values=time epoch=1288834974657 shift=22'")
	time.Sleep(2 * time.Millisecond)
	o.next(c, nextval)

	c.Exec(strings.Replace(createEvents, "CREATE", "CREATE TEMPORARY", 1))
	(&observer{}).everyWay(c)
	if !sqltest.Value[bool](c, "SELECT seqd.time_of('events', nextval('events')) > now() - interval '1 minute'") {
		t.Error("time_of does not work for a temporary sequence")
	}
}

func TestFunctions(t *testing.T) {
	t.Parallel()

	_, c := start(t, seqdserver.Options{})
	c.Exec(createEvents + `; CREATE SEQUENCE plain; CREATE TABLE log (id bigint PRIMARY KEY); CREATE ROLE app;
		CREATE SEQUENCE narrow; SECURITY LABEL FOR seqd ON SEQUENCE narrow IS 'values=time shift=8'`)

	v := sqltest.Value[int64](c, nextval)
	if at := sqltest.Value[time.Time](c, "SELECT seqd.time_of('events', $1)", v); !at.Equal(decodeSnowflake(v)) {
		t.Errorf("time_of(%d) = %v, want %v", v, at, decodeSnowflake(v))
	}

	for at, want := range map[string]int64{
		"2010-11-04 01:42:54.657 UTC":    0,
		"2010-11-04 01:42:54.658999 UTC": 1 << 22,
		"2010-11-04 01:42:54.6569 UTC":   -1 << 22,
		"1999-12-31 23:59:59.9999 UTC":   (946684799999 - twitterEpoch) << 22,
		"infinity":                       math.MaxInt64,
		"-infinity":                      math.MinInt64,
		"9999-01-01":                     math.MaxInt64,
		"1000-01-01":                     math.MinInt64,
	} {
		if got := sqltest.Value[int64](c, "SELECT seqd.value_at('events', '"+at+"')"); got != want {
			t.Errorf("value_at(%s) = %d, want %d", at, got, want)
		}
	}

	c.WantCode("SELECT seqd.time_of('narrow', 9223372036854775807)", "22008")
	c.WantCode("SELECT seqd.time_of('plain', 1)", "55000")
	c.WantCode("SELECT seqd.value_at('log', now())", "42809")
	c.WantCode("SELECT seqd.value_at(4000000, now())", "XX000") // like nextval in PostgreSQL

	// The division fails for the row 0, unless the index scan starts after that row.
	c.Exec("INSERT INTO log SELECT generate_series(0, 2000); INSERT INTO log VALUES (nextval('events'))")
	const recent = "SELECT count(*) FROM log WHERE 1 / id >= 0 AND id >= seqd.value_at('events', now() - interval '1 hour')"
	if n := sqltest.Value[int64](c, recent); n != 1 {
		t.Errorf("%d recent rows, want 1", n)
	}

	c.Exec("SET ROLE app")
	c.WantCode("SELECT seqd.time_of('events', 1)", "42501")
	c.WantCode("SELECT seqd.value_at('events', now())", "42501")
	c.Exec("RESET ROLE; GRANT USAGE ON SEQUENCE events TO app; SET ROLE app")
	c.Exec("BEGIN READ ONLY; SELECT seqd.time_of('events', 1), seqd.value_at('events', now()); COMMIT")
}

func TestAudit(t *testing.T) {
	t.Parallel()

	_, c := start(t, seqdserver.Options{})
	c.Exec("CREATE SEQUENCE events; SECURITY LABEL FOR seqd ON SEQUENCE events IS 'values=time audit=blocks'")
	values := sqltest.Value[[]int64](c,
		"SELECT array_agg(nextval('events') + length(pg_sleep(0.002)::text)) FROM generate_series(1, 3)")
	for _, v := range values {
		got := sqltest.Value[string](c, "SELECT outcome || ' ' || (last - first) FROM seqd.who('events', $1)", v)
		if got != "given 0" {
			t.Errorf("seqd.who(%d) = %s, want \"given 0\"", v, got)
		}
	}

	got := sqltest.Value[string](c, "SELECT outcome FROM seqd.who('events', $1)", values[0]+1)
	if !strings.HasPrefix(got, "skipped to follow the clock") {
		t.Errorf("seqd.who of a value that was skipped to follow the clock: unexpected outcome %s", got)
	}

	got = sqltest.Value[string](c, "SELECT outcome FROM seqd.who('events', $1)", values[0]-1)
	if !strings.HasPrefix(got, "not known") {
		t.Errorf("seqd.who of a value before the first allocation record: got %s, want \"not known\"", got)
	}
}

func TestAheadOfClockMetric(t *testing.T) {
	t.Parallel()

	port := ports.AddrForTest(t)
	_, c := start(t, seqdserver.Options{Args: []string{"--admin-listen", port}})
	c.Exec(createEvents)
	c.Exec("SELECT setval('events', seqd.value_at('events', now() + interval '1 hour')), nextval('events')")
	c.Exec("SELECT * FROM seqd.stat_sequences()") // Bring the statistics up to date.
	response, err := http.Get(fmt.Sprintf("http://%s/metrics", port))
	must.OK(t, err)
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	must.OK(t, err)
	if !regexp.MustCompile(`(?m)^seqd_sequence_ahead_of_clock_seconds\{.*sequence="events"\} 3[3-6]\d\d`).Match(text) {
		t.Errorf("no sequence is an hour ahead of the clock: %s",
			regexp.MustCompile(`(?m)^seqd_sequence_.*`).FindAll(text, -1))
	}
}
