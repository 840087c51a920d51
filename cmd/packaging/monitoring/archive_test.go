package monitoring

import (
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// archiveFails gives an existing server an archive that it may not create at first. It then stops PostgreSQL.
func archiveFails(j *job) {
	pg := pgserver.ForTest(j, pgserver.Options{Fsync: true})
	superuser := sqltest.Connect(j, pg.DSN("postgres"))
	superuser.Exec("CREATE ROLE guest LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC")
	s := j.serveCopy(j.newCluster(), "--archive", "postgres://guest@"+pg.Addr()+"/postgres")
	j.fires(alert{"SeqdArchiveDetached", "is not attached to its archive"}, alert{
		"SeqdArchiveProblem",
		"has a problem with the archive",
	})
	superuser.Exec("GRANT CREATE ON SCHEMA public TO guest")
	sqltest.Connect(j, s.DSN()).Exec("CREATE SEQUENCE s")
	j.repeat(s.DSN(), "SELECT nextval('s')")
	j.silent()
	must.OK(j, pg.Shutdown())
	j.fires(alert{"SeqdArchiveUnavailable", `has archived nothing for .*s; the margin lasts another \d+d .*`})
	must.OK(j, pg.Restart())
}
