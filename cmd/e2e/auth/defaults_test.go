package auth

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/bouncer"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/netlab"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/seqd/tools/proc"
)

const localhost = "127.0.0.1"

// wantLocalLogins tries each OS user on the socket and over TCP. On the socket, root and the owner must need no
// password, and over TCP only the given users. The others must be told how to log in. The superuser has the password
// "secret" afterward, and before only if hasPassword is true.
func (m *machine) wantLocalLogins(hasPassword bool, overTCP ...int) {
	m.t.Helper()

	trusted := map[string][]int{m.home(): {root, owner}, localhost: overTCP}
	eachClient := func(refused func(user int, host string)) {
		for host, users := range trusted {
			for _, user := range []int{root, owner, stranger} {
				if slices.Contains(users, user) {
					m.want(user, m.psql(host), admitted)
				} else {
					refused(user, host)
				}
			}
		}
	}

	if !hasPassword {
		eachClient(func(user int, host string) { m.follow(user, m.want(user, m.psql(host), noneHasOne)) })
		m.sql("ALTER ROLE postgres PASSWORD 'secret'")
	}

	eachClient(func(user int, host string) {
		m.want(user, m.psql(host), asked)
		m.want(user, m.psql(host, "password=secret"), admitted)
		m.follow(user, m.want(user, m.psql(host, "password=wrong"), wrongPassword))
	})
}

func TestDefaultLogins(t *testing.T) {
	t.Parallel()

	t.Run("loopback", func(t *testing.T) {
		m := newMachine(t)
		m.serve("")
		m.wantLocalLogins(false, owner)
	})

	t.Run("password option", func(t *testing.T) {
		m, remote, addr := newNetwork(t)
		m.serve("0.0.0.0:5433", "--password-file", m.save("password", "secret"))
		m.wantLocalLogins(true)

		remote.want(owner, m.psql(addr), asked)
		remote.want(stranger, m.psql(addr, "password=secret sslmode=disable"), admitted)
	})

	t.Run("password option on loopback", func(t *testing.T) {
		m := newMachine(t)
		m.serve("", "--password-file", m.save("password", "secret"))
		m.wantLocalLogins(true)
	})

	t.Run("network address", func(t *testing.T) {
		m, remote, addr := newNetwork(t)
		m.serve("0.0.0.0:5433", m.certify(addr)...)
		remote.want(root, m.psql(addr, "sslmode=require password=secret"), wrongPassword)
		m.wantLocalLogins(false)

		for _, client := range []*machine{m, remote} { // The server's own address is not a local one.
			client.want(owner, m.psql(addr, "sslmode=disable password=secret"), "require TLS")
			client.want(owner, m.psql(addr, "sslmode=require"), asked)
			client.want(stranger, m.psql(addr, "sslmode=require password=secret"), admitted)
		}

		remote.want(root, m.psql(m.home()), asked) // A container can have a root user of its own.
	})

	t.Run("no socket", func(t *testing.T) {
		m := newMachine(t)
		m.server = seqdserver.ForTest(t, m.options(""))
		for _, user := range []int{root, stranger} {
			m.follow(user, m.want(user, m.psql(localhost), noneHasOne))
		}
	})
}

func TestRefusalsDoNotRevealRoles(t *testing.T) {
	t.Parallel()

	m := newMachine(t)
	m.serve("")
	wantSame := func(password, refusal string, roles ...string) {
		t.Helper()
		for _, host := range []string{m.home(), localhost} {
			missing := m.want(stranger, m.psql(host, "dbname=ids user=missing", password), refusal)
			for _, role := range roles {
				same := strings.ReplaceAll(missing, "missing", role)
				m.want(stranger, m.psql(host, "dbname=ids user="+role, password), same)
			}
		}
	}

	m.sql("CREATE ROLE staff")
	wantSame("", noneHasOne, "postgres", "staff")

	m.sql("CREATE ROLE joe LOGIN PASSWORD 'secret'")
	wantSame("", asked, "postgres", "joe")
	wantSame("password=wrong", wrongPassword, "postgres", "staff", "joe")
}

// TestLocalProxies checks that the clients of a proxy need a password, although the proxy runs as root.
func TestLocalProxies(t *testing.T) {
	t.Parallel()

	m := newMachine(t)
	m.serve("")
	l, err := net.Listen("tcp", localhost+":0")
	must.OK(t, err)
	netlab.Forward(t, l, m.server.Addr())
	proxy := fmt.Sprint("port=", l.Addr().(*net.TCPAddr).Port)

	m.follow(stranger, m.want(stranger, m.psql(localhost, proxy), noneHasOne))
	m.sql("ALTER ROLE postgres PASSWORD 'secret'")
	m.want(stranger, m.psql(localhost, proxy), asked)
	m.want(stranger, m.psql(localhost, proxy, "password=secret"), admitted)

	t.Run("PgBouncer", func(t *testing.T) {
		m.sql("CREATE ROLE app LOGIN PASSWORD '" + bouncer.Password + "'")
		pooler := fmt.Sprint("port=", bouncer.ForTest(t, m.server.Port(), "transaction", 1).Port)
		m.want(stranger, m.psql(localhost, pooler, "user=app"), "logged in as app")
		m.want(stranger, m.psql(localhost, pooler), wrongPassword)
	})
}

func TestAllowUnauthenticated(t *testing.T) {
	t.Parallel()

	m, remote, addr := newNetwork(t)
	m.serve("0.0.0.0:5433", "--allow-unauthenticated")
	m.sql("ALTER ROLE postgres PASSWORD 'secret'")

	m.want(stranger, m.psql(m.home()), admitted)
	m.want(stranger, m.psql(localhost), admitted)
	remote.want(stranger, m.psql(addr), admitted)
	remote.want(root, m.psql(m.home()), "other containers are not allowed")
}

// generatedRules is the file that seqd cert of release 1.1.0 wrote.
const generatedRules = `# Client authentication rules, in PostgreSQL's format. The first matching line applies.
# To reload this file, run SELECT pg_reload_conf() or send SIGHUP to the server.
#
# TYPE    DATABASE  USER  ADDRESS       METHOD
local     all       all                 trust
host      all       all   127.0.0.1/32  trust
host      all       all   ::1/128       trust
hostssl   all       all   all           scram-sha-256
`

// TestGeneratedRules checks that the trust rules of that file apply only while it is edited.
func TestGeneratedRules(t *testing.T) {
	t.Parallel()

	m, remote, addr := newNetwork(t)
	m.serve("0.0.0.0:5433", append(m.certify(addr), "--hba-file", m.save("pg_hba.conf", generatedRules))...)
	m.wantLocalLogins(false)
	remote.want(stranger, m.psql(addr, "sslmode=disable password=secret"), "no encryption")
	remote.want(stranger, m.psql(addr, "sslmode=require password=secret"), admitted)

	reload := func(rules, want string) {
		t.Helper()

		m.save("pg_hba.conf", rules)
		must.OK(t, syscall.Kill(m.server.PID(), syscall.SIGHUP))
		sqltest.Eventually(t, "psql prints "+want, func() bool {
			return strings.Contains(m.run(stranger, m.psql(localhost)), want)
		})
		m.want(stranger, m.psql(m.home()), want)
	}

	reload(generatedRules+"host all all all reject\n", admitted)
	reload(generatedRules, asked)
}

// TestStepsOfSeqdCert runs the commands that seqd cert prints, up to a login from another machine.
func TestStepsOfSeqdCert(t *testing.T) {
	t.Parallel()

	m, remote, addr := newNetwork(t)
	find := func(pattern, text string) string {
		t.Helper()

		match := regexp.MustCompile(pattern).FindStringSubmatch(text)
		if match == nil {
			t.Fatalf("%s does not match:\n%s", pattern, text)
		}
		return match[1]
	}

	steps := m.run(owner, "seqd cert "+addr)
	server, err := proc.Start(m.command(t.Context(), owner, "exec "+find(`\n  (seqd --.*)`, steps)), syscall.SIGKILL, nil)
	must.OK(t, err)
	t.Cleanup(func() { _ = server.Stop(syscall.SIGKILL, seqdserver.StopTimeout) })

	await := func(text string) {
		t.Helper()
		sqltest.Eventually(t, "the server prints "+text, func() bool { return strings.Contains(server.Tail(), text) })
	}

	await("create the cluster")
	m.want(owner, find(`run "(seqd init)"`, steps)+" && echo done", "done")
	await(" ready: ")

	create := fmt.Sprintf(`%s -Xw -c "%s"`, find(`try: (.*)`, server.Tail()), find(`(CREATE ROLE .*)`, steps))
	m.want(owner, create, "CREATE ROLE")

	connect := find(`\n  (psql .*)`, steps) + whoAmI
	remote.want(owner, connect, asked)
	remote.want(owner, "PGPASSWORD="+find(`PASSWORD ('.*')`, steps)+" "+connect, "logged in as joe")
}
