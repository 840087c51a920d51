package initdb

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
)

const firstStart = "If this is the first start, create the cluster: "

// TestEmptyServerShowsCommand continues from the message of an empty server alone.
func TestEmptyServerShowsCommand(t *testing.T) {
	t.Parallel()

	home, err := filepath.EvalSymlinks(t.TempDir())
	must.OK(t, err)

	const name = `it's my "data" & more`
	node := ports.AddrForTest(t)
	s := startIn(t, home, "", "--data-dir", name, "--cluster-listen", node)
	remedy := s.remedy(firstStart)
	s.await(strings.ReplaceAll(filepath.Join(home, name), `"`, `\"`) + " is empty")
	wantText(t, remedy, "If the data is elsewhere", "If it is lost", "#restore-procedure")

	message := "the data directory " + filepath.Join(home, name) + " is empty. " + remedy
	start(t, "", "health", "--node", node).exits(2, "unavailable: "+message)
	if _, e := s.try("", "", "select 1"); e == nil || e.Code != "57P03" || !strings.HasSuffix(e.Message, message) {
		t.Errorf("a client got %v, want 57P03 and %s", e, message)
	}

	paste(t, commandAfter(t, remedy, firstStart)).exits(0, "continues by itself")
	s.await("ready:").expect("", "", "create sequence orders; "+nextOrder, "1")
	start(t, "", "health", "--node", node).exits(0)
}

// TestNoSettingCreatesCluster starts a server with all settings that resemble a request for a new cluster.
func TestNoSettingCreatesCluster(t *testing.T) {
	t.Parallel()

	data, node, addr := t.TempDir(), ports.AddrForTest(t), ports.AddrForTest(t)
	settings := files(t, map[string]string{"seqd.yaml": "existing-cluster: false\nbootstrap-expect: 1\njoin: " + node})
	cmd := seqdserver.Cmd(t.Context(), "--config", settings+"/seqd.yaml", "--data-dir", data,
		"--listen", addr, "--cluster-listen", node)
	cmd.Env = append(cmd.Env, "SEQD_INIT="+orders(t), "SEQD_DATABASE=app", "SEQD_PASSWORD=x", "SEQD_FORCE=true",
		"SEQD_FROM_ARCHIVE=a", "SEQD_ARCHIVE_RESTORE=a", "SEQD_COMPLETE=true")

	s := launch(t, cmd, addr).await("first start").await("seqd restore --from-archive ID").neverServed()
	s.stop()
	if s.logged("initialization script") || exists(data, "identity.json") {
		t.Errorf("the server has run its script, or created a cluster:\n%s", s.Tail())
	}
}

// TestInitTakesSettingsOfServer gives seqd init different settings, and then none.
func TestInitTakesSettingsOfServer(t *testing.T) {
	t.Parallel()

	home := files(t, map[string]string{"password": password, "other": "other", "1.sql": "create sequence orders"})
	data := filepath.Join(home, "seqd-data")
	s := startIn(t, home, "", "--password-file", "password", "--init", "1.sql", "--database", "ids", "--node-id", "n1",
		"--superuser", "app").waitsIn(data)

	before := contents(t, data)
	if strings.Contains(before, "Secret") {
		t.Errorf("the data directory contains the password:\n%s", before)
	}

	for flag, want := range map[string]string{
		"--password-file=" + home + "/other":   "the password differs",
		"--init=" + orders(t):                  "--init is ",
		"--database=shop":                      `--database is "shop" here, but "ids" there`,
		"--node-id=n2":                         `--node-id is "n2" here, but "n1" there`,
		"--archive=postgres://127.0.0.1:1/ids": "--archive is ",
	} {
		start(t, "", "init", "--data-dir", data, flag).exits(1, want, "nothing was changed")
		if after := contents(t, data); after != before {
			t.Errorf("%s has changed the directory:\n%s", flag, after)
		}
	}

	initialize(t, "", "--data-dir", data).exits(0, "with node n1")
	s.await("ready:").expect("user=app dbname=ids", password, nextOrder, "1")
	s.expect("user=app dbname=ids", "wrong", nextOrder, "28P01")
	if s.logged("the configured") || exists(data, "waiting") {
		t.Errorf("the server warns about its settings, or has left them in its directory:\n%s", s.Tail())
	}
}

// TestOtherWorkingDirectory runs seqd init and then the server in the wrong directory.
func TestOtherWorkingDirectory(t *testing.T) {
	t.Parallel()

	home, other := t.TempDir(), t.TempDir()
	data, node := filepath.Join(home, "seqd-data"), ports.AddrForTest(t)
	s := startIn(t, home, "", "--cluster-listen", node, "--init", orders(t)).waitsIn(data).await("first start")
	for _, flag := range []string{"--listen=" + s.addr, "--cluster-listen=" + node} {
		startIn(t, other, "", "init", flag).exits(1, "waits in another directory", data+" is empty")
	}
	if got := contents(t, other); got != "" {
		t.Errorf("seqd init has written:\n%s", got)
	}

	// A cluster for another server is no mistake.
	startIn(t, other, "", "init", "--listen", s.addr, "--data-dir", "named").exits(0, "Now start the server")
	startIn(t, t.TempDir(), "", "init").exits(0, "Now start the server")

	startIn(t, home, "", "init", "--listen", s.addr).exits(0, "continues by itself")
	s.await("ready:").expect("", "", nextOrder, "1")
	s.stop()

	startIn(t, other, "").await(filepath.Join(other, "seqd-data") + " is empty").neverServed().stop()
	startIn(t, home, "").await("ready:").expect("", "", nextOrder, "2")
}

// TestServerStartsDuringInit holds seqd init in a script until a server waits.
func TestServerStartsDuringInit(t *testing.T) {
	t.Parallel()

	for name, secret := range map[string]string{"same settings": "", "other settings": password} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			data, scripts := t.TempDir(), files(t, map[string]string{"1.sql": `\ir pipe`})
			pipe := filepath.Join(scripts, "pipe")
			must.OK(t, syscall.Mkfifo(pipe, 0o600))

			args := []string{"--data-dir", data, "--init", scripts}
			command := start(t, "", append([]string{"init"}, args...)...).await("1.sql")
			s := start(t, secret, args...).waitsIn(data)
			must.OK(t, os.WriteFile(pipe, []byte("create sequence orders"), 0o600))

			if secret != "" {
				command.exits(1, "nothing was changed; run seqd init again")
				command = start(t, "", "init", "--data-dir", data).await("1.sql")
				must.OK(t, os.WriteFile(pipe, []byte("create sequence orders"), 0o600))
			}

			command.exits(0, "continues by itself")
			s.await("ready:").expect("", secret, nextOrder, "1")
		})
	}
}

// interruptInit makes seqd init fail in a script, and then interrupts it there.
func interruptInit(t *testing.T, args ...string) {
	t.Helper()

	scripts := func(second string) []string {
		dir := files(t, map[string]string{"1.sql": "create sequence orders; " + nextOrder, "2.sql": second})
		return append([]string{"init", "--init", dir}, args...)
	}

	start(t, "", scripts("select 1 / 0")...).exits(1, "division by zero", "run seqd init again")
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGKILL} {
		command := start(t, "", scripts("select pg_sleep(600)")...).await("2.sql")
		must.OK(t, command.Stop(signal, seqdserver.StopTimeout))
	}
}

func TestInterruptedInitCanBeRepeated(t *testing.T) {
	t.Parallel()

	data := t.TempDir()
	s := start(t, "", "--data-dir", data).waitsIn(data)
	interruptInit(t, "--data-dir", data)
	initOnFullDisk(t, "--data-dir", data)
	s.neverServed()

	initialize(t, "", "--data-dir", data, "--init", orders(t))
	s.await("ready:").expect("", "", nextOrder, "1")
}

// initOnFullDisk makes seqd init fail in its last step, in which it writes the data directory.
func initOnFullDisk(t *testing.T, args ...string) {
	t.Helper()

	cmd := seqdserver.Cmd(t.Context(), append([]string{"init"}, args...)...)
	cmd.Path = "/bin/sh"
	cmd.Args = append([]string{"sh", "-c", `ulimit -f 1 && exec "$@"`, "sh"}, cmd.Args...)
	launch(t, cmd, "").exits(1, "file too large")
}

// TestExistingCluster mistypes the data directory of a standalone server, and then follows the hints.
func TestExistingCluster(t *testing.T) {
	t.Parallel()

	const forbidden = "the setting existing-cluster forbids a new cluster"
	dir := files(t, map[string]string{"seqd.yaml": "existing-cluster: true\n"})
	data, typo, backup := filepath.Join(dir, "data"), filepath.Join(dir, "dtaa"), filepath.Join(dir, "backup")
	config := "--config=" + filepath.Join(dir, "seqd.yaml")
	node := ports.AddrForTest(t)

	start(t, "", "init", config, "--data-dir", data).exits(1, forbidden)
	initialize(t, "", config, "--data-dir", data, "--existing-cluster=false", "--init", orders(t))
	s := start(t, "", config, "--data-dir", data, "--cluster-listen", node).await("ready:")
	s.expect("", "", nextOrder, "1")
	seqdserver.RunForTest(t, "backup", backup, "--node", node)
	s.stop()

	s = start(t, "", config, "--data-dir", typo, "--node-id", "n1").waitsIn(typo)
	start(t, "", "init", "--data-dir", typo).exits(1, forbidden, "#restore-procedure")
	start(t, "", "init", "--data-dir", typo, "--existing-cluster=false").exits(1, forbidden)

	start(t, "", "restore", backup, "--data-dir", typo, "--node-id", "n2").exits(1, `--node-id is "n2" here`)
	start(t, "", "restore", backup, "--data-dir", typo).exits(0, "n1")
	s.await("ready:").expect("", "", nextOrder, "55000")

	start(t, "", config, "--ephemeral", "--init", orders(t)).await("ready:").expect("", "", nextOrder, "1")
}

func TestClusterJoinOfWaitingNode(t *testing.T) {
	t.Parallel()

	first, second, data := ports.AddrForTest(t), ports.AddrForTest(t), t.TempDir()
	leader := startNew(t, "", "--data-dir", t.TempDir(), "--cluster-listen", first, "--init", orders(t))
	s := start(t, "", "--data-dir", data, "--cluster-listen", second).await("is empty")
	leader.await("ready:").expect("", "", nextOrder, "1")

	start(t, "", "cluster", "join", first, "--node", second).exits(0, "is a member of cluster")
	s.await("ready:").expect("", "", nextOrder, "2")
	start(t, "", "init", "--data-dir", data).exits(1, "already holds a cluster")
}

// A new user has only one terminal, and stops the server in order to paste its command.
func TestCommandWorksAfterServerHasStopped(t *testing.T) {
	t.Parallel()

	home := files(t, map[string]string{"password": password})
	args := []string{"--node-id", "one", "--password-file", "password", "--init", orders(t)}
	s := startIn(t, home, "", args...)
	command := commandAfter(t, s.remedy("first start"), "create the cluster: ")
	s.stop()

	paste(t, command).exits(0, "Now start the server")
	startIn(t, home, "", args...).await("ready:").expect("", password, nextOrder, "1")
}
