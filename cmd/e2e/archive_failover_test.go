package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
)

// TestArchiveAfterLossOfSite sets the archive up as the manual says, and restores it from a standby that
// lacks an invoice.
func TestArchiveAfterLossOfSite(t *testing.T) {
	s := newArchiveSite(t, 1)
	s.postgres("DROP SCHEMA seqd; DROP ROLE seqd; CREATE PUBLICATION everything FOR ALL TABLES")
	for statement := range strings.Lines(manual.Code(t, "docs/production.md", "2. Prepare the archive")[0]) {
		s.postgres(strings.Replace(statement, "secret", archivePassword, 1))
	}

	n, standby := s.nodes[0], pgserver.ForTest(t, pgserver.Options{Fsync: true})
	s.url = "postgres://seqd:" + archivePassword + "@" + s.pg.Addr() + "," + standby.Addr() + "/seqd"
	s.create("--archive", s.url, s.initFlag())
	s.allocate()
	must.OK(t, standby.Follow(s.pg))
	must.OK(t, standby.Shutdown())
	s.allocate()

	if strings.Contains(n.Tail(), "publication") {
		t.Error("the publication of another database is reported")
	}

	s.loseDisks()
	must.OK(t, s.pg.Crash())
	must.OK(t, standby.Restart())
	must.OK(t, standby.Promote())

	s.expect(`^0 seqd: warning: .*failed over`,
		s.seqd("backup", "--archive", s.url, filepath.Join(t.TempDir(), "backup")))
	s.restartAll("--archive", s.url)
	s.awaitWaiting(n, `on hold, because PostgreSQL has failed over.*add --complete`)
	s.expect(`^0 .*starts on hold.*timeline 1 to 2`,
		s.seqd("restore", "--data-dir", n.dir, "--from-archive", s.awaitWaiting(n, archiveRestoreHint)))
	s.awaitCommand(`^1 degraded.*hold`, "health")

	for _, call := range []string{"nextval('plain')", "nextval('invoices', 'acme', 'doc-3')"} {
		s.await(`^failed: .*55000`, func() string { return s.ask(n.sql, "SELECT "+call) })
	}

	s.sql(n.sql, "INSERT INTO sequence_keys VALUES ('invoices', 'acme', 2)")
	s.sql(n.sql, "SELECT seqd.resume(s, 1000000, 0) FROM unnest('{plain,events,invoices}'::regclass[]) s")
	s.sql(n.sql, "SELECT seqd.end_hold()")
	s.allocate()
}

func TestArchiveWarnsOfPublication(t *testing.T) {
	s := newArchiveSite(t, 1)
	s.postgres("CREATE PUBLICATION everything FOR ALL TABLES")
	s.create("--archive", s.url, s.initFlag())
	s.allocate()
	s.await(`WARN.*a publication includes.*everything`, s.nodes[0].Tail)
	s.awaitAttached()
}
