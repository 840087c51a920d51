package initdb

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
)

// TestExistingCluster mistypes the data directory of a standalone server, and then follows the hints.
func TestExistingCluster(t *testing.T) {
	t.Parallel()

	const forbidden = "the data directory is empty, and --existing-cluster forbids a new cluster"
	dir := files(t, map[string]string{
		"1.sql":     "create sequence orders",
		"seqd.yaml": "existing-cluster: true\n",
	})
	data, typo, backup := filepath.Join(dir, "data"), filepath.Join(dir, "dtaa"), filepath.Join(dir, "backup")
	node := ports.AddrForTest(t)
	serve := func(flags ...string) *server {
		return start(t, "", append(flags, "--init", filepath.Join(dir, "1.sql"), "--cluster-listen", node)...)
	}
	config := "--config=" + filepath.Join(dir, "seqd.yaml")

	s := serve("--data-dir", data).await("ready:")
	s.expect("", "", "select nextval('orders')", "1")
	must.OK(t, s.Stop(syscall.SIGTERM, seqdserver.StopTimeout))

	s = serve(config, "--data-dir", typo).await(forbidden)
	s.expect("", "", "select nextval('orders')", "57P03")
	health, _ := seqdserver.Run("health", "--node", node)
	for _, want := range []string{"unavailable: " + forbidden, typo, "#restore-procedure", "without --existing-cluster"} {
		if !strings.Contains(health, want) {
			t.Errorf("seqd health lacks %q: %s", want, health)
		}
	}
	must.OK(t, s.Stop(syscall.SIGTERM, seqdserver.StopTimeout))

	if s.logged("initialization script") || s.ExitCode() != 0 {
		t.Errorf("the server ran its script, or exited with status %d:\n%s", s.ExitCode(), s.Tail())
	}

	s = serve(config, "--data-dir", data).await("ready:")
	s.expect("", "", "select nextval('orders')", "2")
	seqdserver.RunForTest(t, "backup", backup, "--node", node)
	must.OK(t, s.Stop(syscall.SIGTERM, seqdserver.StopTimeout))

	// The directory in which the server has waited can take a restore.
	seqdserver.RunForTest(t, "restore", backup, "--hold", "--data-dir", typo)
	s = serve(config, "--data-dir", typo).await("ready:")
	s.expect("", "", "select nextval('orders')", "55000")
	must.OK(t, s.Stop(syscall.SIGTERM, seqdserver.StopTimeout))

	serve(config, "--ephemeral").await("ready:").expect("", "", "select nextval('orders')", "1")
}

func TestLeftoverArchiveCompleteOnlyWarns(t *testing.T) {
	t.Parallel()

	data := t.TempDir()
	leftover := []string{"--data-dir", data, "--archive-complete", "r3czqnq6xjqy2j7nqio26pifsv"}
	s := start(t, "", leftover...).await("--archive-complete is set without --archive-restore")
	must.OK(t, s.Stop(syscall.SIGTERM, seqdserver.StopTimeout))

	s = start(t, "", "--data-dir", data).await("ready:")
	must.OK(t, s.Stop(syscall.SIGTERM, seqdserver.StopTimeout))

	start(t, "", leftover...).await("left from a finished restore").await("ready:")
}
