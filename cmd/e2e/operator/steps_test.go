package operator

import (
	"math/rand/v2"
	"slices"
)

// step is one action of the operator. The application runs after it, and often in the middle of it.
type step struct {
	name string
	take func(*world)
	// copies replaces take in a step that dumps and loads a database. It fixes one aspect, and the others are random.
	copies func(copyOptions) bool
	// needsCluster is true if a world with a standalone server omits the step.
	needsCluster bool
	// startsCopy is true if the step needs a file system on which seqd detects a copy.
	startsCopy bool
	// optional is true if a short run omits the step, unless STEPS selects it.
	optional bool
}

var steps = []step{
	{name: "dump-full", copies: func(c copyOptions) bool { return c.complete() && !c.schemaOnly && !c.dataOnly }},
	{name: "dump-n", copies: func(c copyOptions) bool { return c.oneSchema && !c.selectAtLoad }},
	{name: "dump-t", copies: func(c copyOptions) bool { return c.relations != nil }},
	{name: "dump-a", copies: func(c copyOptions) bool { return c.dataOnly && !c.selectAtLoad }},
	{name: "dump-s", copies: func(c copyOptions) bool { return c.schemaOnly }},
	{name: "dump-j", copies: func(c copyOptions) bool { return c.format == directory }},
	{name: "dump-inserts", copies: func(c copyOptions) bool { return c.inserts }},
	{name: "dump-no-labels", copies: func(c copyOptions) bool { return c.noLabels }},
	{name: "dump-no-comments", copies: func(c copyOptions) bool { return c.noComments }},
	{name: "dump-restricted", copies: func(c copyOptions) bool { return c.restricted }},
	{name: "dump-follower", copies: func(c copyOptions) bool { return c.follower }},
	{name: "load-selection", copies: func(c copyOptions) bool { return c.selectAtLoad }},
	{name: "load-after-migration", copies: func(c copyOptions) bool { return c.target == afterMigration }},
	{name: "load-after-schema", copies: func(c copyOptions) bool { return c.target == afterSchema }},
	{name: "load-over-existing", copies: func(c copyOptions) bool { return c.target == overExisting }},
	{name: "load-clean", copies: func(c copyOptions) bool { return c.target == replaceExisting }},
	{name: "template", take: (*world).copyByTemplate},

	{name: "options", take: (*world).changeOptions},
	{name: "options-rollback", take: (*world).rollBackOptions},
	{name: "alter", take: (*world).alter},
	{name: "alter-rollback", take: (*world).rollBackAlter},

	{name: "sync", take: (*world).syncRunningCluster},
	{name: "restore", take: func(w *world) { w.advanceByHand(w.restoreBackup) }},
	{name: "recover", take: func(w *world) { w.advanceByHand(w.recoverNode) }},
	{name: "restore-advance", take: func(w *world) { w.holdAndAdvance(w.restoreBackup) }},
	{name: "recover-advance", take: func(w *world) { w.holdAndAdvance(w.recoverNode) }, optional: true},
	{name: "advance-check", take: (*world).checkHealthyCluster},

	{name: "transfer-leader", take: (*world).transferLeader, needsCluster: true},
	{name: "restart", take: func(w *world) { w.interrupt(w.stop) }},
	{name: "kill", take: func(w *world) { w.interrupt(w.kill) }},
	{name: "empty-node", take: (*world).emptyNode, needsCluster: true},
	{name: "move-directory", take: (*world).moveDirectory, startsCopy: true},

	{name: "empty-node-without-join", take: (*world).emptyNodeWithoutJoin, needsCluster: true, optional: true},
	{name: "skip-restore", take: func(w *world) { w.holdAndAdvance(w.skipRestore) }},
	{name: "init-with-data", take: (*world).initWithData},
	{name: "init-instead-of-rejoin", take: (*world).initInsteadOfRejoin, needsCluster: true},
	{name: "init-without-quorum", take: func(w *world) { w.holdAndAdvance(w.initWithoutQuorum) }, optional: true},
	{name: "init-all", take: func(w *world) { w.holdAndAdvance(w.initAllAndRestore) }, optional: true},
	{name: "start-copy", take: (*world).startCopy, startsCopy: true, needsCluster: true, optional: true},
	{name: "start-all-copies", take: func(w *world) { w.holdAndAdvance(w.recoverCopy) },
		startsCopy: true, optional: true},
}

// minSteps is the least number of steps in a world. If fewer are selected, they are repeated.
const minSteps = 8

// shuffledDeck returns the selected steps in random order.
func (w *world) shuffledDeck() []step {
	deck := slices.Repeat(w.deck, (minSteps+len(w.deck)-1)/len(w.deck))
	rand.New(rand.NewPCG(w.seed, 0)).Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
	return deck
}

// live takes the selected steps. A short run omits a copy if an earlier one had the same aspect.
func (w *world) live() {
	for _, s := range w.shuffledDeck() {
		if w.isOver(w.seed) {
			return
		}
		if (w.short() && w.tally.steps[s.name] > 0) || (s.needsCluster && w.standalone()) {
			continue
		}

		w.begin(s.name)
		done := []string{s.name}
		if s.copies == nil {
			s.take(w)
		} else if c := w.chooseCopyOptions(s.copies); w.copyByDump(c, w.source()) {
			done = w.stepsOf(c)
		}

		for _, name := range done {
			w.tally.steps[name]++
		}

		w.dropSurplus()
	}
}

// stepsOf returns the names of the steps whose aspect a copy has.
func (w *world) stepsOf(c copyOptions) (names []string) {
	for _, s := range w.deck {
		if s.copies != nil && s.copies(c) {
			names = append(names, s.name)
		}
	}
	return names
}

// chooseCopyOptions returns a random way to copy that satisfies a condition. A short run compares several, and prefers
// the one that saves it the most steps.
func (w *world) chooseCopyOptions(wanted func(copyOptions) bool) (best copyOptions) {
	candidates := 1
	most := -1
	if w.short() {
		candidates = 20
	}

	for candidates > 0 {
		if c := w.randomCopyOptions(); c.makesSense() && wanted(c) {
			candidates--
			saved := slices.DeleteFunc(w.stepsOf(c), func(name string) bool { return w.tally.steps[name] > 0 })
			if len(saved) > most {
				best = c
				most = len(saved)
			}
		}
	}

	return best
}
