package e2e

import (
	"fmt"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/haproxy"
	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// TestArchiveFollowsProxy moves the URL's only address while the old primary accepts writes, and then moves it back to
// a server that is still a standby.
func TestArchiveFollowsProxy(t *testing.T) {
	s := newArchiveSite(t, 1)
	first, second := s.pg, pgserver.ForTest(t, pgserver.Options{Fsync: true})
	proxy := haproxy.ForTest(t, first.Port)
	s.url = strings.Replace(s.url, first.Addr(), fmt.Sprint("127.0.0.1:", proxy.Port), 1)
	s.create("--archive", s.url, s.initFlag())
	s.allocate()

	must.OK(t, second.Follow(first))
	must.OK(t, second.Promote())
	s.allocate()
	tip := s.sql(second.Addr(), "SELECT max(number) FROM seqd.seqd_archive")
	must.OK(t, proxy.Move(second.Port))
	s.await("^t$", func() string { return s.sql(second.Addr(), "SELECT max(number) > "+tip+" FROM seqd.seqd_archive") })

	must.OK(t, first.Follow(second))
	must.OK(t, proxy.Move(first.Port))
	must.OK(t, second.Shutdown())
	s.awaitCommand(`^1 degraded.*is a standby`, "health")
	must.OK(t, first.Promote())
	s.allocate()
	s.awaitCommand(`^0 healthy`, "health")
}

// TestArchiveWrongPasswordStopsRollingRestart also checks that seqd health gives the reason only once.
func TestArchiveWrongPasswordStopsRollingRestart(t *testing.T) {
	s := newArchiveSite(t, 3)
	s.create("--archive", s.url, s.initFlag())
	s.allocate()

	n := s.nodes[2]
	s.stop(n)
	s.start(n, "--archive", strings.Replace(s.url, archivePassword, "mistyped", 1))
	s.await(`^503 .*authentication failed`, func() string { return s.get(n, "/readyz") })

	report := s.awaitCommand(`^1 degraded.*cannot serve.*authentication failed.*`, "health")
	if strings.Count(report, "authentication failed") != 1 {
		t.Error(report)
	}
}

// TestArchiveWithoutSuperuser follows the manual as the administrator of a managed service.
func TestArchiveWithoutSuperuser(t *testing.T) {
	t.Parallel()

	for version, bin := range map[string]func(testing.TB) string{"15": pgserver.Require, "18": pgserver.Require18} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()

			pg := pgserver.ForTest(t, pgserver.Options{Bin: bin(t), Fsync: true})
			s := &archiveSite{t: t, pg: pg, nodes: []*archiveNode{newArchiveNode(t)}, seen: map[string]bool{}}
			s.postgres("CREATE ROLE admin LOGIN CREATEDB CREATEROLE")

			admin := "postgres://admin@" + pg.Addr()
			for statement := range strings.Lines(manual.Code(t, "docs/production.md", "2. Prepare the archive")[0]) {
				sqltest.Run(t, admin+"/postgres", statement)
			}

			s.url = "postgres://seqd@" + pg.Addr() + "/seqd"
			s.create("--archive", s.url, s.initFlag())
			s.allocate()
			s.restore("--archive", s.url)

			s.expect(`^0 detached`, s.seqd("cluster", "detach", "--node", s.nodes[0].peer))
			sqltest.Run(t, admin+"/seqd", "DROP TABLE seqd_archive")
			s.awaitAttached()
		})
	}
}
