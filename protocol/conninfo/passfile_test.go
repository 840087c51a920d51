package conninfo

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
)

// withPassfile writes ~/.pgpass, and resolves a string whose defaults are the host h, the database d and the user u.
func withPassfile(t *testing.T, file, text string) *Params {
	must.OK(t, os.WriteFile(homeFile(".pgpass"), []byte(file), 0o600))
	p, err := Parse("host=h dbname=d user=u sslmode=disable " + text)
	must.OK(t, err)
	return p
}

// passwords returns the password that the driver gets for each host, separated by commas.
func passwords(t *testing.T, p *Params) string {
	var list []string
	for _, h := range p.Hosts {
		c, err := p.Config(h)
		must.OK(t, err)
		list = append(list, c.Password)
	}
	return strings.Join(list, ",")
}

// TestPassfile has the results of psql, which judges more files in cmd/e2e/connstrings.
func TestPassfile(t *testing.T) {
	inHome(t, "")
	for _, c := range []struct{ file, text, want string }{
		{`h:5432:d:u:p\$w\:\\`, "", `p$w:\`},
		{"*:*:*:*:pw:comment", "", "pw"},
		{"*:*:*:*: pw \r\n", "", " pw "},
		{"*:*:*:*:pw\\\n", "", `pw\`},
		{"*:*:*:*:\n*:*:*:*:pw", "", ""},
		{"*:*:*:u\n*:*:*:*:pw", "", "pw"},
		{" *:*:*:*:indented", "", ""}, // pgconn's own reader would accept this line.
		{`\h:*:\d:\u:pw`, "", "pw"},
		{`*:*:\*:*:pw`, "", ""},
		{`*:*:\*:*:pw`, "dbname=*", "pw"},
		{"#h:*:*:*:pw", "host=#h", ""},
		{"#" + strings.Repeat("x", 1<<17) + "\n*:*:*:*:pw", "", "pw"},
		{"::1:*:*:*:pw", "host=::1", "pw"},
		{`\:\:1:*:*:*:pw`, "host=::1", "pw"},
		{"*:1:*:*:one\n*:01:*:*:padded", "port=01", "padded"},
		{"a:1:*:*:one\nb:5432:*:*:two", "host=a,b,c port=1,,1", "one,two,"},
		{"127.0.0.1:*:*:*:address\nh:*:*:*:name", "host=h, hostaddr=127.0.0.1,127.0.0.1", "name,address"},
		{"localhost:*:*:*:local\n*:*:*:*:any", "host=''", "local"},
		{"localhost:*:*:*:local", "host=/run/seqd", ""},
		{"*:*:*:*:file", "password=given", "given"},
	} {
		if got := passwords(t, withPassfile(t, c.file, c.text)); got != c.want {
			t.Errorf("%.40q with %q: got %q, want %q", c.file, c.text, got, c.want)
		}
	}
}

func TestPassfileServesEveryDefaultSocket(t *testing.T) {
	inHome(t, "")
	for _, dir := range defaultSockets {
		for _, name := range []string{dir, "localhost"} {
			if got := passwords(t, withPassfile(t, name+":*:*:*:pw", "host="+dir)); got != "pw" {
				t.Errorf("a line for %s gives %s the password %q", name, dir, got)
			}
		}
	}
}

func TestKindsOfPassfile(t *testing.T) {
	inHome(t, "")
	t.Chdir(os.Getenv("HOME"))
	must.OK(t, syscall.Mkfifo("pipe", 0o600))
	must.OK(t, os.WriteFile("shared", []byte("*:*:*:*:pw"), 0o600))
	must.OK(t, os.Chmod("shared", 0o644))
	must.OK(t, os.Symlink("shared", "link"))

	for path, want := range map[string]string{"pipe": "", ".": "", "missing": "", "shared": "pw", "link": "pw"} {
		if got := passwords(t, withPassfile(t, "*:*:*:*:home", "passfile="+path)); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}

func TestExplainLogin(t *testing.T) {
	inHome(t, "")
	for _, c := range []struct{ file, text, code, want string }{
		{"#\n*:*:*:*:s\\:e\\\\c", "", "28P01", "; the password is from line 2 of FILE"},
		{"*:*:*:*:sec\r\n", "", "08P01", "; the password is from line 1 of FILE"},
		{"*:*:*:*:sec\t", "", "28P01", "; the password is from line 1 of FILE, and includes the white space at its end"},
		{`*:*:*:*:s\ec`, "", "28P01",
			`; the password is from line 1 of FILE, where a backslash must be written as \\ and a colon as \:`},
		{"\n *:*:*:*:sec", "", "28P01", "; line 2 of FILE does not match, because it starts with white space"},
		{"localhost:*:*:*:sec", "host=/run/seqd", "28P01",
			"; no line of FILE matches; for this socket, the host must be its directory, not localhost"},
		{"*:*:*:other:sec", "", "28P01", "; no line of FILE matches the host, port, database and user"},
		{"*:*:*:*:sec ", "password=given", "28P01", ""},
		{"*:*:*:*:sec ", "", "28000", ""},
		{"", "", "28P01", ""},
	} {
		const message = "authentication failed"
		p := withPassfile(t, c.file, c.text)
		got := p.ExplainLogin(p.Hosts[0], &pgconn.PgError{Code: c.code, Message: message})
		note := strings.Replace(c.want, "FILE", homeFile(".pgpass"), 1)
		want := &pgconn.PgError{Code: c.code, Message: message + note}
		if got.Error() != want.Error() {
			t.Errorf("%q: got %v, want %v", c.file, got, want)
		}
	}
}

// FuzzPassfile checks that escaped fields match their values, whatever follows the password. Any other line must not
// cause a panic.
func FuzzPassfile(f *testing.F) {
	f.Add("::1", "*", `a\:b `, `*:\`)
	f.Add("", `\`, "\xff", "")

	escape := strings.NewReplacer(`\`, `\\`, ":", `\:`, "*", `\*`).Replace
	f.Fuzz(func(t *testing.T, host, user, password, other string) {
		line := escape(host) + ":*:" + escape(user) + ":" + escape(password) + ":" + other
		if rest, ok := cutFields(line, host, other, user); !ok || unescapePassword(rest) != password {
			t.Errorf("%q: got %q, %t", line, unescapePassword(rest), ok)
		}
		if _, ok := cutFields(line, host+"x"); ok {
			t.Errorf("%q matches a longer host name", line)
		}

		rest, _ := cutFields(other, host, user)
		if got := unescapePassword(rest); len(got) > len(other) {
			t.Errorf("%q has the password %q", other, got)
		}
	})
}
