package operator

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// The operator knows which machines are down or have lost their disks, and whether the cluster has an archive, but not
// which nodes were reverted. Everything else comes from the messages, and from the manual's table to which they link.

const linkToTable = `.*follow docs/backup-and-recovery.md#restore-procedure`

// rule is something that the operator does if a message says so.
type rule struct {
	name    string
	message string               // A regular expression.
	applies func(*disaster) bool // The condition that the message states, or nil.
	do      func(d *disaster, match []string)
}

// rules are tried in order.
var rules = []rule{
	{"start PostgreSQL", `archive`, func(d *disaster) bool { return d.archive.down },
		func(d *disaster, _ []string) { d.startPostgres() }},
	{"drop the table", `If you have restored or recovered this cluster .* drop the table`,
		(*disaster).hasFounded, (*disaster).dropTable},
	{"attach again", `To attach again, drop the table`, nil, (*disaster).dropTable},
	{"restore the archive", restoreCommand.String(), nil, (*disaster).restoreFromArchive},
	{"replace outdated data", `(is fenced|lost commits|cluster lacks|created by)` + linkToTable,
		nil, (*disaster).followTable},
	{"start nodes", `is down|nodes that are down|nothing listens`,
		func(d *disaster) bool { return len(d.startable()) > 0 }, (*disaster).startNodes},
	{"replace lost nodes", `lost their data` + linkToTable, (*disaster).mostAreLost, (*disaster).followTable},
	{"start after a total loss", `nothing listens`, (*disaster).allAreLost, (*disaster).followTable},
	// This message's last remedy is a new cluster, which the operator never wants.
	{"replace lost data", `is empty.*If it is lost` + linkToTable,
		(*disaster).allAreLost, (*disaster).followTable},
	{"replace a copy", isCopy + `.*\nIf the other nodes of its cluster are serving, move this directory aside`,
		(*disaster).othersServe, (*disaster).replaceCopies},
	{"replace most copies", isCopy + `.*\n.*\nOtherwise` + linkToTable,
		(*disaster).lacksQuorum, (*disaster).followTable},
	{"advance", `on hold after .*seqd advance ids.yaml --resume`, nil, (*disaster).advance},
}

const (
	// settleTime is how long the cluster must be healthy, and how long it gets after each action.
	settleTime   = 2 * time.Second
	recoveryTime = 3 * time.Minute
)

// obey applies the rules until every node says that the cluster is healthy.
func (d *disaster) obey() {
	var healthySince time.Time
	time.Sleep(settleTime)

	for began := time.Now(); time.Since(began) < recoveryTime; time.Sleep(settleTime / 4) {
		var healthy bool
		d.reports, healthy = d.askNodes()
		switch {
		case !healthy:
			healthySince = time.Time{}
			d.applyRule()
		case healthySince.IsZero():
			healthySince = time.Now()
		case time.Since(healthySince) > settleTime && !d.archive.down:
			// The nodes report an outage only after five seconds.
			return
		}
	}

	d.giveUp(subject{}, "after the actions %q, the cluster is not healthy:\n%s", d.actions, d.reports)
}

// askNodes returns the reports of all nodes. Only a node whose directory is a copy may exit by itself.
func (d *disaster) askNodes() (reports string, healthy bool) {
	want := fmt.Sprintf("healthy: all %d nodes are up", len(d.nodes))
	if d.standalone() {
		want = "healthy: "
	}

	healthy = true
	for _, n := range d.nodes {
		out := d.report(n)
		reports += out
		healthy = healthy && strings.HasPrefix(out, want)

		if n.hasExited() && !strings.Contains(n.process.Tail(), isCopy) {
			d.giveUp(subject{}, "%s has exited after the actions %q", n.name, d.actions)
		}
	}

	return reports, healthy
}

func (d *disaster) applyRule() {
	for _, r := range rules {
		match := regexp.MustCompile(r.message).FindStringSubmatch(d.reports)
		if match == nil || (r.applies != nil && !r.applies(d)) {
			continue
		}

		d.actions = append(d.actions, r.name)
		d.script.add(subject{}, "# The message %q means: %s", match[0], r.name)
		r.do(d, match)
		time.Sleep(settleTime)

		return
	}
}

func (d *disaster) mostAreLost() bool { return len(d.missing) > len(d.nodes)/2 }

func (d *disaster) allAreLost() bool { return len(d.remaining()) == 0 }

// copies returns the nodes that have exited because their directories are copies.
func (d *disaster) copies() []*node {
	return slices.DeleteFunc(slices.Clone(d.nodes), func(n *node) bool { return !n.hasExited() })
}

var servingReport = regexp.MustCompile(`(?m)^degraded`)

// othersServe also counts the nodes, because seqd health reports the loss of a quorum only after some seconds.
func (d *disaster) othersServe() bool {
	return !d.lacksQuorum() && servingReport.MatchString(d.reports)
}

func (d *disaster) lacksQuorum() bool { return len(d.missing)+len(d.copies()) > len(d.nodes)/2 }

func (d *disaster) replaceCopies([]string) {
	copies := d.copies()
	d.missing = append(d.missing, copies...)
	d.loseDisks(copies...)
	d.boot(copies...)
}

// remaining returns the nodes that have data.
func (d *disaster) remaining() []*node {
	return slices.DeleteFunc(slices.Clone(d.nodes), func(n *node) bool { return slices.Contains(d.missing, n) })
}

// startable returns the nodes that are down. An empty one is worth starting only if the others have a quorum.
func (d *disaster) startable() []*node {
	nodes := slices.Clone(d.nodes)
	if d.mostAreLost() {
		nodes = d.remaining()
	}
	return slices.DeleteFunc(nodes, func(n *node) bool { return n.process != nil })
}

func (d *disaster) startNodes([]string) { d.boot(d.startable()...) }

// stopEverything is step 1 of the procedure. The old history ends here, and with it any exception.
func (d *disaster) stopEverything() {
	d.app.stopped.Store(true)
	d.stop(d.nodes...)
	d.app.excused.Store(false)
}

// emptyAll is step 1 before a restore. If no node has data, it restarts none.
func (d *disaster) emptyAll() {
	if !d.allAreLost() {
		d.stopEverything()
		d.loseDisks(d.nodes...)
		d.missing = d.nodes
	}

	d.app.stopped.Store(true)
	d.app.excused.Store(false)
	d.boot(d.nodes...)
	d.awaitEmpty()
}

func (d *disaster) restoreFromArchive([]string) {
	d.emptyAll()
	message := d.awaitReason(pick(d.world, d.nodes), restoreCommand.String())
	d.mustCommand(subject{}, d.shownRestore(message)...)
	d.missing = nil
	d.start(d.nodes...) // Until then, a node that has not joined yet shows the ID of the new cluster.
}

func (d *disaster) hasFounded() bool { return d.founded }

func (d *disaster) dropTable([]string) {
	d.mustCommand(subject{}, "psql", "-Xq", d.postgres.DSN(d.archive.databases[0]),
		"-c", "DROP TABLE IF EXISTS seqd_archive")
	d.detached = false // The nodes create a new archive.
}

// found runs a command that starts a new history on one node, and returns its output. It adds --detach only if the
// command asks for that.
func (d *disaster) found(n *node, words []string) string {
	words = append(words, "--data-dir", n.name)
	out, err := d.command(subject{}, words...)
	if err != nil && strings.Contains(out, "this command with --detach") {
		out, err = d.command(subject{}, append(words, "--detach")...)
	}
	if err != nil {
		d.giveUp(subject{}, "the operator cannot follow this: %v", err)
	}

	d.founded, d.missing = true, nil
	return out
}

// restoreBesideWaiting restores the backup, and restarts no node afterward.
func (d *disaster) restoreBesideWaiting() {
	d.emptyAll()
	out := d.found(pick(d.world, d.nodes), []string{"seqd", "restore", backupFile})

	switch {
	case strings.Contains(out, "DROP TABLE seqd_archive;"):
		d.dropTable(nil)
	case !strings.Contains(out, acceptsConnections):
		d.giveUp(subject{}, "the operator cannot follow this:\n%s", out)
	}
}

// recoverOn recovers one node, and empties the others. Any old archive is dropped first, or when seqd health says so.
func (d *disaster) recoverOn(n *node, words []string) {
	d.stopEverything()
	out := d.found(n, words)
	if !strings.Contains(out, "any others with empty data directories") {
		d.giveUp(subject{}, "the operator cannot follow this:\n%s", out)
	}
	if strings.Contains(out, "drop the table seqd_archive") && d.oneIn(2) {
		d.dropTable(nil)
	}

	d.loseDisks(d.others(n)...)
	d.boot(d.nodes...)
}

var (
	suggestedStatement = regexp.MustCompile(`DELETE FROM .*;`)
	resumeStatement    = regexp.MustCompile(`SELECT count\(seqd\.resume[^;]*;`)
)

// disasterSkip is more values than a sequence or a key returns in a disaster.
const disasterSkip = "1000000"

// advance is step 3 of the procedure. If it fails, the cluster stays on hold, and the rule applies again.
func (d *disaster) advance([]string) {
	n := d.runningNode()
	d.app.writeTable(d.t, d.shop)
	d.writeFile("ids.yaml", fmt.Sprintf(applicationFile, n.dsn(homeDatabase), d.shop.DSN("postgres")))

	out, err := d.command(subject{}, "seqd", "advance", "ids.yaml", "--resume")
	if statement := suggestedStatement.FindString(out); err != nil && statement != "" {
		d.actions = append(d.actions, "delete requests")
		d.runSQL(n, statement)
	} else if err != nil {
		d.t.Log(err)
	}

	for _, statement := range resumeStatement.FindAllString(out, -1) {
		d.actions = append(d.actions, "resume by statement")
		d.runSQL(n, keySkip.ReplaceAllString(counterSkip.ReplaceAllString(statement, disasterSkip), disasterSkip))
	}
}

func (d *disaster) runSQL(n *node, sql string) {
	d.mustCommand(subject{}, psql(n, homeDatabase, "-v", "ON_ERROR_STOP=1", "-c", sql)...)
}
