package auth

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/netlab"
	"seqd/cmd/e2e/harness/otheruser"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

// The OS users of a machine. The owner runs the server.
const (
	root     = 0
	owner    = 64001
	stranger = 64002
)

// machine has several OS users, and a server that one of them runs.
type machine struct {
	t       *testing.T
	dir     string   // Every user can read it.
	psqlDir string   // The directory of psql.
	network []string // The command prefix that enters the machine's network namespace, if it has one.
	server  *seqdserver.Server
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	testskip.Slow(t, testskip.NeedsRoot)

	m := &machine{
		t:       t,
		psqlDir: filepath.Dir(pgserver.Program(t, "psql")),
		dir:     otheruser.Share(t, seqdserver.BinaryForTest(t), owner),
	}
	must.OK(t, os.Chmod(m.home(), 0o755))
	return m
}

// newNetwork returns two machines that share their files, and the IP address of the first.
func newNetwork(t *testing.T) (local, remote *machine, addr string) {
	t.Helper()

	local = newMachine(t)
	lab := netlab.ForTest(t, 2)
	remote = new(*local)
	local.network = lab.Prefix(0)
	remote.network = lab.Prefix(1)
	return local, remote, lab.Addr(0)
}

// home returns the owner's directory, which has the server's socket. Commands run in it.
func (m *machine) home() string { return filepath.Join(m.dir, strconv.Itoa(owner)) }

// save writes a file that every user can read, and returns its path.
func (m *machine) save(name, content string) string {
	path := filepath.Join(m.dir, name)
	must.OK(m.t, os.WriteFile(path, []byte(content), 0o644))
	return path
}

// options returns the options for the owner's server, without a Unix socket. An empty address stands for a port
// on loopback.
func (m *machine) options(listen string, args ...string) seqdserver.Options {
	return seqdserver.Options{
		Listen: listen,
		Binary: filepath.Join(m.dir, "seqd"),
		Prefix: slices.Concat(m.network, otheruser.Prefix(owner)),
		Args:   append(args, "--cluster-listen", "off"),
	}
}

// serve starts the owner's server, with a Unix socket.
func (m *machine) serve(listen string, args ...string) {
	m.t.Helper()
	m.server = seqdserver.ForTest(m.t, m.options(listen, append(args, "--socket-dir", m.home())...))
}

// certify runs seqd cert, and returns the server's flags for TLS.
func (m *machine) certify(host string) []string {
	m.t.Helper()
	m.want(owner, "seqd cert "+host, "ca.pem")

	dir := filepath.Join(m.home(), "seqd-tls")
	return []string{"--tls-cert", filepath.Join(dir, "server.pem"), "--tls-key", filepath.Join(dir, "server.key")}
}

// command returns a shell command of a user.
func (m *machine) command(ctx context.Context, user int, line string) *exec.Cmd {
	words := slices.Concat(m.network, otheruser.Prefix(user), []string{"sh", "-c", line})
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Dir = m.home()
	cmd.Env = []string{"PATH=" + m.dir + ":" + m.psqlDir + ":" + os.Getenv("PATH"), "HOME=" + m.home()}
	return cmd
}

// run returns the output of a user's shell command, whether or not it succeeds.
func (m *machine) run(user int, line string) string {
	ctx, cancel := context.WithTimeout(m.t.Context(), seqdserver.StartTimeout)
	defer cancel()

	out, _ := m.command(ctx, user, line).CombinedOutput()
	return string(out)
}

// want runs a user's shell command, and returns its output, which must contain the given text.
func (m *machine) want(user int, line, text string) string {
	m.t.Helper()

	out := m.run(user, line)
	if !strings.Contains(out, text) {
		m.t.Errorf("user %d: %s: want %q in the output:\n%s", user, line, text, out)
	}
	return out
}

// whoAmI are the options that make psql print its role, and never prompt for a password.
const whoAmI = ` -XAtw -c "SELECT 'logged in as ' || current_user"`

// What psql prints after a login as the superuser, or after a refusal.
const (
	admitted      = "logged in as postgres"
	noneHasOne    = "this connection requires a password, but no role has one"
	asked         = "no password supplied"
	wrongPassword = "password authentication failed"
)

// psql returns a command that logs in, as the superuser unless the parameters name another role.
func (m *machine) psql(host string, parameters ...string) string {
	return fmt.Sprintf("psql 'host=%s port=%d user=postgres dbname=postgres %s'%s",
		host, m.server.Port(), strings.Join(parameters, " "), whoAmI)
}

// sql runs statements as the superuser.
func (m *machine) sql(statements string) {
	m.t.Helper()
	m.want(owner, m.psql(m.home())+` -c "`+statements+`" && echo done`, "done")
}

var (
	hintedCommand = regexp.MustCompile(`HINT: .*: ((?:sudo |psql ).*)`)
	sudo          = regexp.MustCompile(`^sudo (?:-u '?#(\d+)'? )?`)
)

// follow runs the command in the hint of a refusal, which must log in. It imitates sudo, which may not be installed.
func (m *machine) follow(user int, refusal string) {
	m.t.Helper()

	hint := hintedCommand.FindStringSubmatch(refusal)
	if hint == nil {
		m.t.Errorf("user %d: the refusal has no command:\n%s", user, refusal)
		return
	}

	line := hint[1]
	if prefix := sudo.FindStringSubmatch(line); prefix != nil {
		user, _ = strconv.Atoi(prefix[1]) // Without -u, the result is 0, which is root.
		line = line[len(prefix[0]):]
	}
	m.want(user, line+whoAmI, admitted)
}
