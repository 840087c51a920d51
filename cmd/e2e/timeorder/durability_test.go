package timeorder

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

const skipped = "SELECT skipped FROM seqd.stat_sequences() WHERE sequencename = 'events'"

func TestCluster(t *testing.T) {
	t.Parallel()

	cluster := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{DataDir: t.TempDir()})
	leader, err := cluster.Leader()
	must.OK(t, err)
	follower := sqltest.Connect(t, cluster.DSN((leader+1)%3))
	follower.Exec(createEvents)
	term, err := cluster.Term(leader)
	must.OK(t, err)

	// A busy machine can cause an election, after which the values are up to a second ahead.
	o := &observer{ahead: time.Second}
	worst := time.Duration(0)
	for i := range 3 {
		o.everyWay(sqltest.Connect(t, cluster.DSN(i)))
		worst = max(worst, time.Until(decodeSnowflake(o.last)))
	}

	if now, err := cluster.Term(leader); err == nil && now == term && worst > 0 {
		t.Errorf("a value was %v ahead of the clock without a failover", worst)
	}

	must.OK(t, cluster.Kill9(leader))
	o.everyWay(follower)
	if n := sqltest.Value[int64](follower, skipped); n != 0 {
		t.Errorf("%d values count as skipped after a failover", n)
	}

	// The default is four times the largest reservation of a plain sequence, but at least 4096.
	follower.Exec("CREATE SEQUENCE plain")
	follower.Exec("SELECT nextval('plain')")
	out, err := cluster.Command((leader+1)%3, "skip")
	must.OK(t, err)

	if n := sqltest.Value[int64](follower, "SELECT nextval('plain')"); n > 5000 {
		t.Errorf("the reservations of the time-ordered sequence raised the default skip to %d:\n%s", n, out)
	}

	o.ahead += 2 * time.Millisecond
	o.next(follower, nextval)
}

func TestCrashAndRestore(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	t.Parallel()

	dir := t.TempDir()
	port := ports.AddrForTest(t)
	s, c := start(t, seqdserver.Options{DataDir: filepath.Join(dir, "old"), Args: []string{"--cluster-listen", port}})
	c.Exec(createEvents)
	o := &observer{}
	o.everyWay(c)

	o.ahead = time.Second // The limit holds however often the server crashes.
	for range 3 {
		must.OK(t, s.Kill9())
		must.OK(t, s.Restart())
		c = sqltest.Connect(t, s.DSN())
		o.next(c, nextval)
	}

	backup := filepath.Join(dir, "backup")
	seqdserver.RunForTest(t, "backup", backup, "--node", port)
	time.Sleep(1100 * time.Millisecond) // Allocate values beyond the reservation that the backup contains.
	o.ahead = 0
	o.everyWay(c)
	must.OK(t, s.Kill9())

	for i, args := range [][]string{{"--skip", "0"}, nil} {
		restored := filepath.Join(dir, "new"+string(rune('0'+i)))
		out := seqdserver.RunForTest(t, append([]string{"restore", backup, "--data-dir", restored}, args...)...)
		if strings.Contains(out, "CHECK MANUALLY:") {
			t.Errorf("restore %v:\n%s", args, out)
		}
		s, c = start(t, seqdserver.Options{DataDir: restored})
		sqltest.EndHold(t, s.DSN())
		o.everyWay(c)
		o.ahead = time.Second // By default, a restore allows for the reserved second.
	}
}

func TestDump(t *testing.T) {
	t.Parallel()

	pg := pgserver.ForTest(t, pgserver.Options{})
	run := func(input, program string, args ...string) string {
		out, err := pgserver.Run(t, input, program, args...)
		must.OK(t, err)
		return out
	}

	source, c := start(t, seqdserver.Options{})
	c.Exec(createEvents)
	o := &observer{}
	o.next(c, nextval)
	dumped := o.last
	dump := pgserver.Dump(t, source.DSN())

	target, c := start(t, seqdserver.Options{})
	run(dump, "psql", "-X", "-v", "ON_ERROR_STOP=1", target.DSN())
	if last := sqltest.Value[int64](c, "SELECT last_value FROM events"); last != dumped {
		t.Errorf("the loaded sequence is at %d, want %d", last, dumped)
	}

	o.next(c, nextval)

	run(dump, "psql", "-X", pg.DSN("postgres"))
	if v := sqltest.Value[int64](sqltest.Connect(t, pg.DSN("postgres")), nextval); v != dumped+1 {
		t.Errorf("PostgreSQL continues at %d, want %d", v, dumped+1)
	}
}
