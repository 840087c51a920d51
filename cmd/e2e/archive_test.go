package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
)

// forArchiveSites runs a test on a standalone server and on three nodes.
func forArchiveSites(t *testing.T, test func(*archiveSite)) {
	t.Parallel()
	for name, nodes := range map[string]int{"standalone": 1, "cluster": 3} {
		t.Run(name, func(t *testing.T) { test(newArchiveSite(t, nodes)) })
	}
}

// TestArchiveAttachAndMove attaches a running cluster, moves it to another PostgreSQL, restores it from there and
// detaches it.
func TestArchiveAttachAndMove(t *testing.T) {
	forArchiveSites(t, func(s *archiveSite) {
		s.create(s.initFlag())
		s.allocate()
		s.awaitCommand(`^0 healthy`, "health")
		s.expect(`^1 .*archive`, s.seqd("cluster", "detach", "--node", s.nodes[0].peer))
		s.roll("--archive", s.url)
		s.awaitAttached()
		s.expect(`^0 detached .*by then\.\n$`, s.seqd("cluster", "detach", "--node", s.nodes[0].peer))
		s.expect(`^1 .*(closed|detached)`, s.seqd("backup", "--archive", s.url, filepath.Join(s.t.TempDir(), "backup")))
		s.newPostgres()
		s.roll("--archive", s.url)
		s.awaitAttached()
		s.restore("--archive", s.url)
		s.expect(`^0 detached`, s.seqd("cluster", "detach", "--node", s.nodes[0].peer))
		s.roll()
		s.postgres("DROP TABLE seqd.seqd_archive")
		s.allocate()
		s.awaitCommand(`^0 healthy`, "health")
	})
}

// TestArchiveRevertedDisks also checks that a restore keeps the results of the first start, and does not repeat it.
func TestArchiveRevertedDisks(t *testing.T) {
	forArchiveSites(t, func(s *archiveSite) {
		password := filepath.Join(s.t.TempDir(), "password")
		must.OK(s.t, os.WriteFile(password, []byte("initial"), 0o600))
		flags := []string{"--archive", s.url, "--archive-margin=1000", "--password-file", password, s.initFlag()}
		s.create(flags...)
		s.allocate()
		s.awaitAttached()
		s.kill(s.nodes...)

		for _, n := range s.nodes {
			must.OK(s.t, seqdserver.SnapshotDisk(n.dir, n.dir+".copy"))
		}

		s.restartAll(flags...)
		s.allocate()
		s.loseDisks()

		for _, n := range s.nodes {
			must.OK(s.t, os.Rename(n.dir+".copy", n.dir))
		}

		s.restartAll(flags...)
		for _, n := range s.nodes {
			s.awaitWaiting(n, "fenced")
		}

		s.expect(`^1 .*fenced`, s.seqd("cluster", "detach", "--node", s.nodes[0].peer))
		s.stop(s.nodes[0])
		s.expect(`^1 .*(stop these nodes|The archive is the better source)`,
			s.seqd("cluster", "recover", "--dry-run", "--data-dir", s.nodes[0].dir))
		s.start(s.nodes[0], flags...)
		s.restore(flags...)
		s.awaitCommand("margin 1000,", "cluster", "status")
	})
}

// TestArchiveOutage stops PostgreSQL, restarts the nodes although the manual advises against it, and detaches them.
func TestArchiveOutage(t *testing.T) {
	forArchiveSites(t, func(s *archiveSite) {
		n := s.nodes[0]
		s.create("--archive="+s.url, s.initFlag())
		s.allocate()
		s.awaitAttached()
		must.OK(s.t, s.pg.Crash())
		s.awaitCommand(`^1 degraded.*archive`, "health")
		s.await(`58030`, func() string { return s.ask(n.sql, "SELECT nextval('invoices', 'other')") })
		s.record(s.sql(n.sql, "SELECT nextval('plain') FROM generate_series(1, 5000)"))

		for _, page := range []string{"/readyz", "/console", "/metrics", "/debug/pprof/cmdline"} {
			s.expect(`^200`, s.get(n, page))
		}

		s.sql(n.sql, "SELECT * FROM pg_settings")
		s.expect(`^0 `, s.seqd("cluster", "status", "--json", "--node", n.peer))

		for _, n := range s.nodes {
			s.stop(n)
		}

		s.restartAll("--archive", s.url)
		s.awaitWaiting(n, "archive")
		s.expect(`^200`, s.get(n, "/debug/pprof/cmdline"))
		s.stop(n)
		s.start(n, "--archive", s.url)
		s.awaitWaiting(n, "archive")
		s.expect(`^0 seqd: warning: the archive was not closed.*detached .*reverted or copied, .*#restore-procedure`,
			s.seqd("cluster", "detach", "--node", n.peer))
		s.allocate()
		must.OK(s.t, s.pg.Restart())
		s.postgres("DROP TABLE seqd.seqd_archive")
		s.awaitAttached()
	})
}

// TestArchivePasswordChange also starts with a wrong password.
func TestArchivePasswordChange(t *testing.T) {
	s := newArchiveSite(t, 1)
	file := filepath.Join(t.TempDir(), "pgpass")
	use := func(password string) { must.OK(t, os.WriteFile(file, []byte("*:*:*:seqd:"+password+"\n"), 0o600)) }
	use(archivePassword + "-wrong")
	s.restartAll("--archive", strings.Replace(s.url, ":"+archivePassword, "", 1)+"&passfile="+file, s.initFlag())
	s.awaitWaiting(s.nodes[0], "password authentication failed")
	s.expect(`^1 .*password authentication failed`, s.run(nil, "init", "--data-dir", s.nodes[0].dir))
	use(archivePassword)
	s.expect(`^0 .*created cluster`, s.run(nil, "init", "--data-dir", s.nodes[0].dir))
	s.allocate()
	s.postgres("ALTER ROLE seqd PASSWORD '" + archivePassword + "-new'")
	use(archivePassword + "-new")
	s.expect("t", s.postgres("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = 'seqd'"))
	s.allocate()
	s.awaitAttached()

	for _, args := range [][]string{
		{s.url}, {"--archive", s.url + "&sslmode=x"}, {"backup", "-", "--archive", s.url + "&sslmode=x"},
	} {
		s.expect(`^2 .*seqd: `, s.seqd(args...))
	}
}

// TestArchiveCopies makes a copy of a cluster in each of the three ways, none of which may affect the archive.
func TestArchiveCopies(t *testing.T) {
	s := newArchiveSite(t, 1)
	n, drill, plain := s.nodes[0], filepath.Join(t.TempDir(), "drill"), filepath.Join(t.TempDir(), "plain")
	s.expect(`^1 .*archive`, s.seqd("backup", "--archive", s.url, drill))
	s.create("--archive", s.url, s.initFlag())
	s.allocate()
	s.postgres("CREATE ROLE reader LOGIN PASSWORD '" + archivePassword + "' IN ROLE pg_read_all_data")
	s.expect(`^0 .*3 sequences.*from the archive`,
		s.seqd("backup", "--archive", strings.Replace(s.url, "seqd:", "reader:", 1), drill))
	s.expect(`^0 [^\n]*backed up the data .*from node`, s.seqd("backup", "--node", n.peer, plain))
	s.expect(`^0 .*3 sequences`, s.seqd("restore", plain, "--dry-run"))
	s.allocate()
	s.stop(n)
	s.await("^0$", func() string { return s.postgres("SELECT count(*) FROM pg_stat_activity WHERE usename = 'seqd'") })
	const contents = "SELECT number, checksum FROM seqd.seqd_archive ORDER BY 1"
	before := s.postgres(contents)

	rehearsed := newArchiveNode(t)
	restored := newArchiveNode(t)
	s.expect(`^0 .*If this was a rehearsal, it has succeeded`,
		s.seqd("restore", drill, "--skip=0", "--data-dir", rehearsed.dir))
	s.expect(`^0 .*requires --detach`, s.seqd("restore", plain, "--dry-run"))
	held := newArchiveNode(t)
	s.expect(`^0 `, s.seqd("restore", plain, "--detach", "--hold", "--data-dir", held.dir))
	s.start(held)

	s.await("^3$", func() string {
		return s.ask(held.sql, "SELECT count(*) FROM seqd.suspended_sequences WHERE cause = 'held'")
	})

	for _, command := range [][]string{
		{"restore", plain, "--data-dir", restored.dir}, {"cluster", "recover", "--yes", "--data-dir", n.dir},
	} {
		s.expect(`^1 .*#restore-procedure.*--detach\n`, s.seqd(command...))
		s.expect(`^0 .*does not cover the new cluster`, s.seqd(append(command, "--detach")...))
	}

	for node, above := range map[*archiveNode]string{rehearsed: "10000000", restored: "2", n: "2"} {
		s.start(node)
		s.await(`^failed: .*55000`, func() string { return s.ask(node.sql, "SELECT nextval('plain')") })
		s.sql(node.sql, "SELECT seqd.resume(s, 0) FROM unnest('{plain,events,invoices}'::regclass[]) s")
		s.sql(node.sql, "SELECT seqd.end_hold()")
		s.expect("^t$", s.sql(node.sql, "SELECT nextval('plain') > "+above))
	}

	if s.postgres(contents) != before {
		t.Error("a copy has changed the archive")
	}

	s.restore("--archive", s.url)

	// Replace the old cluster with a copy, as the warning describes.
	s.kill(n)
	s.postgres("DROP TABLE seqd.seqd_archive")
	s.nodes[0] = restored
	s.restartAll("--archive", s.url)
	s.awaitAttached()
}

// TestArchiveReplacedByItsBackup restores an archive through a backup file. If the operator forgets to drop the old
// table, the advice must not be to restore that.
func TestArchiveReplacedByItsBackup(t *testing.T) {
	s := newArchiveSite(t, 1)
	n, file := s.nodes[0], filepath.Join(t.TempDir(), "backup")
	s.create("--archive", s.url, s.initFlag())
	s.allocate()
	s.loseDisks()
	s.expect(`^0 `, s.seqd("backup", "--archive", s.url, file))
	s.expect(`^0 .*drop the table seqd_archive`, s.seqd("restore", file, "--data-dir", n.dir))
	s.start(n, "--archive", s.url)
	s.awaitCommand(`^2 .*If you have restored or recovered this cluster.*drop the table seqd_archive`, "health")
	s.postgres("DROP TABLE seqd.seqd_archive")
	s.awaitCommand(`archive: +attached`, "cluster", "status")
	s.awaitCommand(`^1 degraded: on hold`, "health")
}
