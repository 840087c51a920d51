package install

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/testskip"
)

// TestDebianPackage runs the manual's commands for a service and for a cluster of services, and checks that dpkg keeps
// the settings.
func TestDebianPackage(t *testing.T) {
	testskip.Slow(t, testskip.NeedsRoot)
	t.Parallel()

	if os.Getuid() != 0 {
		testskip.Missing(t, testskip.Root, errors.New("only root can create the machines"))
	}

	for _, program := range []string{"dpkg", "ip"} {
		if _, err := exec.LookPath(program); err != nil {
			testskip.Missing(t, testskip.Root, err)
		}
	}

	deb := pack(t, "deb", t.TempDir())
	t.Run("settings", func(t *testing.T) { testSettings(t, deb) })

	for name, story := range map[string]func(*site){
		"growth":  growth,
		"cluster": clusterLifecycle,
		"archive": archiveLifecycle,
		"loss":    lossOfAllDisks,
		"afresh":  startAfresh,
		"logins":  logins,
		"upgrade": func(s *site) { upgradeService(s, "0.8.0") },

		"production recipe":          production,
		"upgrade from 1.1.0":         func(s *site) { upgradeService(s, "1.1.0") },
		"upgrade and going back":     upgradeAndGoBack,
		"logins after an upgrade":    loginsAfterUpgrade,
		"upgrade of a blank cluster": upgradeBlank,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			story(newSite(t, deb))
		})
	}
}

// growth runs a service alone, restores it, grows it to three nodes and removes the package.
func growth(s *site) {
	t := s.t
	s.provide(1)
	db1 := s.nodes[0]
	s.follow("docs/install.md", "Running as a service")
	s.acceptRemoteClients()

	if db1.init != 0 {
		s.output(db1, "sudo systemctl reload seqd")
	}

	s.output(db1, `sudo psql -h /run/seqd -p 5433 -U postgres -c "create role app login password 'a long one'" -c "grant usage on sequence orders to app"`)
	s.enter(s.client, "scp 192.0.2.1:seqd-tls/ca.pem .")
	c := &client{site: s}
	s.follow("docs/backup.md", "Taking a backup")
	s.play(section(t, recoveryPage, stepOne)[:1]) // A restore also works before the service starts.
	s.output(db1, section(t, recoveryPage, "Restoring a backup")[0].Commands[0])
	s.enter(db1, "sudo systemctl start seqd")
	s.endHold()
	c.nextvalAt(1)

	if c.last != 524289 { // A restore advances an unused sequence by 524,288.
		t.Errorf("the first value after the restore is %d, want 524289", c.last)
	}

	s.provide(2)
	s.provide(3)
	s.equip(newMachines) // The manual's order is the new machines first, and then the old one.
	s.restart(newMachines)
	s.playOn("db1", section(t, productionPage, installBundles)[2:])
	s.restart("db1")
	s.awaitCluster(db1)
	c.nextvalAt(1, 2, 3)

	if c.last != 524292 {
		t.Errorf("adding nodes skipped values: the last value is %d, want 524292", c.last)
	}

	s.serviceOwnsItsFiles()

	s.enter(db1, "sudo systemctl stop seqd")
	if db1.command(0, "systemd-analyze", "--version").Run() == nil {
		db1.run(t, "systemd-analyze", "verify", "--man=no", unit)
		db1.run(t, "systemd-analyze", "security", "--offline=true", "--threshold=20", unit)
	}

	const data = "/var/lib/seqd/raft.db"
	s.output(db1, "sudo "+dpkg+" --remove seqd")
	db1.run(t, "ls", data, settings)

	if out := s.output(db1, "sudo "+dpkg+" --purge seqd"); !strings.Contains(out, "rm -r /var/lib/seqd") {
		t.Errorf("a purge does not say that the data is kept:\n%s", out)
	}

	db1.run(t, "ls", data)
	db1.run(t, "test", "!", "-e", settings)
}

// clusterLifecycle forms a cluster and takes it through a failover, a renewal, a restore and a recovery. The client
// keeps its first ca.pem throughout, and must never receive a duplicate.
func clusterLifecycle(s *site) {
	t := s.t
	s.formCluster()
	db1 := s.nodes[0]
	c := &client{site: s}
	c.nextvalAt(1, 2, 3)

	t.Log("Failover") // db1 is the client's first choice, so make it the leader before it fails.
	if s.awaitCluster(db1) != db1 {
		id := regexp.MustCompile(`(?m)^(\S+) +192\.0\.2\.1:5533`).FindStringSubmatch(s.output(db1,
			"sudo seqd cluster status"))
		s.output(db1, "sudo seqd cluster transfer "+id[1])
	}

	s.unplug(db1, true)
	blocks := section(t, productionPage, createSequence)
	commands := blocks[slices.IndexFunc(blocks, func(b manual.Block) bool { return b.Where == "a client" })].Commands
	c.nextval(commands[len(commands)-1])
	s.unplug(db1, false)
	s.awaitCluster(db1)

	const certificates = "sudo sh -c 'sha256sum /etc/seqd/tls/server.pem /etc/seqd/tls/cluster/192*.pem'"
	before := s.output(db1, certificates)
	s.play(section(t, productionPage, installBundles)[1:])
	reload := regexp.MustCompile("`(sudo .*?)`").FindStringSubmatch(
		strings.Join(strings.Fields(manual.Section(t, "docs/security.md", "Renewing certificates")), " "))
	for _, h := range s.nodes {
		s.enter(h, reload[1])
	}

	for line := range strings.Lines(s.output(db1, certificates)) {
		if strings.Contains(before, line) {
			t.Errorf("a certificate was not renewed: %s", line)
		}
	}

	c.nextvalAt(1, 2, 3)

	s.follow(recoveryPage, "Replacing a node that lost its data")
	s.awaitCluster(db1)
	c.nextvalAt(3)

	s.follow("docs/backup.md", "Taking a backup")
	c.nextvalAt(2) // This value is allocated after the backup.
	s.follow(recoveryPage, stepOne)
	s.follow(recoveryPage, "Restoring a backup")
	s.awaitCluster(db1)
	s.endHold()
	c.nextvalAt(1, 2, 3)
	s.serviceOwnsItsFiles()

	s.loseMachines()
	s.enter(db1, "sudo systemctl stop seqd")
	s.follow(recoveryPage, "Recovering from loss of quorum")
	s.equip(newMachines)
	s.restart(newMachines)
	s.awaitCluster(db1)
	s.endHold()
	c.nextvalAt(1, 2, 3)
	s.serviceOwnsItsFiles()
}

// waitingHealth is the output of seqd health for a service without data.
const waitingHealth = "unavailable: the data directory /var/lib/seqd is empty…\n"

// startAfresh loses all data twice. It restores a backup beside the waiting service, and then creates a new cluster.
func startAfresh(s *site) {
	s.provide(1)
	db1 := s.nodes[0]
	s.follow("docs/install.md", "Running as a service")
	s.follow("docs/install.md", "Connecting to the service")
	s.follow("docs/backup.md", "Taking a backup")

	s.follow(recoveryPage, stepOne)
	s.follow(recoveryPage, "Restoring a backup")
	s.endHold()

	s.enter(db1, "sudo systemctl stop seqd")
	s.output(db1, "sudo rm -r /var/lib/seqd")
	s.enter(db1, "sudo systemctl start seqd")
	s.expect(db1, "sudo seqd health", waitingHealth)
	s.output(db1, "sudo seqd init")
	s.serviceOwnsItsFiles()
	s.expect(db1, "sudo seqd health", "healthy: …\n")
	s.output(db1, `sudo psql -h /run/seqd -p 5433 -U postgres -c "create sequence orders"`)
}

// endHold takes the last step of the restore procedure by hand.
func (s *site) endHold() {
	command := s.psql() + ` -Atc "select seqd.advance('orders', 10) > 10, seqd.resume('orders'), seqd.end_hold()"`
	if out := s.output(s.nodes[0], command); strings.TrimSpace(out) != "t|t|t" {
		s.t.Errorf("the cluster was not on hold: %s", out)
	}
}

// psql returns the command that connects to the sequence's database as the superuser.
func (s *site) psql() string { return "sudo psql -h /run/seqd -p 5433 -U postgres -d " + s.database }

// serviceOwnsItsFiles checks that no node has a file of another user, or the key of a CA.
func (s *site) serviceOwnsItsFiles() {
	for _, h := range s.nodes {
		out := s.output(h, "sudo find /var/lib/seqd /etc/seqd -ignore_readdir_race "+
			`\( -path '/var/*' -o -path '/etc/seqd/tls*' \) \( ! -user seqd -o -name ca.key \) -ls`)
		if strings.Contains(out, "/seqd") {
			s.t.Errorf("unexpected files on %s:\n%s", h.name, out)
		}
	}
}

// client calls nextval with sslmode=verify-full, and checks that the values increase.
type client struct {
	*site
	last int
}

// nextvalAt calls nextval once on each of the given nodes.
func (c *client) nextvalAt(nodes ...int) {
	c.t.Helper()
	for _, n := range nodes {
		c.nextval(fmt.Sprintf(`psql "host=192.0.2.%d port=5433 user=app dbname=%s sslmode=verify-full sslrootcert=ca.pem" -c "select nextval('orders')"`,
			n, c.database))
	}
}

// nextval runs a psql command until it returns a value.
func (c *client) nextval(psql string) {
	c.t.Helper()
	var value int
	c.await(func() error {
		out, err := c.client.typed("", psql+" -At").CombinedOutput()
		if err == nil {
			value, err = strconv.Atoi(strings.TrimSpace(string(out)))
		}
		if err != nil {
			return fmt.Errorf("%s: %w\n%s", psql, err, out)
		}
		return nil
	})

	if value <= c.last {
		c.t.Errorf("nextval returned %d after %d", value, c.last)
	}

	c.last = value
}
