package operator

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// strayWait is how long the application keeps calling nodes that are right never to become ready.
const strayWait = 3 * time.Second

// expectWaiting checks that nodes give a reason not to serve, and that they keep rejecting the application.
func (w *world) expectWaiting(reason string, nodes ...*node) {
	check := func() {
		for _, n := range nodes {
			w.awaitReason(n, reason)
		}
	}

	check()
	w.wait(strayWait)

	if n := pick(w, nodes); w.deployTo(n) == nil {
		w.giveUp(subject{}, "%s has accepted the migration", n.name)
	}

	check()
}

// emptyNodeWithoutJoin starts a node on an empty directory without --join. The operator then corrects the mistake.
func (w *world) emptyNodeWithoutJoin() {
	w.awaitVoters()
	n := w.runningNode()
	w.loseDisks(n)
	w.use(w.home())
	w.launch(n, "--cluster-listen", n.peer)
	w.expectWaiting(isEmpty+".*restart this node with --join", n)

	w.stop(n)
	w.rejoin(n)
	w.use(w.databases...)
}

// skipRestore lets the application call the empty nodes for some time, before it restores the backup.
func (w *world) skipRestore(meanwhile func(), flags ...string) {
	w.takeBackup()
	meanwhile()
	w.startWithoutData()
	w.restoreFile(flags)
}

// forgetArchive starts empty nodes that lack the archive's settings.
func (w *world) forgetArchive() { w.startWithoutData() }

// nameWrongArchive starts empty nodes whose archive is an unused database.
func (w *world) nameWrongArchive() {
	name := w.createInPostgres()
	w.archive.databases = slices.Insert(w.archive.databases, 0, name)
	w.startWithoutData("--archive", archiveURL(w.hosts(), name))
}

// startWithoutData loses all disks, and starts the nodes with flags that lead to no data.
func (w *world) startWithoutData(archiveFlags ...string) {
	w.loseDisks(w.nodes...)
	for _, i := range w.rand.Perm(len(w.nodes)) {
		n := w.nodes[i]
		w.launch(n, slices.Concat(archiveFlags, w.joinFlags(n))...)
		if !w.short() && w.oneIn(3) {
			w.wait(3 * time.Second)
		}
	}

	w.expectWaiting(isEmpty+".*If it is lost"+linkToTable, w.nodes...)
}

// repeatRestore runs the command of the last restore again, before and after another loss of all disks.
func (w *world) repeatRestore() {
	w.mustFail(hasCluster, w.archive.restore...)
	w.verify(w.home())

	w.loseDisks(w.nodes...)
	w.comeBack()
	w.expectWaiting(archiveIsUsed, w.nodes...)
	w.mustFail("--from-archive names another cluster", w.archive.restore...)
	w.expectWaiting(archiveIsUsed, w.nodes...)
}

// mustFail runs a command that must fail for a reason, which is a regular expression.
func (w *world) mustFail(reason string, words ...string) {
	if out, err := w.command(subject{}, words...); err == nil || !regexp.MustCompile(reason).MatchString(out) {
		w.giveUp(subject{}, "%s must fail and say %q:\n%s", shellWords(words...), reason, out)
	}
}

// hasCluster is part of the error of a command that finds data in its directory.
const hasCluster = "already holds a cluster"

// initWithData runs seqd init on a node that has data, and is either running or down.
func (w *world) initWithData() {
	w.awaitVoters()
	n := w.runningNode()
	running := w.oneIn(2)
	if !running {
		pick(w, []func(...*node){w.stop, w.kill})(n)
	}

	w.mustFail(hasCluster, n.initCommand(w.clusterFlags(n))...)
	if !running {
		w.start(n)
	}

	w.use(w.databases...)
}

// initInsteadOfRejoin runs seqd init on a node that has lost its data. Either the other nodes are down meanwhile, or
// the node sometimes lacks --join. With both, nothing could tell it from a new standalone server.
func (w *world) initInsteadOfRejoin() {
	w.awaitVoters()
	n := w.runningNode()
	others := w.others(n)
	w.loseDisks(n)

	flags := w.joinFlags(n) // The archive would catch the mistake first; see initWithUsedArchive.
	othersDown := w.oneIn(2)
	if othersDown {
		w.stop(others...)
	} else if w.oneIn(2) {
		flags = []string{"--cluster-listen", n.peer}
	}

	w.mustCommand(subject{}, n.initCommand(flags)...)
	w.launch(n, flags...)
	if othersDown {
		w.expectWaiting("is waiting for the nodes in --join", n)
		w.start(others...)
	}

	w.expectWaiting("another cluster.*(move its data directory .* aside|with an empty data directory)", n)
	w.loseDisks(n)
	w.rejoin(n)
	w.use(w.databases...)
}

// initWithoutQuorum loses two nodes, and runs seqd init on one of them. The operator then recovers the third.
func (w *world) initWithoutQuorum(meanwhile func(), flags ...string) {
	survivor := w.currentNode()
	lost := w.others(survivor)
	w.kill(survivor)
	meanwhile()
	w.loseDisks(lost...)

	n := pick(w, lost)
	switch w.rand.IntN(3) {
	case 0: // The survivor calls the waiting node.
		w.boot(w.nodes...)
		w.awaitReason(n, "it was called by")
		w.mustFail("it was called by", n.initCommand(nil)...)
	case 1:
		w.mustCommand(subject{}, n.initCommand(w.clusterFlags(n))...)
		w.boot(w.nodes...)
	default: // The survivor stays down.
		w.mustCommand(subject{}, n.initCommand(w.clusterFlags(n))...)
		w.boot(lost...)
	}

	w.expectWaiting("another cluster|it was called by|waiting for the nodes in --join|"+isEmpty, lost...)
	w.recoverFrom(survivor, flags)
}

// initAllAndRestore loses all disks, and runs seqd init on every node, as a start script would. The operator then
// restores the backup.
func (w *world) initAllAndRestore(meanwhile func(), flags ...string) {
	w.restoreBackup(func() {
		meanwhile()
		w.loseDisks(w.nodes...)
		for _, n := range w.nodes {
			w.mustCommand(subject{}, n.initCommand(w.clusterFlags(n))...)
			w.boot(n)
		}

		w.expectWaiting("seqd init has created separate clusters", w.nodes...)
	}, flags...)
}

// initWithUsedArchive loses all disks, and runs seqd init on every node, before or after its start.
func (w *world) initWithUsedArchive() {
	w.loseDisks(w.nodes...)
	for _, n := range w.nodes {
		if w.oneIn(2) {
			w.boot(n)
			w.awaitReason(n, archiveIsUsed)
		}
		w.mustFail(archiveIsUsed, n.initCommand(w.clusterFlags(n))...)
	}

	w.comeBack()
	w.expectWaiting(archiveIsUsed, w.nodes...)
}

// isCopy is part of the error with which a node exits if its directory is a copy.
const isCopy = " is a copy, so "

// startCopy puts a file backup back on one node, in the place of its directory or over its files. The operator then
// lets the node rejoin.
func (w *world) startCopy() {
	w.awaitVoters()
	n := w.runningNode()
	w.copyFiles(n)
	w.use(w.home())

	if w.oneIn(2) {
		w.revertDisks(n)
	} else {
		w.stop(n)
		w.shell("cp -a %s.old/. %[1]s", n.name)
	}

	w.boot(n)
	w.awaitReason(n, isCopy)
	w.loseDisks(n)
	w.rejoin(n)
	w.use(w.databases...)
}

// recoverCopy puts file backups back on all nodes. The operator then recovers one of them.
func (w *world) recoverCopy(meanwhile func(), flags ...string) {
	n := w.currentNode()
	w.startCopies(meanwhile)
	w.recoverFrom(n, flags)
}

func (w *world) revertAllToCopies() { w.startCopies(w.writeArchive) }

// startCopies starts all nodes from file backups that it has made before meanwhile.
func (w *world) startCopies(meanwhile func()) {
	w.copyFiles(w.nodes...)
	meanwhile()
	w.revertDisks(w.nodes...)
	w.boot(w.nodes...)

	for _, n := range w.nodes {
		w.awaitReason(n, isCopy)
	}
}

// moveDirectory moves a node's files as if to another file system, and runs the command in the node's error.
func (w *world) moveDirectory() {
	w.awaitVoters()
	n := w.runningNode()
	w.stop(n)
	w.copyDirectory(n.name)
	w.revertDirectory(n.name)

	w.boot(n)
	_, command, _ := strings.Cut(w.awaitReason(n, isCopy), "and run: ")
	w.kill(n)
	w.shell("%s", strings.ReplaceAll(strings.TrimSpace(command), w.dir+"/", ""))
	w.start(n)
	w.use(w.databases...)
}
