package connstrings

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/image/client"
	"seqd/cmd/seqd/tools/pgclient"
	"seqd/protocol/conninfo"
)

// echoDefaults leads to the server of newEcho. Because of hostaddr, the host is only a name in the password file.
const echoDefaults = "host=h hostaddr=127.0.0.1 port={port} dbname=d user=u sslmode=disable gssencmode=disable "

// passfile is the content of a password file, and the parameters that override echoDefaults.
type passfile struct{ content, parameters string }

var passfiles = []passfile{
	{`h:{port}:d:u:p\$w\:\\`, ""},
	{"*:*:*:*:pw:comment", ""},
	{"*:*:*:*: pw \r\n", ""},
	{"*:*:*:*:p\rw\t\r\r\n", ""},
	{"*:*:*:*:pw\\\n", ""},
	{"*:*:*:*:pw\\\r\n*:*:*:*:next", ""},
	{"*:*:*:*:'p\\\xe4 \"w\" #ä", ""},
	{"*:*:*:*:\n*:*:*:*:pw", ""},
	{"*:*:*:u\n*:*:*:*:pw", ""},
	{"*:*:*:u\\\n*:*:*:*\n\n::::\n*:*:*:*:pw", ""},
	{" *:*:*:*:indented", ""},
	{"h :*:*:*:padded\nH:*:*:*:capital\n**:*:*:*:two\nh*:*:*:*:pattern", ""},
	{`\h:*:\d:\u:pw`, ""},
	{`*:*:\*:*:pw`, ""},
	{`*:*:\*:*:pw`, "dbname=*"},
	{`*:*:d\:u:pw`, ""},
	{"*:*:a\\b:*:single\n*:*:a\\\\b:*:double", `dbname=a\\b`},
	{"#h:*:*:*:pw", "host=#h"},
	{`\#h:*:*:*:pw`, "host=#h"},
	{"#" + strings.Repeat("x", 1<<17) + "\n*:*:*:*:pw", ""},
	{"*:*:*:*:" + strings.Repeat("x", 5000), ""},

	{"::1:*:*:*:pw", "host=::1"},
	{`\:\:1:*:*:*:pw`, "host=::1"},
	{"[::1]:*:*:*:pw", "host=::1"},
	{"*:{port}:*:*:one\n*:0{port}:*:*:padded", "port=0{port}"},
	{"a:*:*:*:one\nb:{down}:*:*:two\nb:{port}:*:*:three", "host=a,b hostaddr=127.0.0.1,127.0.0.1 port={down},{port}"},
	{"127.0.0.1:*:*:*:address\nh:*:*:*:name", ""},
	{"localhost:*:*:*:name\n127.0.0.1:*:*:*:address", "host=''"},
	{"localhost:*:*:*:local", "host={socket} hostaddr=''"},
	{"{socket}/:*:*:*:slash\n{socket}:*:*:*:pw", "host={socket} hostaddr=''"},
	{"*:*:u:u:pw", "dbname=''"},
	{"*:*:*:*:file", "password=given"},
	{"*:*:*:*:file", "password=''"},
	{"*:*:*:*:file", "passfile={socket}"},
}

// randomPassfile returns a file whose lines nearly match the names that it chooses.
func randomPassfile(r *rand.Rand) passfile {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	text := func(n int) (s string) {
		for range n {
			s += pick("a", "b", ":", `\`, `\`, "*", " ", "#", "\r")
		}
		return s
	}

	host := pick("h", "::1", "#", "*")
	database := text(1 + r.IntN(2))
	user := text(1 + r.IntN(2))

	var content string
	for i := range 4 {
		for _, value := range []string{host, "*", database, user} {
			escaped := strings.NewReplacer(`\`, `\\`, ":", `\:`).Replace(value)
			content += pick("*", "*", value, value, escaped, escaped, `\`+value, text(1)+value) + ":"
		}
		content += text(r.IntN(2)) + fmt.Sprint(i) + text(r.IntN(5)) + pick("\n", "\n", "\r\n", "")
	}

	return passfile{content, "host=" + host + " dbname=" + conninfo.Quote(database) + " user=" + conninfo.Quote(user)}
}

// newEcho starts a server that asks for the password, and returns it in an error. It returns a function that writes a
// password file and returns the connection string. The user "first" needs no password.
func newEcho(t *testing.T) func(passfile) string {
	dir, err := os.MkdirTemp("", "echo") // The path of a socket must be short.
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, os.RemoveAll(dir)) })
	t.Setenv("HOME", dir)

	address := ports.AddrForTest(t)
	_, port, _ := strings.Cut(address, ":")
	_, down, _ := strings.Cut(ports.AddrForTest(t), ":")
	for network, address := range map[string]string{"tcp": address, "unix": dir + "/.s.PGSQL." + port} {
		listener, err := net.Listen(network, address)
		must.OK(t, err)
		t.Cleanup(func() { must.OK(t, listener.Close()) })
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				go echoPassword(conn)
			}
		}()
	}

	words := strings.NewReplacer("{port}", port, "{down}", down, "{socket}", dir)
	return func(f passfile) string {
		must.OK(t, os.WriteFile(filepath.Join(dir, ".pgpass"), []byte(words.Replace(f.content)), 0o600))
		return words.Replace(echoDefaults + f.parameters)
	}
}

// echoPassword serves one client. If anything fails, the client reports that.
func echoPassword(conn net.Conn) {
	defer conn.Close()
	backend := pgproto3.NewBackend(conn, conn)
	message, _ := backend.ReceiveStartupMessage()
	if startup, ok := message.(*pgproto3.StartupMessage); ok && startup.Parameters["user"] == "first" {
		backend.Send(&pgproto3.AuthenticationOk{})
		backend.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	} else {
		backend.Send(&pgproto3.AuthenticationCleartextPassword{})
	}
	_ = backend.Flush()

	message, _ = backend.Receive()
	if m, ok := message.(*pgproto3.PasswordMessage); ok {
		text := fmt.Sprintf("<%x>", m.Password)
		backend.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "28P01", Message: text})
		_ = backend.Flush()
	}
}

var echo = regexp.MustCompile(`<([0-9a-f]*)>|no password supplied`)

// echoed returns the password in a client's output.
func echoed(t *testing.T, output string) string {
	t.Helper()
	m := echo.FindStringSubmatch(output)
	if m == nil {
		t.Fatalf("the server has not asked for a password: %s", output)
	}

	password, err := hex.DecodeString(m[1])
	must.OK(t, err)
	return string(password)
}

func TestSamePasswordAsPsql(t *testing.T) {
	psql := pgserver.Program(t, "psql")
	prepare := newEcho(t)

	files := passfiles
	r := rand.New(rand.NewPCG(1, 2))
	for range 60 {
		files = append(files, randomPassfile(r))
	}

	found := 0
	for _, f := range files {
		dsn := prepare(f)
		out, _ := exec.Command(psql, "-Xw", "-d", dsn).CombinedOutput()
		want := echoed(t, string(out))
		if want != "" {
			found++
		}

		_, err := pgclient.Connect(t.Context(), dsn)
		if got := echoed(t, fmt.Sprint(err)); got != want {
			t.Errorf("%.200q with %q: seqd sends %.40q, and psql %.40q", f.content, f.parameters, got, want)
		}
	}

	if found < len(files)/2 {
		t.Errorf("psql finds a password in only %d of %d files", found, len(files))
	}
}

// TestPasswordAfterConnect checks that the image's psql looks the password up again for another user and database.
func TestPasswordAfterConnect(t *testing.T) {
	dsn := newEcho(t)(passfile{"*:*:d:*:old\n*:*:*:first:old\n*:*:shop:second:new ", "user=first"})

	var out strings.Builder
	client.Psql(t.Context(), []string{"-d", dsn}, strings.NewReader("\\connect shop second\n"), &out, &out)
	if echoed(t, out.String()) != "new " || !strings.Contains(out.String(), "line 3 of") {
		t.Errorf("got %s", &out)
	}
}
