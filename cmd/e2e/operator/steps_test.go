package operator

// step is one action of the operator. The application runs after it, and often in the middle of it.
type step struct {
	name string
	take func(*world)
}

// steps lists every kind of step. A step that copies a database fixes only the aspect in its name, and chooses the
// others at random.
var steps = []step{
	{"dump-full", copyWhere(func(c copying) bool { return c.complete() && !c.schemaOnly && c.target == intoNew })},
	{"dump-n", copyWhere(func(c copying) bool { return c.oneSchema && !c.selectAtLoad })},
	{"dump-t", copyWhere(func(c copying) bool { return c.relations != nil })},
	{"dump-a", copyWhere(func(c copying) bool { return c.dataOnly && !c.selectAtLoad })},
	{"dump-s", copyWhere(func(c copying) bool { return c.schemaOnly })},
	{"dump-j", copyWhere(func(c copying) bool { return c.format == directory })},
	{"dump-inserts", copyWhere(func(c copying) bool { return c.inserts })},
	{"dump-no-labels", copyWhere(func(c copying) bool { return c.noLabels })},
	{"dump-restricted", copyWhere(func(c copying) bool { return c.restricted })},
	{"dump-follower", copyWhere(func(c copying) bool { return c.follower })},
	{"load-selection", copyWhere(func(c copying) bool { return c.selectAtLoad })},
	{"load-after-migration", copyWhere(func(c copying) bool { return c.target == afterMigration })},
	{"load-after-schema", copyWhere(func(c copying) bool { return c.target == afterSchema })},
	{"load-over-existing", copyWhere(func(c copying) bool { return c.target == overExisting })},
	{"load-clean", copyWhere(func(c copying) bool { return c.target == replaceExisting })},
	{"template", (*world).copyByTemplate},

	{"options", (*world).changeOptions},
	{"options-rollback", (*world).rollBackOptions},
	{"alter", (*world).alter},
	{"alter-rollback", (*world).rollBackAlter},

	{"sync", (*world).syncRunningCluster},
	{"restore", (*world).restore},
	{"restore-sync", (*world).restoreAndSync},
	{"recover", (*world).recoverFromOneNode},

	{"transfer-leader", (*world).transferLeader},
	{"restart-node", func(w *world) { w.interruptNode(w.stop) }},
	{"kill-node", func(w *world) { w.interruptNode(w.kill) }},
	{"restart-all", func(w *world) { w.interruptAll(w.stop) }},
	{"kill-all", func(w *world) { w.interruptAll(w.kill) }},
	{"empty-node", (*world).emptyNode},
	{"empty-node-without-join", (*world).emptyNodeWithoutJoin},
}
