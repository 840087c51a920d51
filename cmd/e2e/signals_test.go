package e2e

import (
	"bufio"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
)

// TestHarmlessSignals sends signals to a server whose stderr nobody reads any more. The server must
// survive until SIGTERM, which it logs to the closed pipe, and then exit with code 0.
func TestHarmlessSignals(t *testing.T) {
	t.Parallel()

	binary := seqdserver.BinaryForTest(t)
	peers, err := ports.Addr()
	if err != nil {
		t.Fatal(err)
	}

	for state, c := range map[string]struct{ args, line string }{
		"serving":           {"", " ready: "},
		"waiting for peers": {"--cluster-listen " + peers + " --join " + peers, "event loops"},
	} {
		t.Run(state, func(t *testing.T) {
			args := strings.Fields("--ephemeral --listen 127.0.0.1:0 --log-level debug " + c.args)
			cmd := exec.CommandContext(t.Context(), binary, args...)
			stderr, err := cmd.StderrPipe()
			if err == nil {
				err = cmd.Start()
			}
			if err != nil {
				t.Fatal(err)
			}

			for lines := bufio.NewScanner(stderr); lines.Scan() && !strings.Contains(lines.Text(), c.line); {
				t.Log(lines.Text())
			}

			_ = stderr.Close()
			for _, sig := range []syscall.Signal{
				syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGPIPE, syscall.SIGTERM,
			} {
				if err := cmd.Process.Signal(sig); err != nil {
					t.Errorf("%v: %v", sig, err)
				}
			}

			if err := cmd.Wait(); err != nil {
				t.Errorf("the server did not stop cleanly: %v", err)
			}
		})
	}
}
