package install

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/netlab"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

const archivePage = "docs/archive.md"

var restoreHint = regexp.MustCompile(`--from-archive (\w{26})`)

// serveArchive starts a PostgreSQL behind a listener, and prepares it as the manual says. Like a managed service, it
// requires TLS. The result is the file with its CA's certificate.
func serveArchive(t *testing.T, l net.Listener) (ca string) {
	dir := t.TempDir()
	host, _, err := net.SplitHostPort(l.Addr().String())
	must.OK(t, err)
	seqdserver.RunForTest(t, "cert", "--dir", dir, host)

	files := map[string]string{"data/pg_hba.conf": "host all postgres all trust\nhostssl all all all scram-sha-256\n"}
	for _, name := range []string{"server.pem", "server.key"} {
		content, err := os.ReadFile(filepath.Join(dir, name))
		must.OK(t, err)
		files[name] = string(content)
	}

	pg := pgserver.ForTest(t, pgserver.Options{
		Fsync:    true,
		Files:    files,
		Settings: map[string]string{"ssl": "on", "ssl_cert_file": "../server.pem", "ssl_key_file": "../server.key"},
	})
	admin := sqltest.Connect(t, pg.DSN("postgres"))
	for statement := range strings.Lines(manual.Code(t, archivePage, "Attaching")[0]) {
		admin.Exec(statement)
	}

	netlab.Forward(t, l, pg.Addr())

	return filepath.Join(dir, "ca.pem")
}

// archiveLifecycle attaches a service to an archive, restores it twice, rehearses and detaches.
func archiveLifecycle(s *site) {
	t := s.t
	l, err := netlab.ListenBeside(s.client.holder.Process.Pid, "192.0.2.254:5432")
	must.OK(t, err)
	serveArchive(t, l)
	s.provide(1)
	db1 := s.nodes[0]
	s.follow("docs/install.md", "Running as a service")
	s.follow(archivePage, "Attaching")
	s.follow(archivePage, "Attaching") // The commands are safe to repeat.

	used := ""
	for restores := 1; restores <= 2; restores++ {
		if db1.init != 0 {
			s.output(db1, "sudo systemctl reset-failed seqd") // systemd permits only five starts in ten seconds.
		}

		steps := section(t, "docs/backup-and-recovery.md", "Restoring the archive")
		s.play(steps[:3])

		s.await(func() error {
			hints := restoreHint.FindAllStringSubmatch(s.logs(), -1)
			if hints == nil || hints[len(hints)-1][1] == used {
				return errors.New("the server log has no new ID to restore")
			}
			used = hints[len(hints)-1][1]
			return nil
		})

		steps[3].Commands[0] = strings.Replace(steps[3].Commands[0], " ID", " "+used, 1)
		s.play(steps[3:])

		query := fmt.Sprintf(`psql -h /run/seqd -p 5433 -U postgres -Atc "select nextval('orders') / 10000000 = %d"`,
			restores)
		if got := s.output(db1, query); got != "t\n" {
			t.Errorf("restore %d did not skip the margin: %s", restores, got)
		}
	}

	s.follow(archivePage, "Rehearsing")
	s.follow(archivePage, "Detaching and moving")
	s.serviceOwnsItsFiles()
}
