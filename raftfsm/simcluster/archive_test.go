package simcluster

import (
	"context"
	"slices"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/raftfsm/archive"
)

// situation is an event that a trial is meant to produce.
type situation string

const (
	replayedCopy   situation = "a replayed copy of the store"
	lostReply      situation = "a lost reply to an append"
	lateAppend     situation = "an append that landed late"
	revertedStore  situation = "a reverted store"
	pruned         situation = "pruning"
	chunkedCommit  situation = "a chunked commit"
	branched       situation = "a value from a copied database"
	restoredLoss   situation = "a restore"
	crashedRestore situation = "a crash during a restore"
	racedRestore   situation = "appends by two restores"
	survivorServed situation = "a value from a replaced cluster"
	fencedCluster  situation = "a fenced cluster"
	outageFailover situation = "a failover during an outage"
	outageError    situation = "a change that was rejected during an outage"
)

// archiveTrial is a kind of run with an archive.
type archiveTrial struct {
	name   string
	adjust func(*archiveRun) // Overrides the randomly chosen parameters.
	// script is given the first cluster, under load. It returns the cluster that must serve in the end.
	script func(*generation) *generation
	wants  []situation
}

var archiveTrials = []archiveTrial{
	{"all-faults", nil, loseUnderAllFaults, []situation{restoredLoss, pruned}},
	{"store-faults", nil, loseUnderStoreFaults, []situation{restoredLoss, lostReply, lateAppend, branched}},
	{"reverted-store", nil, revertStore, []situation{restoredLoss, revertedStore, pruned}},
	{"chunks", chunking, loseUnderStoreFaults, []situation{restoredLoss, chunkedCommit}},
	{"clocks", timeOrdered, loseUnderWrongClocks, []situation{restoredLoss}},
	{"comparisons", func(r *archiveRun) { comparing(r.cluster) }, loseUnderAllFaults, []situation{restoredLoss}},
	{"attach", func(r *archiveRun) { r.unflagged.Store(true) }, attachUnderLoad, []situation{restoredLoss}},
	{"crashed-restore", nil, crashDuringRestore, []situation{restoredLoss, crashedRestore}},
	{"two-restores", nil, restoreTwice, []situation{restoredLoss, racedRestore}},
	{"survivor", nil, replaceRunningCluster, []situation{survivorServed, fencedCluster}},
	{"long-survivor", sparse, outliveLeases, []situation{survivorServed, fencedCluster}},
	{"reverted-disks", nil, revertDisks, []situation{fencedCluster}},
	{"copy-in-outage", func(r *archiveRun) { *r.options.Margin = 0 }, copyDuringOutage, nil},
	{"outage", withinMargin, serveDuringOutage, []situation{outageFailover, outageError, restoredLoss}},
}

// keep reduces the workload to the sequences that match.
func (c *cluster) keep(match func(*seq) bool) {
	c.workload = slices.DeleteFunc(c.workload, func(q *seq) bool { return !match(q) })
}

// chunking commits ALTER … RESTART and some rows in chunks.
func chunking(r *archiveRun) {
	r.keep(func(q *seq) bool { return q.sets || q.name == "plain" })
	r.size = 3
	r.padded = true
	r.smallRows = false
	r.options.PartBytes = 100 << 10
}

func timeOrdered(r *archiveRun) {
	timed(r.cluster)
	r.workload[0].ranges = true
}

// sparse makes a run cheap enough to last for minutes.
func sparse(r *archiveRun) {
	r.keep(func(q *seq) bool { return q.timed || q.name == "plain" })
	r.size = 1
	r.delays = 0
	r.nextvalOnly = true
	r.think = 3 * time.Second
	r.timing.Tick = time.Minute
	r.drifts = true
}

// withinMargin keeps all sequences within their margin, and never changes them.
func withinMargin(r *archiveRun) {
	r.keep(func(q *seq) bool { return !q.params.Cycle && !q.shuffled })
	r.delays = 0
	r.nextvalOnly = true
	r.think = 300 * time.Millisecond
	*r.options.Margin = archive.DefaultMargin
}

// TestArchive runs each trial, or the first in the quick tier. It adds seeds until all situations of the trial have
// occurred. Mutants name these subtests, as they do those of TestFocused.
func TestArchive(t *testing.T) {
	for _, x := range testskip.Size(t, archiveTrials[:1], archiveTrials) {
		t.Run(x.name, func(t *testing.T) {
			seen := map[situation]int{}
			missing := append([]situation{replayedCopy}, x.wants...)
			for seed := range seedsUntil(t, testskip.Rounds(t, 1, 2), func(int) bool { return len(missing) == 0 }) {
				r := simulateArchive(t, seed, x)
				if s := r.check(); len(s.failures) > 0 {
					s.record(t, seed)
					return
				}

				for s := range r.situations.Range {
					seen[s.(situation)]++
				}

				missing = slices.DeleteFunc(missing, func(s situation) bool { return seen[s] > 0 })
			}

			t.Logf("runs by situation: %v; missing: %q", seen, missing)
		})
	}
}

func (g *generation) nemesis() *nemesis {
	return &nemesis{c: g.cluster, rng: g.random(), over: context.Background()}
}
