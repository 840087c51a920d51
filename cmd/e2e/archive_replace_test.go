package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

// These tests restore a file beside waiting servers that name an archive. No step restarts a server.

const dropArchive = "DROP TABLE seqd.seqd_archive"

// loseAfterBackup takes a backup before the cluster attaches, loses all disks, and starts the empty nodes. It returns
// the arguments of the restore, and those of seqd advance.
func (s *archiveSite) loseAfterBackup() (restore, advance []string) {
	dir := s.t.TempDir()
	backup, ids, schema := filepath.Join(dir, "backup"), filepath.Join(dir, "ids.yaml"), filepath.Join(dir, "init.sql")
	first, last := s.nodes[0], s.nodes[len(s.nodes)-1]
	must.OK(s.t, os.WriteFile(schema, []byte("CREATE SEQUENCE plain; SELECT nextval('plain')"), 0o600))
	must.OK(s.t, os.WriteFile(ids, fmt.Appendf(nil, `seqd: postgres://postgres@%s/postgres
databases:
  app: %s
sequences:
  plain:
    keys: none
    queries:
      app: SELECT id FROM orders
`, last.sql, s.pg.DSN("postgres")), 0o600))

	s.create("--init", schema)
	s.awaitCommand(`^0 healthy`, "health")
	s.expect(`^0 `, s.seqd("backup", "--node", first.peer, backup))
	s.restartAll("--archive", s.url)
	s.awaitAttached()
	s.sql(first.sql, "SELECT setval('plain', 50000000)")
	s.postgres("CREATE TABLE orders (id bigint PRIMARY KEY); INSERT INTO orders VALUES (50000000)")

	s.loseDisks()
	s.restartAll("--archive", s.url)
	for _, n := range s.nodes {
		s.await(archiveRestoreHint, func() string { return s.seqd("health", "--node", n.peer) })
	}

	return []string{"restore", backup, "--data-dir", first.dir}, []string{"advance", ids, "--resume"}
}

// finishRestore checks the hold, ends it, and checks that the cluster has a new archive.
func (s *archiveSite) finishRestore(advance []string) {
	s.t.Helper()
	s.expect(`^failed: .*55000`, s.ask(s.nodes[0].sql, "SELECT nextval('plain')"))
	s.expect(`^0 `, s.run(nil, advance...))
	for _, n := range s.nodes {
		s.expect("^t$", s.sql(n.sql, "SELECT nextval('plain') > 50000000"))
	}
	s.awaitAttached()
}

// dropWhenTold waits until every node asks for the DROP TABLE, runs it, and waits for the hold.
func (s *archiveSite) dropWhenTold() {
	s.t.Helper()
	for _, n := range s.nodes {
		said := s.await(`^2 .*If you have restored.*drop the table seqd_archive.*`, func() string {
			return s.seqd("health", "--node", n.peer)
		})
		if !strings.Contains(said, "may have later data") {
			s.t.Errorf("a node does not say what the DROP TABLE loses: %s", said)
		}
		if strings.Count(said, " belongs to ") != 1 {
			s.t.Errorf("a node describes the archive twice: %s", said)
		}
		if strings.Contains(said, "--from-archive") || strings.Contains(said, "#restore-procedure") {
			s.t.Errorf("a node advises another restore: %s", said)
		}
	}

	s.postgres(dropArchive)
	for _, n := range s.nodes {
		s.await(`^1 degraded: on hold`, func() string { return s.seqd("health", "--node", n.peer) })
	}
}

func TestArchiveDroppedBeforeRestore(t *testing.T) {
	forArchiveSites(t, func(s *archiveSite) {
		restore, advance := s.loseAfterBackup()
		s.postgres(dropArchive)

		out := s.run(nil, restore...) // An empty archive needs no --detach.
		s.expect(`^0 .*The server accepts connections\..*seqd advance ids.yaml --resume\n$`, out)
		if strings.Contains(out, "seqd_archive") {
			s.t.Errorf("the command mentions the table, which is now the new one:\n%s", out)
		}

		s.finishRestore(advance)
	})
}

func TestArchiveDroppedAfterRestore(t *testing.T) {
	forArchiveSites(t, func(s *archiveSite) {
		restore, advance := s.loseAfterBackup()
		s.expect(`^1 .*holds the data of a cluster; nothing was changed.*--detach`, s.run(nil, restore...))
		s.expect(`^0 .*DROP TABLE seqd_archive;.*--resume\n$`, s.run(nil, append(restore, "--detach")...))
		s.expect(`^1 .*already holds a cluster`, s.run(nil, append(restore, "--detach")...))
		for _, n := range s.nodes {
			s.await(`^2 .*drop the table seqd_archive`, func() string { return s.seqd("health", "--node", n.peer) })
			s.expect(`^2 .*drop the table seqd_archive`,
				s.run(nil, "advance", "--draft", "postgres://postgres@"+n.sql+"/postgres"))
		}

		s.dropWhenTold()
		s.finishRestore(advance)
	})
}

func TestArchiveDownDuringRestore(t *testing.T) {
	forArchiveSites(t, func(s *archiveSite) {
		restore, advance := s.loseAfterBackup()
		must.OK(s.t, s.pg.Crash())
		s.expect(`^1 .*cannot read.*nothing was changed.*--detach`, s.run(nil, restore...))
		s.expect(`^0 .*until it can read the archive`, s.run(nil, append(restore, "--detach")...))
		s.awaitCommand(`^2 .*could not read the archive`, "health")

		must.OK(s.t, s.pg.Restart())
		s.dropWhenTold()
		s.finishRestore(advance)
	})
}

// Without an archive, the restore needs no flag. It must not claim that a node serves before the others have answered.
func TestRestoreBeforeOtherNodes(t *testing.T) {
	s := newArchiveSite(t, 3)
	first, backup := s.nodes[0], filepath.Join(t.TempDir(), "backup")
	s.create()
	s.awaitCommand(`^0 healthy`, "health")
	s.expect(`^0 `, s.seqd("backup", "--node", first.peer, backup))
	s.loseDisks()

	s.start(first, "--existing-cluster")
	s.awaitCommand(`^2 .*seqd restore --data-dir .* FILE`, "health")
	s.expect(`^0 .*no connections until the other nodes.*end_hold\(\);\n$`,
		s.run(nil, "restore", backup, "--data-dir", first.dir))

	for _, n := range s.nodes[1:] {
		s.start(n, "--existing-cluster")
	}

	s.await(`^t$`, func() string { return s.ask(s.nodes[2].sql, "SELECT seqd.end_hold()") })
	s.awaitCommand(`^0 healthy: all 3`, "health")
}
