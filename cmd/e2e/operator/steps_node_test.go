package operator

func (w *world) transferLeader() {
	w.awaitVoters()
	// A transfer can time out on a busy machine, which is one more change of leader.
	_, _ = w.command(subject{}, "seqd", "cluster", "transfer", "--node", w.runningNode().peer)
	w.use(w.databases...)
}

// interrupt ends one node, and starts it again after the others have served without it. Sometimes it ends all nodes.
func (w *world) interrupt(end func(...*node)) {
	if w.oneIn(3) || w.standalone() {
		w.interruptAll(end)
		return
	}

	w.awaitVoters()
	n := w.runningNode()
	end(n)
	w.use(w.home())
	w.start(n)
	w.use(w.databases...)
}

func (w *world) interruptAll(end func(...*node)) {
	w.awaitVoters()
	end(w.nodes...)
	w.start(w.nodes...)
	w.use(w.databases...)
}

// loseDisks kills nodes and deletes their data.
func (w *world) loseDisks(nodes ...*node) {
	w.kill(nodes...)
	for _, n := range nodes {
		w.remove(subject{}, n.name)
	}
}

// emptyNode starts a node with its usual flags on an empty directory.
func (w *world) emptyNode() {
	w.awaitVoters()
	n := w.runningNode()
	w.loseDisks(n)

	if w.oneIn(2) { // Otherwise the node is back while the others may still be electing a leader.
		w.use(w.home())
	}

	w.rejoin(n)
	w.use(w.databases...)
}

// rejoin starts a node that has lost its data. If the cluster refuses it, the operator removes it and
// starts it again.
func (w *world) rejoin(n *node) {
	w.launch(n, w.clusterFlags(n)...)
	if !w.awaitReady(n, timeout) {
		w.loseDisks(n)
		w.mustCommand(subject{}, "seqd", "cluster", "remove", n.name, "--node", w.leader().peer)
		w.start(n)
	}
}
