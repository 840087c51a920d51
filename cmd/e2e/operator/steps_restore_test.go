package operator

import (
	"fmt"
	"regexp"
	"strings"

	"seqd/cmd/e2e/harness/manual"
)

const backupFile = "backup"

// disasterStep loses the cluster after it has called meanwhile, and runs the command that starts a new history, with
// the given flags. Some nodes may be down afterward.
type disasterStep func(meanwhile func(), flags ...string)

// beginHold takes step 2 of the restore procedure. No sequence may serve afterward, even after the statements for a
// test copy have been pasted by mistake.
func (w *world) beginHold(lose disasterStep, meanwhile func(), flags ...string) {
	lose(meanwhile, flags...)
	w.setHeld(true, w.subjects())
	w.start(w.nodes...)
	w.pasteTestCopyStatements()
	w.useAll()
}

// advanceByHand follows the manual's section of that name. The skip is often too small to prevent a duplicate.
func (w *world) advanceByHand(lose disasterStep) {
	w.beginHold(lose, w.useAll, flagsIf(w.oneIn(2), "--skip", "1")...)
	if w.oneIn(2) && !w.short() { // The hold must survive a crash.
		w.interruptAll(w.kill)
	}

	for _, about := range w.subjects() {
		if l := about.lineage(); about.db == w.home() && !l.spoiled {
			w.mustNotResume(about)
		}
	}

	w.repair(w.databases...)
	w.endHold()
}

// mustNotResume calls seqd.resume for a sequence that has been used, but has not been advanced.
func (w *world) mustNotResume(about subject) {
	err := w.try(about, fmt.Sprintf("SELECT seqd.resume('%s')", about.kind.sequence()))
	if sqlState(err) != "55000" || hint(err) == "" {
		w.violation(about, "is resumed without evidence", fmt.Sprint("the error is ", err))
	}
}

// endHold ends a hold whose sequences have been resumed, except for those that are no longer checked.
func (w *world) endHold() {
	for _, about := range w.subjects() {
		if about.lineage().held {
			w.resumeAsItIs(about)
		}
	}

	w.pasteTestCopyStatements()
	w.exec(subject{db: w.home()}, "SELECT seqd.end_hold()")
	w.expectHold("off")
	w.verify(w.databases...)
}

var psqlStatement = regexp.MustCompile(`psql .* -c "(.*)"`)

// testCopyStatements returns the statements with which the manual makes a test copy serve.
func (w *world) testCopyStatements() (statements []string) {
	section := manual.Section(w.t, "docs/backup.md", "Restoring a test copy")
	for _, match := range psqlStatement.FindAllStringSubmatch(section, -1) {
		statements = append(statements, match[1])
	}

	if len(statements) != 2 {
		w.t.Fatalf("the manual has the statements %q for a test copy", statements)
	}
	return statements
}

// pasteTestCopyStatements runs those statements in production, one by one and together. The hold must continue.
func (w *world) pasteTestCopyStatements() {
	statements := w.testCopyStatements()
	for _, sql := range append(statements, strings.Join(statements, "; ")) {
		_ = w.try(subject{db: w.home()}, sql) // The state counts, not the error.
	}
	w.expectHold("on")
}

func (w *world) useAll() { w.use(w.databases...) }

// restoreBackup takes a backup, calls meanwhile, loses all disks, and restores the backup. The nodes are usually
// waiting by then, as in the manual.
func (w *world) restoreBackup(meanwhile func(), flags ...string) {
	w.takeBackup()
	meanwhile()
	w.loseDisks(w.nodes...)

	if w.short() || !w.oneIn(4) {
		w.boot(w.nodes...)
		w.awaitEmpty()
	}

	w.restoreFile(flags)
}

func (w *world) awaitEmpty() {
	for _, n := range w.nodes {
		w.awaitReason(n, isEmpty)
	}
}

func (w *world) takeBackup() {
	w.mustCommand(subject{}, "seqd", "backup", backupFile, "--node", w.runningNode().peer)
}

// acceptsConnections is what a restore prints if the waiting server needs nothing more.
const acceptsConnections = "The server accepts connections"

// restoreFile restores the backup into the directory of a random node. A waiting node must then need no restart.
func (w *world) restoreFile(flags []string) {
	n := pick(w, w.nodes)
	words := append([]string{"seqd", "restore", backupFile, "--data-dir", n.name}, flags...)
	out, err := w.command(subject{}, append(words, flagsIf(n.process == nil, "--node-id", n.name)...)...)
	if err != nil || (n.process != nil && !strings.Contains(out, acceptsConnections)) {
		w.giveUp(subject{}, "the restore has not started the cluster: %v\n%s", err, out)
	}
}

// recoverNode creates a new cluster from a node that was down during meanwhile.
func (w *world) recoverNode(meanwhile func(), flags ...string) {
	n := w.currentNode()
	w.kill(n)
	meanwhile()
	w.recoverFrom(n, flags)
}

// currentNode returns a random node that has all databases and options.
func (w *world) currentNode() *node {
	w.awaitVoters()
	n := w.runningNode()

	// A node catches up before it reports that a name does not exist.
	_, _ = w.retry(n, "postgres", "DROP SEQUENCE IF EXISTS there_is_none")
	return n
}

// recoverFrom discards the data of all other nodes, and creates a new cluster from that of n.
func (w *world) recoverFrom(n *node, flags []string) {
	w.kill(n)
	w.loseDisks(w.others(n)...)

	words := append([]string{"seqd", "cluster", "recover", "--data-dir", n.name, "--yes"}, flags...)
	w.mustCommand(subject{}, append(words, "--dry-run")...)
	w.mustCommand(subject{}, words...)
}

// syncRunningCluster runs seqd sync while sessions and nodes hold cached values.
func (w *world) syncRunningCluster() {
	w.sync(w.home())
	w.use(w.home())
}
