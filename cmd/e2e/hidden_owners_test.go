package e2e

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/proc"
)

// hideOwners returns a command prefix under which seqd cannot look up the owner of a TCP socket, as on macOS 27. It
// leaves only the processes in /proc, like systemd's ProcSubset=pid.
func hideOwners(t *testing.T) []string {
	prefix := []string{"unshare", "--mount", "sh", "-c", `mount -t proc -o subset=pid proc /proc && exec "$@"`, "sh"}
	if out, err := exec.Command(prefix[0], prefix[1:]...).CombinedOutput(); err != nil {
		testskip.Missing(t, testskip.Root, fmt.Errorf("cannot mount /proc in a new namespace: %w: %s", err, out))
	}

	return prefix
}

func TestTrialWithHiddenOwners(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.NeedsRoot)

	p, _ := startTrial(t, t.TempDir(), hideOwners(t)...)
	awaitLine(t, p, "cluster status")
	shown := regexp.MustCompile(`PGPASSWORD=(\w+) psql -h 127.0.0.1 -p (\d+) `).FindStringSubmatch(p.Tail())
	if shown == nil {
		t.Fatalf("the trial shows no password:\n%s", p.Tail())
	}

	sqltest.Run(t, "host=127.0.0.1 user=postgres password="+shown[1]+" port="+shown[2], "CREATE SEQUENCE s")
	must.OK(t, p.Stop(syscall.SIGTERM, seqdserver.StopTimeout))

	if strings.Contains(p.Tail(), "in a browser") {
		t.Errorf("the trial recommends a console that refuses every browser:\n%s", p.Tail())
	}
}

func TestBenchWithHiddenOwners(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.NeedsRoot)

	line := append(hideOwners(t), seqdserver.BinaryForTest(t), "bench", "--rounds=1", "--duration=10ms", "--cache=1", "--clients=1")
	cmd := exec.CommandContext(t.Context(), line[0], line[1:]...)
	cmd.Env = append(proc.Environment(), "TMPDIR="+t.TempDir())
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}

// TestHiddenSocketOwners checks that the cluster port and the Unix socket admit the same users as on any other system.
func TestHiddenSocketOwners(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.NeedsRoot)

	m := newMachine(t)
	m.prefix = hideOwners(t)

	port := ports.AddrForTest(t)
	first := m.serve(t, serversUser, "--cluster-listen", port, "--admin-listen", "127.0.0.1:0",
		"--socket-dir", m.home(serversUser))
	sqltest.Run(t, fmt.Sprintf("host=%s port=%d user=postgres", m.home(serversUser), first.Port()),
		"CREATE SEQUENCE s START 7; ALTER ROLE postgres PASSWORD 'secret'")

	if _, err := sqltest.TryRun(t.Context(), first.DSN(), "SELECT 1"); sqltest.Code(err) != "28P01" {
		t.Errorf("login over TCP without a password: got %v, want 28P01", err)
	}

	for _, args := range [][]string{{"backup", "file"}, {"health"}} {
		args = append(args, "--node", port)
		for _, user := range []int{serversUser, 0} {
			if out, err := m.run(t, user, args...); err != nil {
				t.Errorf("as user %d, %q failed: %v\n%s", user, args, err, out)
			}
		}

		if out, err := m.run(t, otherUser, args...); err == nil || !strings.Contains(out, forOthers) {
			t.Errorf("%q as another user: got %v, want a refusal\n%s", args, err, out)
		}
	}

	for path, remedy := range map[string]string{"/console": "over HTTPS", "/debug/pprof/": "to profile seqd"} {
		response, err := http.Get("http://" + first.AdminAddr() + path)
		must.OK(t, err)
		body, err := io.ReadAll(response.Body)
		must.OK(t, errors.Join(err, response.Body.Close()))

		explained := strings.Contains(string(body), "because this system hides") &&
			strings.Contains(string(body), remedy)
		if response.StatusCode != http.StatusForbidden || !explained {
			t.Errorf("%s: got %s, want a refusal with the cause and a remedy:\n%s", path, response.Status, body)
		}
	}

	second := seqdserver.ForTest(t, seqdserver.Options{
		DataDir: filepath.Join(m.home(serversUser), "second"),
		Binary:  m.seqd,
		Args:    []string{"--cluster-listen", ports.AddrForTest(t), "--join", port},
		Prefix:  m.as(serversUser),
	})
	if got := sqltest.Run(t, second.DSN()+"&password=secret", "SELECT nextval('s')").First(); got != "7" {
		t.Errorf("the node that has joined returned %s, want 7", got)
	}

	// The other user's commands give up by themselves, so only the audit log shows that the server has checked too.
	must.OK(t, first.Stop())
	must.OK(t, second.Stop())
	if !strings.Contains(first.Tail(), fmt.Sprint("port=cluster system_user=", otherUser)) {
		t.Errorf("the other user is missing from the audit log:\n%s", first.Tail())
	}
}
