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
	"seqd/cmd/e2e/harness/testskip"
)

const archivePage = "docs/archive.md"

var restoreHint = regexp.MustCompile(`--archive-restore[ =](\w{26})`)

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

		steps[3].Commands[0] = strings.Replace(steps[3].Commands[0], ": ID", ": "+used, 1)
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

// TestPodArchive follows the comments of the manifest, and stands in for kubectl.
func TestPodArchive(t *testing.T) {
	testskip.Slow(t, testskip.NeedsRoot)

	if os.Getenv(freshEnv) == "" {
		testskip.Missing(t, "SEQD_REQUIRE_FRESH_DEBIAN", errors.New("make packages-check runs this test"))
	}

	text, err := os.ReadFile(manual.Path(t, "examples/kubernetes/seqd.yaml"))
	must.OK(t, err)

	secret := regexp.MustCompile(`create secret generic (\S+) --from-literal=(\w+)='(.*)'`).
		FindStringSubmatch(string(text))
	if secret == nil || !strings.Contains(string(text),
		fmt.Sprintf("#- {name: SEQD_ARCHIVE, valueFrom: {secretKeyRef: {name: %s, key: %s}}}", secret[1], secret[2])) {
		t.Fatalf("SEQD_ARCHIVE does not refer to the secret %q", secret)
	}

	p := newPods(t, 3)
	l, err := net.Listen("tcp", p.lab.ClientAddr()+":0")
	must.OK(t, err)
	serveArchive(t, l)
	p.secrets()
	p.setEnv("SEQD_ARCHIVE", strings.NewReplacer("PASSWORD", "secret", "HOST", l.Addr().String()).Replace(secret[3]))
	p.startAll()
	p.awaitReady()
	p.sql("seqd-0", "create sequence orders")

	id := ""
	for _, m := range regexp.MustCompile(`(?m)^#      kubectl (.*)`).FindAllStringSubmatch(string(text), -1) {
		switch strings.TrimSuffix(m[1], " -l app.kubernetes.io/name=seqd") {
		case "scale statefulset/seqd --replicas=0":
			p.stop("seqd-0", "seqd-1", "seqd-2")
		case "delete pvc":
			for i := range 3 {
				must.OK(t, os.RemoveAll(p.volume(fmt.Sprint("data-seqd-", i))))
			}
		case "scale statefulset/seqd --replicas=3":
			p.startAll()
		case "logs":
			id = p.awaitRestoreHint()
		case "set env statefulset/seqd SEQD_ARCHIVE_RESTORE=ID":
			p.setEnv("SEQD_ARCHIVE_RESTORE", id)
			p.replace(2) // A rollout begins although no pod is ready, and then waits for this one.
		case "delete pod":
			p.stop("seqd-0", "seqd-1", "seqd-2")
			p.startAll()
		default:
			t.Fatalf("cannot stand in for kubectl %s", m[1])
		}
	}

	p.awaitReady()
	p.awaitMembers("seqd-0")
	if got := p.sql("seqd-2", "select nextval('orders') > 10000000"); got != "t" {
		t.Errorf("the restore did not skip the margin: %s", got)
	}
	if out := p.exec("seqd-1", "backup", "/var/lib/seqd/backup"); !strings.Contains(out, "from node seqd-1") {
		t.Errorf("seqd backup did not back up the node: %s", out)
	}
}

func (p *pods) setEnv(name, value string) {
	container := &p.set.Spec.Template.Spec.Containers[0]
	container.Env = append(container.Env, struct{ Name, Value string }{name, value})
	p.revision++
}

func (p *pods) startAll() {
	for i := range 3 {
		p.start(fmt.Sprint("seqd-", i), i)
	}
}

// awaitRestoreHint returns the ID that empty pods log. Kubernetes must neither restart them nor send them clients.
func (p *pods) awaitRestoreHint() (id string) {
	container := p.set.Spec.Template.Spec.Containers[0]
	sqltest.Eventually(p.t, "all pods are live, and one logs the ID to restore", func() bool {
		for name, x := range p.running {
			if !p.passes(name, container.StartupProbe) || !p.passes(name, container.LivenessProbe) {
				return false
			}
			if p.ready(name) {
				p.t.Fatalf("%s is ready without data\n%s", name, x.process.Tail())
			}
			if m := restoreHint.FindStringSubmatch(x.process.Tail()); m != nil {
				id = m[1]
			}
		}

		return id != ""
	})

	return id
}
