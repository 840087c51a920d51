package config

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func parse(t *testing.T, args ...string) (*CLI, any, error) {
	t.Helper()
	return Parse(args, io.Discard, io.Discard, func(int) {})
}

func TestDefaults(t *testing.T) {
	cli, command, err := parse(t)
	if err != nil || command != &cli.Serve {
		t.Fatal(command, err)
	}

	s := cli.Serve
	if !slices.Equal(s.Listen, []string{"127.0.0.1:5433"}) || s.DataDir != "./seqd-data" || s.Ephemeral {
		t.Errorf("%+v", s)
	}
}

func TestPrecedence(t *testing.T) {
	path := filepath.Join(t.TempDir(), "seqd.yaml")
	if err := os.WriteFile(path, []byte("listen: 127.0.0.1:1\ndata-dir: /file\nmax-connections: 7\n"),
		0o600); err != nil {
		t.Fatal(err)
	}

	t.Setenv("SEQD_LISTEN", "127.0.0.1:2")
	t.Setenv("SEQD_DATA_DIR", "/environment")

	cli, _, err := parse(t, "--config", path, "--listen", "127.0.0.1:3")
	if err != nil {
		t.Fatal(err)
	}

	s := cli.Serve
	if !slices.Equal(s.Listen, []string{"127.0.0.1:3"}) || s.DataDir != "/environment" || s.MaxConnections != 7 {
		t.Errorf("%+v", s)
	}
}

// TestRejected checks that each error names the invalid flag or value.
func TestRejected(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}

	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--listen", "nonsense"}, "--listen"},
		{[]string{"--listen", ""}, "--listen"},
		{[]string{"--listen", "127.0.0.1:1,nonsense"}, `"nonsense"`},
		{[]string{"--listen", "127.0.0.1:70000"}, "--listen"},
		{[]string{"--listen", "0.0.0.0:5433"}, "--hba-file"},
		{[]string{"--listen", ":5433"}, "--hba-file"},
		{[]string{"--admin-listen", "here"}, "--admin-listen"},
		{[]string{"--admin-listen", "127.0.0.1:70000"}, "--admin-listen"},
		{[]string{"--admin-listen", "0.0.0.0:9433"}, "--admin-remote"},
		{[]string{"--admin-remote"}, "--admin-listen"},
		{[]string{"--tls-cert", "c"}, "--tls-key"},
		{[]string{"--tls-key", "k"}, "--tls-cert"},
		{[]string{"--tls-client-ca", "a"}, "--tls-client-ca"},
		{[]string{"--ident-file", "i"}, "--hba-file"},
		{[]string{"--hba-file", "h", "--allow-unauthenticated"}, "--allow-unauthenticated"},
		{[]string{"cert", "--days", "0"}, "--days"},
		{[]string{"cert", "host:5433"}, "without a port"},
		{[]string{"cert", "a b"}, "without a port"},
		{[]string{"--data-dir", " "}, "--data-dir"},
		{[]string{"--prelog-max", "-1"}, "--prelog-max"},
		{[]string{"--prelog-max", "9999999999999999"}, "--prelog-max"},
		{[]string{"--max-connections", "0"}, "--max-connections"},
		{[]string{"--max-message-size", "1"}, "--max-message-size"},
		{[]string{"--auth-timeout", "soon"}, "--auth-timeout"},
		{[]string{"--auth-timeout", "0s"}, "--auth-timeout"},
		{[]string{"--shutdown-timeout=-1s"}, "--shutdown-timeout"},
		{[]string{"--log-level", "loud"}, "--log-level"},
		{[]string{"--log-format", "xml"}, "--log-format"},
		{[]string{"--no-such-flag"}, "--no-such-flag"},
		{[]string{"dance"}, "dance"},
		{[]string{"--config", filepath.Join(dir, "missing.yaml")}, "missing.yaml"},
		{[]string{"--config", write("unknown.yaml", "lisen: 127.0.0.1:1\n")}, "lisen"},
		{[]string{"--config", write("broken.yaml", "listen: [\n")}, "configuration file"},
		{[]string{"--config", write("bad.yaml", "max-connections: many\n")}, "--max-connections"},
	} {
		_, _, err := parse(t, c.args...)
		var usage *UsageError
		if !errors.As(err, &usage) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v: error %v does not name %q", c.args, err, c.want)
		}
	}
}

// TestHostsOfCertificates checks that IPv6 addresses are accepted with and without brackets.
func TestHostsOfCertificates(t *testing.T) {
	cli, _, err := parse(t, "cert", "[::1]", "::2", "db.example.org")
	if want := []string{"::1", "::2", "db.example.org"}; err != nil || !slices.Equal(cli.Cert.Hosts, want) {
		t.Errorf("%q, %v", cli.Cert.Hosts, err)
	}
	if _, _, err := parse(t, "cert", "[db]"); err == nil {
		t.Error("a name in brackets is accepted")
	}
}

// TestSeveralAddresses checks the list syntax of --listen on the command line, in a file and in the environment.
func TestSeveralAddresses(t *testing.T) {
	want := []string{"127.0.0.1:1", "[::1]:2", "localhost:3"}
	check := func(how string, args ...string) {
		t.Helper()
		if cli, _, err := parse(t, args...); err != nil || !slices.Equal(cli.Serve.Listen, want) {
			t.Errorf("%s: %q, %v", how, cli.Serve.Listen, err)
		}
	}

	check("flags", "--listen", "127.0.0.1:1", "--listen", "[::1]:2,localhost:3")
	for _, text := range []string{
		`listen: ["127.0.0.1:1", "[::1]:2", localhost:3]`,
		`listen: 127.0.0.1:1, [::1]:2, localhost:3`,
	} {
		path := filepath.Join(t.TempDir(), "seqd.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		check(text, "--config", path)
	}

	t.Setenv("SEQD_LISTEN", "127.0.0.1:1,[::1]:2, localhost:3")
	check("environment")
	cli, _, err := parse(t, "--listen", "*:5433", "--allow-unauthenticated")
	if err != nil || cli.Serve.Listen[0] != ":5433" {
		t.Errorf("all addresses: %v, %v", cli, err)
	}

	for _, all := range []string{"*:5433", "0.0.0.0:5433"} {
		_, _, err := parse(t, "--listen", all)
		if err == nil || !strings.Contains(err.Error(), "seqd cert db.example.org\n") {
			t.Errorf("--listen %s: the error does not suggest a seqd cert command with a host name: %v", all, err)
		}
	}

	_, _, err = parse(t, "--listen", "127.0.0.1:1,0.0.0.0:2")
	if err == nil || !strings.Contains(err.Error(), "--hba-file") {
		t.Errorf("with one of two addresses not on loopback: got %v, want an error that names --hba-file", err)
	}
}

func TestEmptyConfigurationFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "seqd.yaml")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := parse(t, "--config", path); err != nil {
		t.Error(err)
	}
}

func TestAllowUnauthenticated(t *testing.T) {
	if _, _, err := parse(t, "--listen", "0.0.0.0:5433", "--allow-unauthenticated"); err != nil {
		t.Error(err)
	}
}

// TestCertificateAllowsNetwork checks that a network address needs no rules if the server offers TLS.
func TestCertificateAllowsNetwork(t *testing.T) {
	for listen, want := range map[string]bool{"localhost:1,[::1]:1": false, "127.0.0.1:1,192.0.2.1:1": true, "*:1": true} {
		cli, _, err := parse(t, "--listen", listen, "--tls-cert", "c", "--tls-key", "k")
		if err != nil || cli.Serve.OnNetwork() != want {
			t.Errorf("%s: got the error %v, or OnNetwork is not %v", listen, err, want)
		}
	}
}

// TestTemporaryPasswordNeedsParent checks that a leftover variable opens no other server.
func TestTemporaryPasswordNeedsParent(t *testing.T) {
	t.Setenv(TemporaryPasswordVariable, "p")
	for flags, want := range map[string]string{"--ephemeral": "", "--parent-pid=7": "p"} {
		cli, _, err := parse(t, strings.Fields(flags)...)
		if err != nil || cli.Serve.TemporaryPassword != want {
			t.Errorf("%s: got the error %v, or the password is not %q", flags, err, want)
		}
	}
}
