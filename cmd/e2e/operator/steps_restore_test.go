package operator

const backupFile = "backup"

// restore restores a backup without comparing positions with the application's IDs. The application has received
// fewer IDs since the backup than seqd ever skips, so none of them may be repeated.
func (w *world) restore() {
	w.restoreBackup(w.useAll)
	w.start(w.nodes...)
	w.use(w.databases...) // Keys are suspended, and everything else serves.

	if w.oneIn(2) && !w.short() { // The suspension must survive a crash.
		w.interruptAll(w.kill)
	}

	w.repair(w.databases...)
}

// restoreAndSync restores a backup with a skip that is too small, so that only the checks prevent duplicates.
func (w *world) restoreAndSync() { w.checkAndReopen(w.restoreBackup(w.useAll, "--skip", "1")) }

func (w *world) useAll() { w.use(w.databases...) }

// restoreBackup takes a backup, calls meanwhile, and loses the cluster. It returns the node into whose directory it has
// restored the backup.
func (w *world) restoreBackup(meanwhile func(), flags ...string) *node {
	w.takeBackup()
	meanwhile()
	w.loseDisks(w.nodes...)
	return w.restoreFile(flags)
}

func (w *world) takeBackup() {
	w.mustCommand(subject{}, "seqd", "backup", backupFile, "--node", w.runningNode().peer)
}

// restoreFile restores the backup into the directory of a random node, and returns that node.
func (w *world) restoreFile(flags []string) *node {
	n := pick(w, w.nodes)
	words := []string{"seqd", "restore", backupFile, "--data-dir", n.name, "--node-id", n.name}
	w.mustCommand(subject{}, append(words, flags...)...)
	w.expectSuspendedKeys()

	return n
}

func (w *world) recoverAndSync() {
	w.checkAndReopen(w.recoverNode(w.useAll, flagsIf(w.oneIn(2), "--skip", "1")...))
}

// recoverNode creates a new cluster from a node that was down during meanwhile, and returns that node.
func (w *world) recoverNode(meanwhile func(), flags ...string) *node {
	n := w.currentNode()
	w.kill(n)
	meanwhile()
	return w.recoverFrom(n, flags)
}

// currentNode returns a random node that has all databases and options.
func (w *world) currentNode() *node {
	w.awaitVoters()
	n := w.runningNode()

	// A node catches up before it reports that a name does not exist.
	_, _ = w.retry(n, "postgres", "DROP SEQUENCE IF EXISTS there_is_none")
	return n
}

// recoverFrom discards the data of all other nodes, creates a new cluster from that of n, and returns n.
func (w *world) recoverFrom(n *node, flags []string) *node {
	w.kill(n)
	w.loseDisks(w.others(n)...)

	words := append([]string{"seqd", "cluster", "recover", "--data-dir", n.name, "--yes"}, flags...)
	w.mustCommand(subject{}, append(words, "--dry-run")...)
	w.mustCommand(subject{}, words...)
	w.expectSuspendedKeys()
	return n
}

func (w *world) expectSuspendedKeys() {
	for _, db := range w.databases {
		for k, l := range db.lineages {
			l.mustServe = l.mustServe && !k.keyed
		}
	}
}

// checkAndReopen finishes a restore or a recovery without a hold, from the first start of the node.
func (w *world) checkAndReopen(n *node) {
	w.launch(n, "--cluster-listen", "off")
	w.mustBecomeReady(n)
	keysFirst := w.oneIn(2) // An operator can forget the keys, which must then fail.
	for _, db := range w.databases {
		for _, k := range db.kinds() {
			if k.keyed && keysFirst {
				w.resume(subject{db, k}, w.oneIn(4))
			}
		}
		w.sync(db)
	}

	w.stop(n)
	w.start(w.nodes...)
	w.use(w.databases...)
	w.repair(w.databases...)
}

// syncRunningCluster runs seqd sync while sessions and nodes hold cached values.
func (w *world) syncRunningCluster() {
	w.sync(w.home())
	w.use(w.home())
}
