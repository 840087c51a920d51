package e2e

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/netlab"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
)

// TestVanishedClient cuts off a client's network while the client is due a response. Its locks must be released after
// tcp_user_timeout, rather than about 15 minutes later, when the kernel would stop retransmitting.
func TestVanishedClient(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	lab := netlab.ForTest(t, 2)
	server, err := seqdserver.Start(seqdserver.Options{
		Prefix: lab.Prefix(0),
		Listen: lab.Addr(0) + ":5433",
		Args:   []string{"--allow-unauthenticated"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Kill9() })

	client := exec.Command("ip", append(lab.Prefix(1)[1:], psql, "-X", "-At",
		"-h", lab.Addr(0), "-p", "5433", "-U", "postgres")...)
	client.Env = append(os.Environ(), "PGOPTIONS=-c tcp_user_timeout=3000")

	input, err := client.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}

	output, err := client.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := client.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = client.Process.Kill()
		_ = client.Wait()
	})

	_, err = io.WriteString(input,
		"SHOW tcp_user_timeout;\nBEGIN;\nSELECT pg_advisory_xact_lock(1);\n\\echo locked\nSELECT pg_sleep(1);\n")
	if err != nil {
		t.Fatal(err)
	}

	said := make([]byte, 0, 100)
	for !strings.Contains(string(said), "locked") {
		n, err := output.Read(said[len(said):cap(said)])
		said = said[:len(said)+n]
		if err != nil {
			t.Fatalf("reading psql's output failed: %v, after %q", err, said)
		}
	}

	if !strings.HasPrefix(string(said), "3000\n") {
		t.Errorf("psql printed %q, want 3000 on the first line", said)
	}

	for _, way := range [][2]int{{0, 1}, {1, 0}} {
		if err := lab.Cut(way[0], way[1]); err != nil {
			t.Fatal(err)
		}
	}

	began := time.Now()
	out := clientRun(t, lab.Addr(0)+":5433", psql, "-X", "-At", "-d", "postgres",
		"-c", "SET lock_timeout = '30s'", "-c", "SELECT 'mine' FROM pg_advisory_lock(1)")
	if !strings.Contains(out, "mine") {
		t.Errorf("could not acquire the lock that the unreachable client held: %s", out)
	}

	t.Logf("the lock was free after %v", time.Since(began))
}
