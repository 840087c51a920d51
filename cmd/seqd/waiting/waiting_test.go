package waiting

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/cmd/seqd/config"
	"seqd/protocol/scram"
	"seqd/raftfsm/node/storage"
)

// TestMain hides this machine's service from the tests.
func TestMain(m *testing.M) {
	config.ServiceFile = "testdata/missing/seqd.yaml"
	os.Exit(m.Run())
}

const (
	archive           = "postgres://ids@127.0.0.1:1/shop"
	archiveWithSecret = "postgres://ids:hunter2@127.0.0.1:1/shop"
)

func parse(t *testing.T, line string) *config.CLI {
	t.Helper()
	cli, _, err := config.Parse(strings.Fields(line), io.Discard, io.Discard, func(int) {})
	must.OK(t, err)
	return cli
}

// settingsOf returns what a command finds beside a server that waits with the given flags.
func settingsOf(t *testing.T, flags string) *Settings {
	t.Helper()

	v, err := storage.Occupy(t.TempDir(), Encode(&parse(t, "serve "+flags).Serve))
	must.OK(t, err)
	defer v.Close()

	s, err := In(v.Path())
	must.OK(t, err)
	return s
}

// usePasswordFiles changes to a directory with the files "one" and "two", which hold different passwords.
func usePasswordFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	must.OK(t, os.WriteFile("one", []byte("hunter2"), 0o600))
	must.OK(t, os.WriteFile("two", []byte("other"), 0o600))
}

// TestEachSetting omits, repeats and changes each flag that affects a new cluster.
func TestEachSetting(t *testing.T) {
	for flag, values := range map[string][2]string{
		"--node-id":            {"a", "b"},
		"--join":               {"127.0.0.1:1", "127.0.0.1:2"},
		"--superuser":          {"a", "b"},
		"--database":           {"a", "b"},
		"--locale":             {"C.UTF-8", "C"},
		"--init":               {"a.sql", "b.sql"},
		"--set":                {"timezone=UTC", "timezone=CET"},
		"--postgresql-version": {"17", "15"},
		"--table-memory":       {"0", "64MiB"},
		"--catalog-memory":     {"1234567", "2MiB"},
		"--key-memory":         {"3MiB", "0"},
		"--statement-memory":   {"3MiB", "2MiB"},
		"--query-memory":       {"3GiB", "2MiB"},
		"--max-message-size":   {"3MiB", "2MiB"},
		"--archive":            {archive, archive + "2"},
		"--archive=" + archive + " --archive-margin": {"0", "5"},
	} {
		same, other := flag+"="+values[0], flag+"="+values[1]
		server := settingsOf(t, same)
		want := parse(t, "serve "+same).Serve
		if SameCluster(want, parse(t, "serve").Serve) {
			t.Errorf("%s is ignored", same)
		}

		for _, flags := range []string{"", same} {
			own := parse(t, "init "+flags).Init.Server()
			if err := server.ApplyToInit(own); err != nil || !SameCluster(*own, want) {
				t.Errorf("init %s beside %s: got %s and %v", flags, same, Encode(own), err)
			}
		}

		name := flag[strings.LastIndex(flag, "--"):]
		err := server.ApplyToInit(parse(t, "init "+other).Init.Server())
		if err == nil || !strings.Contains(err.Error(), ": "+name+" is ") || strings.Count(err.Error(), " here") != 1 {
			t.Errorf("init %s beside %s: got %v", other, same, err)
		}
	}
}

func TestDifferences(t *testing.T) {
	usePasswordFiles(t)
	script, err := filepath.Abs("a.sql")
	must.OK(t, err)

	for _, c := range []struct{ server, command, want string }{
		{"--join 127.0.0.1:1,127.0.0.1:2", "init --join 127.0.0.1:2,127.0.0.1:1", ""},
		{"--init a.sql", "init --init " + script, ""},
		{"--password-file one", "init --password-file one", ""},
		{"--password-file one", "init --password-file two", "the password differs"},
		{"--log-level debug --max-connections 5", "init --log-level warn --max-connections 6", ""},
		{"", "init --init a.sql --database a --node-id a --password-file one", ""},
		{"", "init --join 127.0.0.1:1", `--join is ["127.0.0.1:1"] here, but not set there`},
		{"", "init --archive " + archive, "here, but not set there"},
		{"--archive " + archive, "init --archive " + archiveWithSecret, ""},
		{"--archive " + archiveWithSecret, "init --archive " + archiveWithSecret, ""},
		{"--archive " + archiveWithSecret, "init", "URL in SEQD_ARCHIVE"},
		{"--archive " + archiveWithSecret, "init --archive " + archiveWithSecret + "2", "--archive is "},
		{"--database a --superuser a", "init --database b --superuser b", `"a" there; --database is "b" here`},

		{"--node-id a", "restore f --node-id a", ""},
		{"--node-id a", "restore f --node-id b", `--node-id is "b" here, but "a" there`},
		{"--archive " + archiveWithSecret, "restore f", ""},
		{"--archive " + archiveWithSecret, "restore --from-archive a", "URL in SEQD_ARCHIVE"},
		{"", "restore --from-archive a --archive " + archive, "here, but not set there"},
		{"--archive " + archive + " --archive-margin 5", "restore --from-archive a --archive-margin 6", "is 6 here"},
	} {
		server, cli := settingsOf(t, c.server), parse(t, c.command)
		if strings.HasPrefix(c.command, "init") {
			err = server.ApplyToInit(cli.Init.Server())
		} else {
			err = server.ApplyToRestore(&cli.Restore)
		}

		got := ""
		if err != nil {
			got = err.Error()
		}
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestRestoreTakesSettings(t *testing.T) {
	own := &parse(t, "restore --from-archive a").Restore
	must.OK(t, settingsOf(t, "--node-id n --archive-margin 5 --archive "+archive).ApplyToRestore(own))
	if own.NodeID != "n" || own.Archive != archive || own.ArchiveMargin == nil || *own.ArchiveMargin != 5 {
		t.Errorf("got %+v", own)
	}
}

func TestRestrictionsOfEitherSideApply(t *testing.T) {
	const flags = "--existing-cluster --non-voter --join 127.0.0.1:1"
	for server, command := range map[string]string{flags: "", "--join 127.0.0.1:1": flags} {
		own := parse(t, "init "+command).Init.Server()
		if err := settingsOf(t, server).ApplyToInit(own); err != nil || !own.ExistingCluster || !own.NonVoter {
			t.Errorf("init %s beside %s: got %s and %v", command, server, Encode(own), err)
		}
	}
}

func TestPasswordIsPassedAsVerifier(t *testing.T) {
	usePasswordFiles(t)
	flags := "--password-file one --archive " + archiveWithSecret
	if text := string(Encode(&parse(t, "serve "+flags).Serve)); strings.Contains(text, "hunter2") {
		t.Errorf("the settings contain a password: %s", text)
	}

	own := parse(t, "init").Init.Server()
	before := *own
	must.OK(t, settingsOf(t, "--password-file one").ApplyToInit(own))
	if verifier, ok := scram.ParseVerifier(own.PasswordVerifier()); !ok || !verifier.Matches("hunter2") {
		t.Errorf("got the verifier %q", own.PasswordVerifier())
	}
	if SameCluster(before, *own) {
		t.Error("the password is ignored")
	}
}

func TestSettingsOfKilledServerAreIgnored(t *testing.T) {
	dir := t.TempDir()
	must.OK(t, os.WriteFile(filepath.Join(dir, "waiting"), Encode(&parse(t, "serve --database a").Serve), 0o600))
	if s, err := In(dir); s != nil || err != nil {
		t.Errorf("got %+v and %v", s, err)
	}
}

func TestCommand(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	must.OK(t, os.WriteFile("plain.yaml", []byte("archive: "+archive), 0o600))
	must.OK(t, os.WriteFile("secret.yaml", []byte("archive: "+archiveWithSecret), 0o600))

	self, err := os.Executable()
	must.OK(t, err)
	if got := Command(&parse(t, "serve").Serve, "init"); !strings.HasPrefix(got, self+" init ") {
		t.Errorf("a program that is not in PATH: got %s", got)
	}

	must.OK(t, os.Symlink(self, "seqd"))
	t.Setenv("PATH", dir)

	old := config.ServiceFile
	t.Cleanup(func() { config.ServiceFile = old })
	config.ServiceFile = filepath.Join(dir, "service.yaml")
	must.OK(t, os.WriteFile(config.ServiceFile, []byte("data-dir: "+dir+"/service"), 0o600))

	for flags, want := range map[string]string{
		"":                                  "seqd init --data-dir DIR/seqd-data",
		"--config plain.yaml":               "seqd init --data-dir DIR/seqd-data",
		"--config secret.yaml":              "cd DIR && seqd init --data-dir DIR/seqd-data --config DIR/secret.yaml",
		"--config service.yaml":             "sudo seqd init --data-dir DIR/service",
		"--exec-prefix=enter --data-dir=/d": "enter seqd init --data-dir /d",
	} {
		if got := Command(&parse(t, "serve "+flags).Serve, "init"); got != strings.ReplaceAll(want, "DIR", dir) {
			t.Errorf("%s: got %s, want %s", flags, got, want)
		}
	}
}

func TestContainerRestoresFromStandardInput(t *testing.T) {
	for prefix, want := range map[string]string{
		"docker exec 01ab":               "docker exec -i 01ab seqd restore --data-dir /d - <FILE",
		"kubectl exec -n shop seqd-1 --": "kubectl exec -i -n shop seqd-1 -- seqd restore --data-dir /d - <FILE",
	} {
		if got := RestoreFile(&config.Serve{ExecPrefix: prefix, DataDir: "/d"}); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
