package operator

import (
	"slices"
	"strings"
	"time"
)

// skipRestore starts the nodes before it has restored the backup. The operator then repeats the procedure correctly.
func (w *world) skipRestore() {
	w.holdAndAdvance(func(meanwhile func(), flags ...string) *node {
		return w.restoreBackup(func() {
			meanwhile()
			w.startWithoutData()
		}, flags...)
	})
}

// forgetArchive starts empty nodes that lack the archive's settings.
func (w *world) forgetArchive() { w.startWithoutData() }

// nameWrongArchive starts empty nodes whose archive is an unused database.
func (w *world) nameWrongArchive() {
	name := w.createInPostgres()
	w.archive.databases = slices.Insert(w.archive.databases, 0, name)
	w.startWithoutData("--archive", archiveURL(w.hosts(), name))
}

// startWithoutData loses all disks, and starts the nodes with flags that lead to no data. Sometimes only one node has
// --existing-cluster, and sometimes one has a blank cluster.
func (w *world) startWithoutData(archiveFlags ...string) {
	defer w.setExistingCluster(w.usesExistingCluster())

	w.loseDisks(w.nodes...)
	w.setExistingCluster(w.oneIn(2))
	pick(w, w.nodes).existingCluster = true

	if w.oneIn(2) && !w.standalone() { // Without --join, a blank cluster counts as data.
		w.installPackage(pick(w, w.nodes))
	}

	for _, i := range w.rand.Perm(len(w.nodes)) {
		n := w.nodes[i]
		w.launch(n, slices.Concat(archiveFlags, w.joinFlags(n))...)
		if !w.short() && w.oneIn(3) {
			w.wait(3 * time.Second)
		}
	}

	w.expectWaiting("forbids a new cluster")
}

// installPackage leaves a blank one-node cluster in a node's directory, as the first start of the package does.
func (w *world) installPackage(n *node) {
	w.launchBlank(n, "--cluster-listen", n.peer)
	w.mustBecomeReady(n)
	w.stop(n)
}

// expectWaiting checks that all nodes give a reason not to start, and that they keep rejecting the application.
func (w *world) expectWaiting(reason string) {
	check := func() {
		for _, n := range w.nodes {
			w.await(n.name+" says: "+reason, func() bool {
				if _, err := w.query(n, "postgres", "SELECT 1"); err == nil {
					w.giveUp(subject{}, "%s serves, although all nodes have lost their data", n.name)
				}

				out, _ := w.inspect("seqd", "health", "--node", n.peer) // The text has the result.
				return strings.HasPrefix(out, "unavailable: ") && strings.Contains(out, reason)
			})
		}
	}

	check()
	w.wait(strayWait)

	if w.deploy() == nil {
		w.giveUp(subject{}, "an empty node has accepted the migration")
	}

	check()
}

// leaveArchiveComplete restores the archive, removes only --archive-restore, and later loses all disks again.
func (w *world) leaveArchiveComplete() {
	w.archive.lossless = true
	w.restoreArchive()
	w.expectLeftoverWarning()

	w.archive.restore = ""
	w.roll()
	w.expectLeftoverWarning()
	w.verify(w.home())

	w.loseDisks(w.nodes...)
	w.comeBack()
	w.expectWaiting("--archive-complete is set without --archive-restore")
	if id := w.loggedID(w.nodes...); id != "" {
		w.giveUp(subject{}, "a node shows the ID %s despite a leftover --archive-complete", id)
	}

	w.archive.complete = ""
}

// expectLeftoverWarning checks that every node has warned once of the settings of a finished restore.
func (w *world) expectLeftoverWarning() {
	for _, n := range w.nodes {
		w.await(n.name+" has logged one warning about the leftover settings", func() bool {
			return strings.Count(n.process.Tail(), "is left from a finished restore") == 1
		})
	}
}
