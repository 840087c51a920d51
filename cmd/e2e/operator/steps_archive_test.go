package operator

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
)

// archiveSteps begins with the shortSteps steps of a short run, which need the restore's skip, the fence, and
// the choice of a server.
var archiveSteps = []step{
	{name: "lose-all-in-outage", take: loaded((*world).beginOutage, (*world).restoreArchive)},
	{name: "revert-all", take: loaded((*world).copyOutdatedDisks, (*world).revertAll)},
	{name: "old-primary-and-revert", take: loaded((*world).failOver, (*world).copyOutdatedDisks,
		(*world).bootOldPrimary, (*world).revertAll, (*world).rebuildStandby)},

	{name: "old-primary-and-lose-all",
		take: loaded((*world).failOver, (*world).bootOldPrimary, (*world).restoreArchive, (*world).rebuildStandby)},
	{name: "old-primary",
		take: loaded((*world).failOver, (*world).bootOldPrimary, (*world).disturb, (*world).rebuildStandby)},
	{name: "switchover", take: loaded((*world).switchOver, (*world).disturb, (*world).rebuildStandby)},
	{name: "drill", take: loaded((*world).promoteForDrill, (*world).disturb, (*world).rebuildStandby)},
	{name: "lose-site", take: loaded((*world).loseSite, (*world).restoreArchive, (*world).rebuildStandby)},
	{name: "upgrade-postgres",
		take: loaded((*world).upgradePostgres, (*world).rebuildStandby, (*world).restoreArchive)},
	{name: "change-url", take: loaded((*world).changeURL)},
	{name: "lose-all", take: loaded((*world).restoreArchive)},
	{name: "lose-all-with-postgres", take: loaded((*world).stopPostgres, (*world).restoreArchive)},
	{name: "lose-all-after-outage", take: loaded((*world).beginOutage, (*world).endOutage, (*world).restoreArchive)},
	{name: "lose-most", take: loaded((*world).loseMost), needsCluster: true},
	{name: "revert-all-in-outage", take: loaded((*world).revertInOutage)},
	{name: "revert-most", take: loaded((*world).copyOutdatedDisks, (*world).revertMost), needsCluster: true},
	{name: "revert-archive", take: loaded((*world).revertArchive, (*world).restoreArchive)},
	{name: "move-archive", take: loaded((*world).detach, (*world).attach)},
	{name: "outage", take: loaded((*world).surviveOutage)},
	{name: "replace-paused", take: (*world).replacePaused},
	{name: "rehearse", take: loaded((*world).rehearse)},

	{name: "forget-archive", take: loaded((*world).forgetArchive, (*world).restoreArchive)},
	{name: "wrong-archive", take: loaded((*world).nameWrongArchive, (*world).restoreArchive)},
	{name: "repeat-restore", take: loaded((*world).restoreArchive, (*world).repeatRestore, (*world).restoreArchive)},
	{name: "init-with-archive", take: loaded((*world).initWithUsedArchive, (*world).restoreArchive)},
	{name: "copies-with-archive", take: loaded((*world).revertAllToCopies, (*world).restoreArchive), startsCopy: true},
}

const shortSteps = 3

// archiveDeck adds the ordinary steps that need no repair, so that restores meet their results.
func (r *run) archiveDeck() []step {
	if r.short() && r.selected.String() == "" {
		return archiveSteps[:shortSteps]
	}

	deck := archiveSteps
	if r.endpoint != nil {
		deck = slices.DeleteFunc(slices.Concat(deck, endpointSteps), func(s step) bool { return s.name == "drill" })
	}

	ordinary := strings.Fields("template options options-rollback alter alter-rollback transfer-leader restart kill " +
		"empty-node advance-check move-directory init-with-data init-instead-of-rejoin start-copy")
	return slices.Concat(deck,
		slices.DeleteFunc(slices.Clone(steps), func(s step) bool { return !slices.Contains(ordinary, s.name) }))
}

// loaded returns a step that takes the actions under load.
func loaded(actions ...func(*world)) func(*world) {
	return func(w *world) {
		w.awaitVoters()
		w.underLoad(w.nodes, func() {
			for _, action := range actions {
				action(w)
			}
			w.verify(w.databases...)
		})
	}
}

// beginOutage lets the sequences run ahead of the archive, sometimes under two leaders.
func (w *world) beginOutage() {
	w.stopPostgres()
	w.wait(8 * time.Second)

	if w.oneIn(3) && !w.standalone() && !w.short() {
		n := w.leader()
		w.kill(n)
		w.boot(n)
		w.wait(5 * time.Second)
	}
}

// endOutage returns at about the time when the leader catches up.
func (w *world) endOutage() {
	w.startPostgres()
	w.wait(time.Second)
}

func (w *world) awaitHeartbeats() {
	for range 3 {
		time.Sleep(time.Second)
		w.writeArchive()
	}
}

// surviveOutage checks that the cluster needs no help after an outage. Within the default margin, the sequences must
// also serve during it.
func (w *world) surviveOutage() {
	w.awaitHeartbeats() // They tell the followers that earlier changes are archived.
	w.stopPostgres()
	if w.oneIn(2) && !w.standalone() {
		w.kill(w.leader())
	}

	w.wait(8 * time.Second)
	for _, k := range kinds {
		if w.archive.margin == "" && k.simple() && !k.identity {
			w.useSequence(subject{w.home(), k})
		}
	}

	if w.oneIn(3) {
		w.kill(w.nodes...)
	}

	w.comeBack()
}

// loseMost leaves one node with data. The operator tries seqd cluster recover, which must point to the archive.
func (w *world) loseMost() {
	if w.oneIn(2) {
		w.beginOutage()
	}

	survivor := w.runningNode()
	w.loseDisks(w.others(survivor)...)
	w.comeBack()
	w.wait(4 * time.Second)
	w.kill(w.nodes...)

	out, err := w.command(subject{}, "seqd", "cluster", "recover", "--data-dir", survivor.name, "--yes")
	if err == nil || !strings.Contains(out, "The archive is the better source") {
		w.giveUp(subject{}, "seqd cluster recover must fail and lead to the archive:\n%s", out)
	}

	w.restoreArchive()
}

// copyDisks takes a snapshot of each running node's disk.
func (w *world) copyDisks() {
	for _, n := range w.nodes {
		w.pause(n)
		w.snapshotDisk(n)
		w.unpause(n)
	}
}

// snapshotDisk makes a copy that seqd cannot tell from the original.
func (w *world) snapshotDisk(n *node) {
	w.remove(subject{}, n.name+".old")
	w.script.add(subject{}, "cp -a %s %[1]s.old; rm %[1]s.old/original", n.name)
	dir := filepath.Join(w.dir, n.name)
	must.OK(w.t, seqdserver.SnapshotDisk(dir, dir+".old"))
}

// copyFiles makes a file backup of running nodes.
func (w *world) copyFiles(nodes ...*node) {
	for _, n := range nodes {
		w.pause(n)
		w.copyDirectory(n.name)
		w.unpause(n)
	}
}

func (w *world) copyDirectory(path string) {
	w.shell("rm -rf %s.old; cp -a %[1]s %[1]s.old", shellWords(path))
}

func (w *world) revertDirectory(path string) {
	w.shell("rm -rf %s; mv %[1]s.old %[1]s", shellWords(path))
}

// copyOutdatedDisks copies the disks, sometimes after a clean stop, and lets the archive get ahead of the copies.
func (w *world) copyOutdatedDisks() {
	if w.oneIn(3) && !w.short() {
		w.stop(w.nodes...)
		for _, n := range w.nodes {
			w.snapshotDisk(n)
		}
		w.start(w.nodes...)
	} else {
		w.copyDisks()
	}

	w.writeArchive()
	w.wait(time.Second)
}

func (w *world) revertDisks(nodes ...*node) {
	w.kill(nodes...)
	for _, n := range nodes {
		w.revertDirectory(n.name)
	}
}

func (w *world) revertAll() {
	w.revertDisks(w.nodes...)
	w.comeBack()
	if !w.restoreIfFenced() {
		w.use(w.home())
		w.giveUp(subject{}, "the cluster serves from outdated disks")
	}
}

// revertInOutage reverts all disks while the nodes cannot read the archive. With the margin 0, the copies can be as new
// as the archive, and the cluster may then continue.
func (w *world) revertInOutage() {
	if w.archive.margin != "0" {
		w.copyOutdatedDisks()
		w.beginOutage()
		w.revertAll()
		return
	}

	w.stopPostgres()
	w.copyDisks()
	w.wait(4 * time.Second)
	w.revertDisks(w.nodes...)
	w.comeBack()
	w.restoreIfFenced()
}

// revertMost reverts a quorum. The third node keeps its disk, but has missed the latest entries.
func (w *world) revertMost() {
	all, survivor := w.nodes, w.runningNode()
	w.awaitVoters()
	w.awaitHeartbeats() // A node that has lagged since before the copies is one of the remaining risks.
	w.pause(survivor)

	func() {
		defer func() { w.nodes = all }()
		w.nodes = w.others(survivor)
		w.wait(4 * time.Second)
		w.use(w.home())
	}()

	if w.oneIn(2) {
		w.stopPostgres()
	}

	w.revertDisks(w.others(survivor)...)
	w.unpause(survivor)
	w.comeBack()
	w.restoreIfFenced()
}

// revertArchive takes PostgreSQL back to an earlier state, and lets the cluster repair the archive.
func (w *world) revertArchive() {
	for _, change := range []func(string){w.copyDirectory, w.revertDirectory} {
		w.wait(time.Second)
		w.stopPostgres()
		change(w.postgres.Path("data"))
		w.startPostgres()
		w.writeArchive()
	}

	w.rebuildStandby()
}

func (w *world) detach() {
	w.mustCommand(subject{}, "seqd", "cluster", "detach", "--node", w.runningNode().peer)
}

// replacePaused restores onto other nodes while the cluster is only paused. The clients then call both clusters.
func (w *world) replacePaused() {
	w.awaitVoters()

	w.underLoad(slices.Concat(w.nodes, w.spares), func() {
		old := w.nodes
		for _, n := range old {
			w.pause(n)
		}

		w.nodes = w.spares
		w.spares = old
		w.restoreArchive()
		if w.oneIn(2) { // The old cluster can then use up its margin.
			w.stopPostgres()
		}

		for _, n := range old {
			w.unpause(n)
		}

		w.comeBack()
		w.await("the old cluster is fenced", func() bool { return isFenced(old) })
		w.tally.fences++
		w.verify(w.databases...)
		w.loseDisks(old...)
	})
}

// rehearse starts a staging server, first by mistake with production's flags, and then from a backup of the archive.
// The copy must continue after production's IDs, and production must not notice either attempt.
func (w *world) rehearse() {
	n := w.spares[0]
	w.launch(n, append(w.archive.flags(), "--cluster-listen", n.peer)...)
	w.awaitReason(n, archiveIsUsed)
	w.mustFail(archiveIsUsed, n.initCommand(nil)...)
	w.loseDisks(n)

	w.use(w.home())
	staging := &database{name: homeDatabase, lineages: map[*kind]*lineage{}, sources: []*database{w.home()}}
	for _, k := range kinds {
		staging.lineages[k] = w.fork(subject{staging, k}, w.home().lineages[k])
	}

	w.mustCommand(subject{}, "seqd", "backup", "--archive", w.archive.url, backupFile)
	w.mustCommand(subject{}, "seqd", "restore", backupFile, "--data-dir", n.name, "--node-id", n.name)
	swap := func() { w.nodes, w.spares = w.spares, w.nodes }
	swap()
	defer swap()

	w.launch(n, "--cluster-listen", "off", "--set", "test.copy=on")
	w.mustBecomeReady(n)
	for _, l := range staging.lineages {
		l.held, l.mustServe = true, false
	}
	w.use(staging)

	statements := w.testCopyStatements()
	for _, db := range append([]*database{{name: "postgres"}}, w.databases...) {
		w.exec(subject{db: db}, statements[0])
	}
	w.exec(subject{db: staging}, statements[1])

	for _, l := range staging.lineages {
		l.held, l.mustServe = false, true
	}
	w.use(staging)
	w.loseDisks(n)
}
