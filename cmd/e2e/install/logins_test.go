package install

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	setPassword = `sudo psql -h /run/seqd -p 5433 -U postgres -c "alter role postgres password 'secret'"`
	bundleFile  = "seqd-tls/192.0.2.1.tar"
)

// onSocket lists the logins that never need a password.
var onSocket = []string{"root at /run/seqd", "seqd at /run/seqd"}

// logins checks who can log in to a new service, before and after the superuser has a password, and with a bundle.
func logins(s *site) {
	s.provide(1)
	db1 := s.nodes[0]
	steps := section(s.t, "docs/install.md", "Running as a service")
	s.enter(db1, steps[0].Commands[0])
	s.expect(db1, "sudo seqd health", waitingHealth)
	s.needsSudo("seqd init", "seqd init --data-dir /var/lib/seqd", "seqd health", "seqd cluster recover")
	for _, line := range steps[0].Commands[1:] {
		s.enter(db1, line)
	}

	s.needsSudo("seqd health", "seqd cluster status", "seqd backup file",
		"seqd advance --draft 'host=/run/seqd port=5433 dbname=postgres user=postgres'")
	withoutAddress := append(slices.Clone(onSocket), "seqd at 127.0.0.1")
	s.expectLogins("", withoutAddress)
	s.followHints()

	s.output(db1, setPassword)
	s.expectLogins("secret", withoutAddress)

	s.acceptRemoteClients()
	s.expectLogins("secret", onSocket)
	s.expectRemoteLogins()
	s.needsSudo("seqd health", "seqd cert --install "+bundleFile)
	s.output(db1, "sudo test ! -e /etc/seqd/tls/pg_hba.conf")

	s.output(db1, strings.Replace(setPassword, "'secret'", "null", 1))
	s.expectLogins("", onSocket)
	s.followHints()
}

// loginsAfterUpgrade upgrades a service with a bundle of 1.1.0, and renews its certificates.
func loginsAfterUpgrade(s *site) {
	db1 := s.installRelease("1.1.0")
	create, install := "seqd cert --bundle 192.0.2.1", "sudo seqd cert --install "+bundleFile
	upgrade := "sudo apt install ./dist/" + filepath.Base(s.deb)
	for _, line := range []string{
		create, install, "sudo systemctl restart seqd",
		`psql -h /run/seqd -p 5433 -U postgres -c "create sequence orders"`,
	} {
		s.enter(db1, line)
	}

	old := s.output(db1, "cat "+bundleFile)
	s.enter(db1, upgrade)
	s.expect(db1, "sudo seqd health", "healthy: …\n")
	s.expect(db1, "stat -c '%a %U:%G' "+settings, protected+"\n")
	s.expectLogins("", onSocket)
	s.followHints()

	s.output(db1, setPassword)
	s.expectLogins("secret", onSocket)
	s.expectRemoteLogins()

	before := s.output(db1, "sudo cat "+settings)
	for _, line := range []string{install, create, install, "sudo systemctl reload seqd"} {
		s.enter(db1, line)
	}
	if after := s.output(db1, "sudo cat "+settings); after != before {
		s.t.Errorf("a renewal has changed the settings to:\n%s", after)
	}

	s.expectLogins("secret", onSocket)

	// A service with another group must still be able to read its settings after an upgrade.
	db1 = s.installRelease("1.1.0")
	s.enter(db1, `psql -h /run/seqd -p 5433 -U postgres -c "create sequence orders"`)
	db1.run(s.t, "sh", "-ec", `chown root:root $1; chmod 644 $1; cd /etc/systemd/system; mkdir seqd.service.d
		printf '[Service]\nGroup=daemon\n' >seqd.service.d/override.conf
		systemctl daemon-reload; systemctl reset-failed seqd`, "sh", settings)
	s.enter(db1, upgrade)
	s.expect(db1, "sudo seqd health", "healthy: …\n")

	// A new machine gets the bundle that 1.1.0 has made.
	s.provide(1)
	db1 = s.nodes[0]
	s.put(db1, "old.tar", []byte(old))
	for _, line := range []string{
		upgrade, "sudo seqd cert --install old.tar", "sudo systemctl restart seqd", "sudo seqd init", setPassword,
	} {
		s.enter(db1, line)
	}

	s.expectLogins("secret", onSocket)
	s.expectRemoteLogins()
}

// expectLogins logs in to db1 as the superuser, with three OS users, on the socket and over TCP. Only the listed logins
// may succeed without a password. If the superuser has one, all must succeed with it.
func (s *site) expectLogins(password string, want []string) {
	s.t.Helper()

	for _, user := range []string{"root", "seqd", "seqd-operator"} {
		for _, address := range []string{"/run/seqd", "127.0.0.1"} {
			login := user + " at " + address
			psql := " psql -X -w -p 5433 -U postgres -c 'select 1' -h " + address
			for _, given := range slices.Compact([]string{"", password}) {
				out, err := s.nodes[0].shell(0, "runuser -u "+user+" -- env PGPASSWORD="+given+psql).CombinedOutput()
				if allowed := given != "" || slices.Contains(want, login); (err == nil) != allowed {
					s.t.Errorf("%s with the password %q: got %v, want success: %t\n%s", login, given, err, allowed, out)
				}
			}
		}
	}
}

// expectRemoteLogins checks that another machine needs both TLS and the password.
func (s *site) expectRemoteLogins() {
	s.t.Helper()

	for parameters, want := range map[string]bool{
		"sslmode=require password=secret": true,
		"sslmode=disable password=secret": false,
		"sslmode=require":                 false,
	} {
		line := "psql -X -w 'host=192.0.2.1 port=5433 user=postgres " + parameters + "' -c 'select 1'"
		if out, err := s.client.shell(0, line).CombinedOutput(); (err == nil) != want {
			s.t.Errorf("%s: got %v, want success: %t\n%s", line, err, want, out)
		}
	}
}

var loginHint = regexp.MustCompile(`sudo psql(?: -\w [\w/]+)+`)

// followHints runs the command that each refused login shows.
func (s *site) followHints() {
	s.t.Helper()

	const psql = "psql -X -w -p 5433 -U postgres -c 'select 1' -h "
	for _, line := range []string{psql + "/run/seqd", psql + "127.0.0.1", "sudo " + psql + "127.0.0.1"} {
		out, _ := s.nodes[0].typed("", line).CombinedOutput()
		hint := loginHint.Find(out)
		if hint == nil {
			s.t.Fatalf("%s shows no command:\n%s", line, out)
		}

		s.output(s.nodes[0], string(hint)+" -c 'select 1'")
	}
}

// needsSudo checks that each line fails for the operator, mentions sudo, and creates no data directory.
func (s *site) needsSudo(lines ...string) {
	s.t.Helper()

	for _, line := range lines {
		out, err := s.nodes[0].typed("", line).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "sudo") {
			s.t.Errorf("%s: got %v, want an error that suggests sudo\n%s", line, err, out)
		}
	}

	s.output(s.nodes[0], "test ! -e seqd-data")
}
