package install

import (
	"regexp"
	"slices"
	"strings"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/netlab"
	"seqd/cmd/e2e/harness/sqltest"
)

// The page of the production recipe, and its steps.
const (
	productionPage = "docs/production.md"

	installBundles  = "1. Install the package and the certificates"
	prepareArchive  = "2. Prepare the archive"
	addSettings     = "3. Add the settings"
	createCluster   = "4. Create the cluster"
	createSequence  = "5. Create a sequence"
	locateIDs       = "6. Say where the IDs are stored"
	scheduleBackups = "7. Schedule backups"
	installAlerts   = "8. Install the alerts"
)

// aloneSetting matches the setting with which a restored node does not wait for the others.
var aloneSetting = regexp.MustCompile(`bootstrap-expect: \d`)

// production follows the whole recipe, and runs its scheduled jobs as cron would. It then loses two of the three
// machines, and restores the archive before they are replaced.
func production(s *site) {
	t := s.t
	for n := 1; n <= 3; n++ {
		s.provide(n)
	}

	l, err := netlab.ListenBeside(s.client.holder.Process.Pid, "192.0.2.254:5432")
	must.OK(t, err)
	_, dsn := serveArchive(t, l)

	db1 := s.nodes[0]
	s.follow(productionPage, installBundles)
	s.configure(everyMachine)
	s.follow(productionPage, createCluster)
	s.createSequence()

	file := manual.Code(t, productionPage, locateIDs)
	sqltest.Run(t, dsn, "CREATE DATABASE shop")
	sqltest.Run(t, dsn, file[0])
	sqltest.Run(t, strings.Replace(dsn, "/seqd?", "/shop?", 1), "CREATE TABLE orders AS SELECT 1::bigint AS id")
	s.appendTo(db1, "/etc/seqd/ids.yaml", file[1])
	s.follow(productionPage, locateIDs)

	// The directories belong to the packages of cron and of the exporter.
	s.output(db1, "sudo mkdir -p /etc/cron.d /etc/cron.daily /var/lib/prometheus/node-exporter")
	s.appendTo(db1, "/etc/cron.daily/seqd-backup", manual.Code(t, productionPage, scheduleBackups)[0])
	s.follow(productionPage, scheduleBackups)
	s.follow(productionPage, installAlerts)

	_, check, _ := strings.Cut(s.output(db1, "cat /etc/cron.d/seqd-check"), " root ")
	for _, job := range []string{"/etc/cron.daily/seqd-backup", strings.TrimSpace(check)} {
		s.output(db1, "sudo env -i HOME=/root PATH=/usr/bin:/bin sh -c '"+job+"'")
	}
	s.output(db1, "grep -x 'seqd_advance_up 1' /var/lib/prometheus/node-exporter/seqd-advance.prom")

	c := &client{site: s, last: 1}
	c.nextvalAt(1, 2, 3)

	t.Log("Two machines are lost")
	s.loseMachines()
	s.playOn("db1", section(t, recoveryPage, stepOne))
	s.appendTo(db1, settings, aloneSetting.FindString(manual.Section(t, recoveryPage, stepOne))+"\n")
	s.restart("db1")
	s.restoreArchive()
	c.nextvalAt(1)

	s.equip(newMachines)
	s.configure(newMachines)
	s.restart(newMachines)
	s.awaitCluster(db1)
	c.nextvalAt(1, 2, 3)
}

// Values of manual.Block.Where.
const (
	everyMachine = "every machine"
	newMachines  = "db2 and db3"
)

// formCluster takes the steps of the recipe that a cluster without an archive needs.
func (s *site) formCluster() {
	for n := 1; n <= 3; n++ {
		s.provide(n)
	}

	s.follow(productionPage, installBundles)
	steps := section(s.t, productionPage, createCluster)
	s.play(steps[:len(steps)-1]) // The last one checks the archive.
	s.createSequence()
}

// createSequence takes the step of the recipe that creates the sequence in a database of its own.
func (s *site) createSequence() {
	s.follow(productionPage, createSequence)
	s.database = "ids"
}

// playOn runs blocks of a page, but those for every machine only on the given ones.
func (s *site) playOn(machines string, blocks []manual.Block) {
	blocks = slices.Clone(blocks)
	for i := range blocks {
		if blocks[i].Where == everyMachine {
			blocks[i].Where = machines
		}
	}

	s.play(blocks)
}

// equip installs the package and new bundles on the given machines.
func (s *site) equip(machines string) {
	s.playOn(machines, section(s.t, productionPage, installBundles))
}

// configure gives the machines the archive's password, and the settings of the recipe.
func (s *site) configure(machines string) {
	s.playOn(machines, section(s.t, productionPage, prepareArchive))
	for _, h := range s.hosts(machines) {
		s.appendTo(h, settings, manual.Code(s.t, productionPage, addSettings)[0])
	}
}

// attach gives a running cluster an archive, as the archive's page says.
func (s *site) attach() {
	s.configure(everyMachine)
	s.restart(everyMachine)
	steps := section(s.t, productionPage, createCluster)
	s.play(steps[len(steps)-1:])
}

func (s *site) restart(machines string) {
	for _, h := range s.hosts(machines) {
		s.enter(h, "sudo systemctl restart seqd")
	}
}

// loseMachines replaces db2 and db3 by new machines.
func (s *site) loseMachines() {
	for n := 2; n <= 3; n++ {
		s.unplug(s.nodes[n-1], true)
		s.enter(s.nodes[n-1], "sudo systemctl stop seqd")
		s.provide(n)
	}
}

// appendTo adds a text of the manual to one of root's files, as an operator would with an editor.
func (s *site) appendTo(h *host, file, text string) {
	s.put(h, "addition", []byte(addresses.Replace(text)))
	s.output(h, "sudo tee -a "+file+" <addition")
}

// acceptRemoteClients installs a bundle for a single server on db1.
func (s *site) acceptRemoteClients() {
	s.enter(s.nodes[0], "seqd cert --bundle 192.0.2.1")
	s.enter(s.nodes[0], "sudo seqd cert --install "+bundleFile)
	s.restart("db1")
}
