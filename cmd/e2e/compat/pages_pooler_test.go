package compat

import (
	"strconv"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/bouncer"
	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestProgramsBehindPgBouncer lets all programs share one session of seqd, through PgBouncer in transaction mode with
// the manual's settings. It then stops seqd. Each program must give up, although its driver stops the wall clock.
func TestProgramsBehindPgBouncer(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)
	t.Parallel()

	s := startSite(t, pgserver.ForTest(t, pgserver.Options{}), ownBlocks)
	pooled := s.startPgBouncer(t)

	var drivers []*driver
	for _, a := range applications {
		a.require(t)
		drivers = append(drivers, a.start(t, s, "app"))
	}
	for _, d := range drivers {
		d.output(t)
	}

	const calls = 12 // psycopg and JDBC would prepare a statement after five.
	var probes []*probe
	for i, d := range drivers {
		p := d.probe(t, s, applications[i].item())
		p.use("pooled", uncached)
		for range calls {
			p.wantFreshID()
		}

		probes = append(probes, p)
		if left := sqltest.Column[string](pooled, "SELECT statement FROM pg_prepared_statements"); len(left) > 0 {
			t.Fatalf("%s has left prepared statements in the shared session: %q", p.item, left)
		}
	}

	sqltest.Connect(t, s.shop).Exec("SELECT ids.next('orders'), ids.next('orders', 10)")

	must.OK(t, s.seqd.Stop())
	for i, d := range drivers { // They wait at the same time, because each takes 15 seconds.
		d.send(t, probes[i].item, probes[i].sequence)
	}
	for i, d := range drivers {
		if got := d.output(t); !strings.Contains(got, "seqd is unavailable") {
			t.Errorf("%s printed %q without seqd, want that it is unavailable", probes[i].item, got)
		}
	}
}

// startPgBouncer puts a pool of one session between seqd and the examples, and returns a connection to that pool.
func (s *site) startPgBouncer(t *testing.T) *sqltest.Conn {
	host, seqdPort := s.seqd.HostPort()
	server, err := strconv.Atoi(seqdPort)
	must.OK(t, err)

	recipes := manual.Blocks(manual.Section(t, "docs/clusters.md", "Clients and load balancers"))
	port := strconv.Itoa(bouncer.ForTest(t, server, "transaction", 1, recipes[1].Commands...).Port)
	s.route(port)
	sqltest.Connect(t, s.shop).Exec("ALTER SERVER seqd OPTIONS (SET port '" + port + "')")

	return sqltest.Connect(t, "host="+host+" port="+port+" user=app dbname=ids default_query_exec_mode=exec")
}
