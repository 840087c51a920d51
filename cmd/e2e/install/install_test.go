package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/proc"
)

func TestMain(m *testing.M) {
	code := m.Run()
	seqdserver.CleanUp()
	os.Exit(code)
}

// freshEnv names the root file system of a Debian on which the .deb is installed, instead of this
// machine's. make packages-check makes one.
const freshEnv = "SEQD_FRESH_DEBIAN"

// TestDebianPackage types what docs/installing.md tells about a service, where apt is dpkg, and this
// test is systemd. Then it removes the package.
func TestDebianPackage(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("dpkg"); err != nil {
		testskip.Missing(t, testskip.Root, err)
	}
	like := "/"
	if fresh := os.Getenv(freshEnv); fresh != "" {
		like = fresh
	}
	shared := t.TempDir()
	must(t, os.Chmod(shared, 0o755))
	m := newMachine(t, like, ownNetwork, mount{shared, "/mnt"})
	dpkg := func(args ...string) string { // without the triggers, which would index all manual pages of the machine
		return m.run(t, append([]string{"dpkg", "--no-triggers", "--force-unsafe-io"}, args...)...)
	}
	const unit, data, settings = "/usr/lib/systemd/system/seqd.service", "/var/lib/seqd/raft.db", "/etc/seqd/seqd.yaml"
	page := manual.Section(t, "docs/installing.md", "Running as a service") + manual.Section(t, "docs/installing.md", "Backing up and restoring a service")
	_, written, _ := strings.Cut(page, "```yaml\n")
	written, _, _ = strings.Cut(written, "```")
	var s *service
	for line := range strings.Lines(page) {
		command, typed := strings.CutPrefix(strings.TrimRight(line, "\n"), "    ")
		command = strings.TrimPrefix(command, "sudo ")
		switch {
		case !typed:
		case strings.HasPrefix(command, "apt install"):
			dpkg("--install", "/mnt/"+filepath.Base(pack(t, "deb", shared)))
			s = startService(t, m, shared, unit)
		case command == "systemctl restart seqd":
			m.run(t, "sh", "-c", `printf "\n%s" "$1" >>"$2"`, "sh", written, settings)
			s.stop(t)
			s = startService(t, m, shared, unit)
		case command == "systemctl stop seqd":
			s.stop(t)
		case command == "systemctl start seqd":
			s = startService(t, m, shared, unit)
		default:
			m.run(t, "sh", "-c", command)
		}
	}
	got := m.run(t, "psql", "-X", "host=localhost port=5433 user=postgres sslmode=verify-full sslrootcert=/etc/seqd/tls/ca.pem",
		"-Atc", "select nextval('orders')")
	if strings.TrimSpace(got) != "524289" { // a restore sets sequences ahead
		t.Errorf("psql shows %q", got)
	}
	s.stop(t)
	if m.command(0, "systemd-analyze", "--version").Run() == nil {
		m.run(t, "systemd-analyze", "verify", "--man=no", unit)
		m.run(t, "systemd-analyze", "security", "--offline=true", "--threshold=20", unit)
	}

	dpkg("--remove", "seqd")
	m.run(t, "ls", data, settings)
	if out := dpkg("--purge", "seqd"); !strings.Contains(out, "rm -r /var/lib/seqd") {
		t.Errorf("a purge does not say that the data stays:\n%s", out)
	}
	m.run(t, "ls", data)
	m.run(t, "test", "!", "-e", settings)
}

// TestMakeInstall clones the repository and installs what make builds there. With this machine's
// own Debian it takes the seqd that is tested for what was built, since building takes long.
func TestMakeInstall(t *testing.T) {
	t.Parallel()
	shared := t.TempDir()
	m := newMachine(t, "/", ownNetwork, mount{shared, "/mnt"})
	clone := filepath.Join(shared, "seqd")
	build(t, "git", "clone", "--quiet", "file://"+repository(t), clone)
	if os.Getenv(freshEnv) == "" {
		bin, err := seqdserver.Binary()
		must(t, err)
		program, err := os.ReadFile(bin)
		must(t, err)
		must(t, os.Mkdir(filepath.Join(clone, "bin"), 0o755))
		must(t, os.WriteFile(filepath.Join(clone, "bin", "seqd"), program, 0o755))
	}
	build(t, "make", "-C", clone, "install", "DESTDIR="+filepath.Join(shared, "installed"))
	m.run(t, "cp", "-r", "/mnt/installed/usr/local/.", "/usr/local")
	p, ready, err := proc.StartSeqd(m.command(0, "seqd", "--data-dir", "/var/tmp/seqd"))
	must(t, err)
	t.Cleanup(func() { _ = end(p, syscall.SIGKILL) })
	select {
	case <-ready:
	case <-p.Done():
		t.Fatalf("seqd has ended:\n%s", p.Tail())
	}
	if got := m.draw(t, "127.0.0.1"); got != "1000" {
		t.Errorf("psql shows %q", got)
	}
}
