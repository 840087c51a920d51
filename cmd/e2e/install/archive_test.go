package install

import (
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

var restoreHint = regexp.MustCompile(`--from-archive (\w{26})`)

// serveArchive starts a PostgreSQL behind a listener, and prepares it as the manual says. Like a managed service, it
// requires TLS. It returns the file with its CA's certificate, and a superuser's connection string for the archive.
func serveArchive(t *testing.T, l net.Listener) (ca, dsn string) {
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
	for statement := range strings.Lines(manual.Code(t, productionPage, prepareArchive)[0]) {
		admin.Exec(statement)
	}

	netlab.Forward(t, l, pg.Addr())

	return filepath.Join(dir, "ca.pem"), pg.DSN("seqd")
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
	s.attach()

	for restores := 1; restores <= 2; restores++ {
		if db1.init != 0 {
			s.output(db1, "sudo systemctl reset-failed seqd") // systemd permits only five starts in ten seconds.
		}

		s.follow(recoveryPage, stepOne)
		s.restoreArchive()

		query := fmt.Sprintf(
			`sudo psql -h /run/seqd -p 5433 -U postgres -Atc "select nextval('orders') / 10000000 = %d"`, restores)
		if got := s.output(db1, query); got != "t\n" {
			t.Errorf("restore %d did not skip the margin: %s", restores, got)
		}
	}

	s.follow("docs/backup.md", "Checking the archive")
	s.follow("docs/archive.md", "Detaching and moving")
	s.serviceOwnsItsFiles()
}

// restoreArchive restores the archive whose ID the waiting service of db1 shows.
func (s *site) restoreArchive() {
	steps := section(s.t, recoveryPage, "Restoring the archive")
	s.play(steps[:1])

	out, _ := s.nodes[0].typed("", steps[0].Commands[0]).CombinedOutput() // It fails while the service waits.
	hint := restoreHint.FindSubmatch(out)
	if hint == nil {
		s.t.Fatalf("the service shows no ID to restore:\n%s", out)
	}

	steps[1].Commands[0] = strings.Replace(steps[1].Commands[0], " ID", " "+string(hint[1]), 1)
	s.play(steps[1:])
}
