package connstrings

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/seqd/tools/pgclient"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

// cases has one connection string on each line. Variables precede it, and end with " |". The word after a "!" is a part
// of the error with which seqd rejects a string on purpose. See newLab for the words in braces, and the files.
//
// The server A has TLS, the role "secret" needs a password there, and the role "certified" a certificate. B
// is a standby.
const cases = `
host=127.0.0.1 port={A}
  host = '127.0.0.1'	port=' {A}'dbname=my\ db
host=127.0.0.1 port={B} port={A} dbname='my db'
host=127.0.0.1 port={A} dbname='
host=127.0.0.1 port
postgresql://postgres@127.0.0.1:{A}/my%20db?application_name=a%26b&options=-c%20work_mem%3D5MB
postgres://127.0.0.1:{B}/template1?port={A}&dbname=postgres&
postgres://{socket URL}:{A}
postgres:///postgres?host={socket}&port={A}
postgres://127.0.0.1:{down},127.0.0.1:{B}
postgres://127.0.0.1:{A}/%zz
postgres://127.0.0.1:{A}?ssl=true
PGHOST=127.0.0.1 PGPORT={A} PGDATABASE=template1 PGAPPNAME=job PGOPTIONS=-cwork_mem=6MB | user=postgres
PGDATABASE=template1 | host=127.0.0.1 port={A} dbname=''
PGUSER=secret PGPASSWORD=one | host=127.0.0.1 port={A} dbname=postgres user=''
host=127.0.0.1 port={A} fallback_application_name=cron application_name=job keepalives=1 keepalives_idle=30 keepalives_interval=5 keepalives_count=2
host=127.0.0.1 port={A} tcp_user_timeout=5000 connect_timeout=-1 sslcompression=0 gssencmode=disable krbsrvname=x gsslib=x client_encoding=auto

hostaddr=127.0.0.1 port={A}
hostaddr=localhost port={A}
host=a,b hostaddr=127.0.0.1 port={A}
PGHOST={socket} PGHOSTADDR=127.0.0.1 | port={A}
PGHOSTADDR=127.0.0.1 | host=127.0.0.2 port={A}
host={socket},localhost hostaddr=,127.0.0.1 port={down},{A}
host=127.0.0.1,127.0.0.1 port={A},{B},{A}
host=127.0.0.1,127.0.0.1 port={B},{A} target_session_attrs=read-write
host=127.0.0.1,127.0.0.1 port={B},{A} target_session_attrs=primary
host=127.0.0.1,127.0.0.1 port={A},{B} target_session_attrs=read-only
host=127.0.0.1,127.0.0.1 port={A},{B} target_session_attrs=prefer-standby
host=127.0.0.1,127.0.0.1 port={down},{A} target_session_attrs=prefer-standby
PGTARGETSESSIONATTRS=standby | host=127.0.0.1 port={A}

service=twice
PGPORT={B} PGSERVICE=twice | dbname=template1
service=twice port={B}
service=missing
PGSYSCONFDIR={home}/etc PGSERVICEFILE={home}/missing | service=system
service=nested
PGSYSCONFDIR={home}/etc | service=system
PGSYSCONFDIR={home}/etc PGSERVICE=system | dbname=template1
PGSYSCONFDIR={home}/etc | service=twice
PGSERVICEFILE={home}/etc/pg_service.conf | service=twice

host=127.0.0.1 port={A} user=secret
host=127.0.0.1,127.0.0.1 port={down},{A} user=secret
host=localhost hostaddr=127.0.0.1 port={A} user=secret
host={socket} port={A} user=secret
host=127.0.0.1 port={A} user=secret password=wrong
PGPASSFILE={home}/missing | host=127.0.0.1 port={A} user=secret
PGPASSFILE={home}/escaped | host=127.0.0.1 port={A} user=secret
PGPASSFILE={home}/padded | host=127.0.0.1 port={A} user=secret
host=127.0.0.1 port={A} user=secret channel_binding=require
PGCHANNELBINDING=require | host=127.0.0.1 port={A}

host=127.0.0.1 port={A} sslmode=disable sslrootcert={home}/missing
host=127.0.0.1 port={A} sslmode=allow
host=127.0.0.1 port={A} sslmode=nonsense
PGSSLMODE=require | host=127.0.0.1 port={B} sslmode=''
host=127.0.0.1,127.0.0.1 port={A},{B} user=certified dbname=postgres
host=127.0.0.1 port={B} sslmode=require
host=127.0.0.1 port={B} requiressl=1
PGREQUIRESSL=1 | host=127.0.0.1 port={B}
PGREQUIRESSL=1 PGSSLMODE=prefer | host=127.0.0.1 port={B}
PGGSSENCMODE=require | host=127.0.0.1 port={A} !gssencmode=require
PGREQUIREPEER=nobody | host={socket} port={A}
PGREQUIREPEER=nobody | host=127.0.0.1 port={A}
host={socket} port={A} requirepeer={owner} sslmode=require
host=127.0.0.1 port={A} sslmode=require sslrootcert={home}/other.crt
host=127.0.0.1 port={A} sslmode=require sslrootcert={home}/missing !CA
host=127.0.0.1 port={A} sslmode=verify-ca sslrootcert={home}/ca.crt
host=127.0.0.1 port={A} sslmode=verify-full sslrootcert={home}/ca.crt
host=db.example.org hostaddr=127.0.0.1 port={A} sslmode=verify-full sslrootcert={home}/ca.crt sslsni=0
host=db.example.org hostaddr=127.0.0.1 port={A} sslmode=verify-full sslrootcert={home}/constrained.crt
HOME={home}/distrustful | host=127.0.0.1 port={A} sslmode=require sslrootcert=''
PGSSLCRL={home}/revoked.crl | host=127.0.0.1 port={A} sslmode=verify-ca sslrootcert={home}/ca.crt
host=127.0.0.1 port={A} sslmode=verify-ca sslrootcert={home}/ca.crt sslcrl={home}/valid.crl
host=127.0.0.1 port={A} sslmode=verify-ca sslrootcert={home}/ca.crt sslcrl={home}/other.crl
host=127.0.0.1 port={A} sslmode=verify-ca sslrootcert={home}/ca.crt sslcrl={home}/missing
host=127.0.0.1 port={A} sslmode=verify-ca sslrootcert={home}/ca.crt sslcrldir={home}/etc
HOME={home}/revoking | host=127.0.0.1 port={A} sslmode=require
PGSSLMAXPROTOCOLVERSION=TLSv1.2 | host=127.0.0.1 port={A}
host=127.0.0.1 port={A} sslmode=require ssl_min_protocol_version=TLSv1.3 ssl_max_protocol_version=TLSv1.2
host=127.0.0.1 port={A} user=certified dbname=postgres sslcert={home}/client.crt
host=127.0.0.1 port={A} user=certified dbname=postgres
`

// laterCases need the psql of PostgreSQL 18.
const laterCases = `
host=127.0.0.1 port={A} require_auth=scram-sha-256
PGREQUIREAUTH=scram-sha-256 | host=127.0.0.1 port={A} user=secret
host=127.0.0.1 port={A} user=certified dbname=postgres sslcert={home}/client.crt sslcertmode=disable
host=127.0.0.1 port={A} sslrootcert=system
host=127.0.0.1,127.0.0.1 port={down},{A} load_balance_hosts=random gssdelegation=0 max_protocol_version=latest
PGLOADBALANCEHOSTS=nonsense | host=127.0.0.1 port={A}
host=127.0.0.1 port={A} min_protocol_version=3.2
host=127.0.0.1 port={A} sslmode=require sslnegotiation=direct
`

// whereAmI describes a connection. Each client has its own default for application_name.
const whereAmI = `SELECT concat_ws(' ', current_setting('port'), inet_server_addr(), current_database(), current_user, current_setting('work_mem'),
nullif(nullif(current_setting('application_name'), 'psql'), 'seqd'), (SELECT version FROM pg_stat_ssl WHERE pid = pg_backend_pid()))`

// newLab starts the servers and writes the user's files. It returns the replacer for the words in braces.
func newLab(t *testing.T) *strings.Replacer {
	ca := issue(t, nil, "CA", 1)
	other := issue(t, nil, "Other CA", 1)
	server := issue(t, ca, "db.example.org", 2)
	client := issue(t, ca, "certified", 3)
	a := pgserver.ForTest(t, pgserver.Options{
		Files: map[string]string{"ca.crt": ca.text(), "server.crt": server.text(), "server.key": server.keyText(t)},
		Settings: map[string]string{
			"ssl":           "on",
			"ssl_ca_file":   "../ca.crt",
			"ssl_cert_file": "../server.crt",
			"ssl_key_file":  "../server.key",
		},
	})

	admin := sqltest.Connect(t, a.DSN("postgres"))
	for _, sql := range []string{
		`CREATE DATABASE "my db"`,
		"CREATE DATABASE secret",
		"CREATE ROLE secret LOGIN PASSWORD 'one'",
		"CREATE ROLE certified LOGIN",
	} {
		admin.Exec(sql)
	}

	b := pgserver.ForTest(t, pgserver.Options{})
	must.OK(t, b.Follow(a))

	must.OK(t, a.WriteFile("data/pg_hba.conf", "host all secret all scram-sha-256\nlocal all secret scram-sha-256\n"+
		"hostssl all certified all cert\nhost all certified all reject\nhost all all all trust\nlocal all all trust\n"))
	must.OK(t, a.Shutdown())
	must.OK(t, a.Restart())

	owner, err := exec.Command("stat", "-c", "%U", a.Path("ca.crt")).Output()
	must.OK(t, err)
	_, down, _ := strings.Cut(ports.AddrForTest(t), ":")
	home := t.TempDir()
	socket := a.Path("")
	words := strings.NewReplacer("{A}", fmt.Sprint(a.Port), "{B}", fmt.Sprint(b.Port), "{down}", down, "{home}", home,
		"{socket}", socket, "{socket URL}", strings.ReplaceAll(socket, "/", "%2F"),
		"{owner}", strings.TrimSpace(string(owner)))

	for name, text := range map[string]string{
		".pg_service.conf": "outside=1\n[other]\nnot a pair\n[twice] # first\nhost=127.0.0.1\nport={A}\nport={B}\n\n[twice]\nhost=127.0.0.1\nport={B}\n" +
			"[nested]\nhost=127.0.0.1\nport={A}\nservice=twice\n",
		"etc/pg_service.conf": "[system]\nhost=127.0.0.1\nport={A}\n[twice]\nhost=127.0.0.1\nport={B}\n",
		".pgpass":             "localhost:*:*:*:wrong\n{socket}:{A}:*:secret:one\n127.0.0.1:{A}:secret:secret:one\n*:*:*:*:wrong\n",
		"escaped":             `*:*:*:s\ecret:o\ne:comment`,
		"padded":              "*:*:*:secret:one \n",

		"ca.crt":                           ca.text(),
		"other.crt":                        other.text(),
		"client.crt":                       client.text(),
		".postgresql/postgresql.key":       client.keyText(t),
		"revoked.crl":                      ca.revoke(t, 2),
		"valid.crl":                        ca.revoke(t, 9),
		"other.crl":                        other.revoke(t, 9),
		"constrained.crt":                  ca.constrained(t).text(),
		"distrustful/.postgresql/root.crt": other.text(),
		"revoking/.postgresql/root.crt":    ca.text(),
		"revoking/.postgresql/root.crl":    ca.revoke(t, 2),
	} {
		path := filepath.Join(home, name)
		must.OK(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must.OK(t, os.WriteFile(path, []byte(words.Replace(text)), 0o600))
	}

	return words
}

// setEnvironment sets variables for the rest of a test.
func setEnvironment(t *testing.T, assignments string) {
	for assignment := range strings.FieldsSeq(assignments) {
		name, value, _ := strings.Cut(assignment, "=")
		t.Setenv(name, value)
	}
}

var caseParts = regexp.MustCompile(`^(?:(.*) \| )?(.*?)(?: !(\S+))?$`)

// compare checks that the tools reach the same session as psql, or that both fail.
func compare(t *testing.T, psql string, words *strings.Replacer, line string) (connected bool) {
	m := caseParts.FindStringSubmatch(words.Replace(line))
	setEnvironment(t, words.Replace("HOME={home} PGSYSCONFDIR={home}/missing PGUSER=postgres ")+m[1])
	out, psqlErr := exec.Command(psql, "-XAtw", "-c", whereAmI, "-d", m[2]).Output()
	want := cmp.Or(strings.TrimSpace(string(out)), "an error")

	got := "an error"
	conn, err := pgclient.Connect(t.Context(), m[2])
	if err == nil {
		defer conn.Close()
		must.OK(t, conn.QueryRow(t.Context(), whereAmI).Scan(&got))
		if port, _, _ := strings.Cut(got, " "); !strings.HasSuffix(pgclient.Where(conn), ":"+port) {
			t.Errorf("the port %s has answered, but reports name %s", port, pgclient.Where(conn))
		}
	}

	if m[3] != "" && !strings.Contains(fmt.Sprint(err), m[3]) {
		t.Errorf("got %v, want an error with %q", err, m[3])
	}
	if m[3] == "" && got != want {
		t.Errorf("seqd: %s (%v)\npsql: %s (%v)", got, err, want, psqlErr)
	}

	return err == nil
}

func TestSameAsPsql(t *testing.T) {
	words := newLab(t)
	for version, list := range map[string]string{"15": cases, "18": laterCases} {
		t.Run(version, func(t *testing.T) {
			psql := pgserver.Program(t, "psql")
			if version == "18" {
				psql = filepath.Join(pgserver.Require18(t), "psql")
			}

			connections := 0
			for line := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == '\n' }) {
				t.Run(line, func(t *testing.T) {
					if compare(t, psql, words, line) {
						connections++
					}
				})
			}

			t.Logf("%d strings lead to a session", connections)
			if connections == 0 {
				t.Error("no string leads to a session")
			}
		})
	}

	t.Run("bench names the server that has answered", func(t *testing.T) {
		out, err := seqdserver.Cmd(t.Context(), "bench", "--rounds=1", "--duration=10ms",
			"--cache=1", "--clients=1", "--session=long", "--json=-",
			words.Replace("host=127.0.0.1,127.0.0.1 port={down},{A} user=postgres")).Output()
		must.OK(t, err)

		var run struct{ Targets []struct{ Name, DSN string } }
		must.OK(t, json.Unmarshal(out, &run))
		got, want := run.Targets[0], words.Replace("127.0.0.1:{A}")
		if got.Name != want || !strings.Contains(got.DSN, want) {
			t.Errorf("got %+v, want %s", got, want)
		}
	})
}
