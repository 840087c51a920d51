package install

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/seqd/tools/proc"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

// freshEnv is the environment variable that names a Debian root file system. If it is set, the .deb is installed there
// instead of on a copy of this machine's. make packages-check creates such a file system.
const freshEnv = "SEQD_FRESH_DEBIAN"

// TestMakeInstall clones the repository and runs make install in the clone. Building is slow, so unless freshEnv is
// set, the test supplies the seqd binary under test as the result of the build.
func TestMakeInstall(t *testing.T) {
	t.Parallel()

	shared := t.TempDir()
	m := newMachine(t, "/", ownNetwork, mount{shared, "/mnt"})
	clone := filepath.Join(shared, "seqd")
	build(t, "git", "clone", "--quiet", "--shared", repository(t), clone)

	if os.Getenv(freshEnv) == "" {
		bin := seqdserver.BinaryForTest(t)
		program, err := os.ReadFile(bin)
		must.OK(t, err)
		must.OK(t, os.Mkdir(filepath.Join(clone, "bin"), 0o755))
		must.OK(t, os.WriteFile(filepath.Join(clone, "bin", "seqd"), program, 0o755))
	}

	build(t, "make", "-C", clone, "install", "DESTDIR="+filepath.Join(shared, "installed"))
	m.run(t, "cp", "-r", "/mnt/installed/usr/local/.", "/usr/local")
	m.run(t, "seqd", "init", "--data-dir", "/var/tmp/seqd")
	p, ready, err := proc.StartSeqd(m.command(0, "seqd", "--data-dir", "/var/tmp/seqd"))
	must.OK(t, err)
	t.Cleanup(func() { _ = end(p, syscall.SIGKILL) })

	select {
	case <-ready:
	case <-p.Done():
		t.Fatalf("seqd exited unexpectedly:\n%s", p.Tail())
	}

	if got := m.draw(t, "127.0.0.1"); got != "1000" {
		t.Errorf("nextval through psql returned %q, want 1000", got)
	}
}
