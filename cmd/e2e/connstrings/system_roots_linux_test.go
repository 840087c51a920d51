package connstrings

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testenv"
)

// systemRootsCases has the format of cases, but an error is expected only after a "!". The server's certificate names
// localhost, and is signed by one of the system's CAs, which are in system.crt.
const systemRootsCases = `
host=127.0.0.1 sslmode=verify-ca !sslrootcert=FILE
host=127.0.0.1 sslmode=verify-ca sslrootcert='' !sslrootcert=FILE
host=127.0.0.1 sslmode=verify-ca sslsni=0 !sslrootcert=FILE
PGSSLMODE=verify-ca | host=127.0.0.1 !sslrootcert=FILE
host=localhost sslmode=verify-ca
host=localhost sslmode=verify-ca sslsni=0
host=127.0.0.1,localhost sslmode=verify-ca
host={socket} sslmode=verify-ca

host=127.0.0.1 sslmode=verify-ca sslrootcert={home}/ca.crt
host=127.0.0.1 sslmode=verify-ca sslrootcert={home}/system.crt
PGSSLROOTCERT={home}/ca.crt | host=127.0.0.1 sslmode=verify-ca
HOME={home}/trusting | host=127.0.0.1 sslmode=verify-ca
host=localhost sslmode=verify-ca sslrootcert={home}/other.crt !authority
SSL_CERT_FILE={home}/other.crt | host=localhost sslmode=verify-ca !authority

host=127.0.0.1 sslmode=prefer
host=127.0.0.1 sslmode=require
host=127.0.0.1 sslmode=require sslrootcert={home}/ca.crt
host=127.0.0.1 sslmode=verify-full !SANs
host=127.0.0.1 sslmode=verify-ca sslrootcert=system !SANs
`

// hostaddrCases continues systemRootsCases. The image's psql does not support hostaddr.
const hostaddrCases = `
hostaddr=127.0.0.1 sslmode=verify-ca !sslrootcert=FILE
host='' hostaddr=127.0.0.1 sslmode=verify-ca !sslrootcert=FILE
host={socket} hostaddr=127.0.0.1 sslmode=verify-ca !sslrootcert=FILE
host=localhost hostaddr=127.0.0.1 sslmode=verify-ca
hostaddr=127.0.0.1 sslmode=verify-ca sslrootcert={home}/ca.crt
`

// TestSystemRoots checks that sslmode=verify-ca verifies the host name if it relies on the system's CAs, and only then.
// The clients are separate processes, because a Go program reads the system's CAs only once.
func TestSystemRoots(t *testing.T) {
	ca := issue(t, nil, "CA", 1)
	other := issue(t, nil, "Other CA", 1)
	server := issue(t, ca, "server", 2, "localhost")
	pg := pgserver.ForTest(t, pgserver.Options{
		Files:    map[string]string{"server.crt": server.text(), "server.key": server.keyText(t)},
		Settings: map[string]string{"ssl": "on", "ssl_cert_file": "../server.crt", "ssl_key_file": "../server.key"},
	})

	home := t.TempDir()
	words := strings.NewReplacer("{home}", home, "{socket}", pg.Path(""))
	must.OK(t, os.MkdirAll(filepath.Join(home, "trusting/.postgresql"), 0o700))
	for name, text := range map[string]string{
		"ca.crt":                        ca.text(),
		"other.crt":                     other.text(),
		"system.crt":                    other.text() + ca.text(),
		"trusting/.postgresql/root.crt": ca.text(),
	} {
		must.OK(t, os.WriteFile(filepath.Join(home, name), []byte(text), 0o600))
	}

	psql := filepath.Join(home, "psql")
	if out, err := testenv.Tool("go", "build", "-buildvcs=false", "-ldflags=-w", "-o", psql, "seqd/cmd/image").
		CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	seqd := seqdserver.BinaryForTest(t)
	for _, client := range []struct {
		name      string
		command   []string // The connection string follows.
		connected string   // Part of the output if the client has connected.
		cases     string
	}{
		{"tool", []string{seqd, "advance", "--draft"}, "is not a seqd server", systemRootsCases + hostaddrCases},
		{"archive", []string{seqd, "backup", filepath.Join(home, "backup"), "--archive"}, "is empty",
			systemRootsCases + hostaddrCases},
		{"image", []string{psql, "-Atc", "SELECT 'answered'", "-d"}, "answered", systemRootsCases},
	} {
		for line := range strings.FieldsFuncSeq(client.cases, func(r rune) bool { return r == '\n' }) {
			t.Run(client.name+" "+line, func(t *testing.T) {
				m := caseParts.FindStringSubmatch(words.Replace(line))
				setEnvironment(t, words.Replace("HOME={home} SSL_CERT_FILE={home}/system.crt ")+m[1])

				cmd := exec.Command(client.command[0], client.command[1:]...)
				cmd.Args = append(cmd.Args, fmt.Sprintf("%s port=%d user=postgres dbname=postgres", m[2], pg.Port))
				out, err := cmd.CombinedOutput()

				want := cmp.Or(m[3], client.connected)
				if !strings.Contains(string(out), want) {
					t.Errorf("got %s (%v), want %q", out, err, want)
				}

				const remedy = "sslrootcert=FILE"
				if want != remedy && strings.Contains(string(out), remedy) {
					t.Errorf("got the advice for another error: %s", out)
				}
			})
		}
	}
}
