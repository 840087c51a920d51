package operator

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
)

// tally counts what a run has done, over all worlds.
type tally struct {
	worlds, failedCopies, exceptions int
	steps                            map[string]int
	kinds                            map[*kind]*kindTally
	findings                         map[string]*finding // By step, kind and problem.
	explained                        map[string]bool     // The steps for which a script has been printed.

	clusters                              int // Number of worlds that were not standalone.
	restores, fences, outages, promotions int
	counted                               map[string]int // Number of values, by the name of the counter.
}

type kindTally struct{ ids, refused, resumed int }

type finding struct {
	count     int
	firstSeed uint64
}

func newTally() *tally {
	return &tally{
		steps:     map[string]int{},
		kinds:     map[*kind]*kindTally{},
		findings:  map[string]*finding{},
		explained: map[string]bool{},
		counted:   map[string]int{},
	}
}

func (t *tally) of(k *kind) *kindTally {
	if t.kinds[k] == nil {
		t.kinds[k] = &kindTally{}
	}
	return t.kinds[k]
}

// note counts a finding, and reports whether it is the first of its name.
func (t *tally) note(name string, seed uint64) (first bool) {
	first = t.findings[name] == nil
	if first {
		t.findings[name] = &finding{firstSeed: seed}
	}
	t.findings[name].count++
	return first
}

// violation fails the test, and lets the world continue without the sequence. To keep the output of a long run short,
// it prints each finding once, and one script for each kind of step.
func (w *world) violation(about subject, problem, detail string) {
	about.db.lineages[about.kind].spoiled = true
	w.t.Fail()
	if !w.tally.note(fmt.Sprintf("%s: %s %s", w.step, about.kind.name, problem), w.seed) {
		return
	}

	fmt.Printf("VIOLATION with seed %d in step %d (%s): %s in database %s %s: %s\n",
		w.seed, w.number, w.step, about.kind.sequence(), about.db.name, problem, detail)
	if !w.tally.explained[w.step] {
		w.tally.explained[w.step] = true
		w.explain(about)
	}
}

// giveUp fails the test and ends the world, because its state is no longer known.
func (w *world) giveUp(about subject, format string, args ...any) {
	w.t.Helper()
	if w.tally.note(w.step+": the step failed", w.seed) {
		w.explain(about)
		for _, n := range w.running() {
			fmt.Printf("--- server log of %s ---\n%s\n", n.name, n.process.Tail())
		}
	}

	w.t.Fatalf("seed %d, step %d (%s): %s", w.seed, w.number, w.step, fmt.Sprintf(format, args...))
}

func (w *world) explain(about subject) {
	// Any positive duration selects the long form of a world, and a short one ends the run after the first.
	fmt.Printf("To repeat this world, run: make %s SCALE=%v SEED=%d STEPS='%s'%s\n",
		w.target, min(w.duration.Minutes(), 0.01), w.seed, w.selected,
		strings.Join(flagsIf(w.archived, " ARCHIVE=1"), ""))
	fmt.Printf("Or run these commands in an empty directory:\n\n%skill $node1 $node2 $node3\n\n",
		w.script.excerpt(about))
}

// summarize prints the counts, and fails the test if the run has left out a step or a kind of sequence.
func (t *tally) summarize(tb testing.TB, deck []step) {
	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	var counts []string
	for _, s := range deck {
		counts = append(counts, fmt.Sprint(s.name, " ", t.steps[s.name]))
		if t.steps[s.name] == 0 && (t.clusters > 0 || !s.needsCluster) {
			tb.Errorf("the step %s never ran to its end", s.name)
		}
	}

	fmt.Fprintf(out, "Worlds: %d. Copies that stopped at an error: %d. Sequences excused as exceptions: %d.\n",
		t.worlds, t.failedCopies, t.exceptions)
	fmt.Fprintf(out, "Steps: %s\n\n", strings.Join(counts, ", "))
	fmt.Fprintln(out, "kind\tIDs checked\tcalls refused\tresumed")

	for _, k := range kinds {
		c := t.of(k)
		fmt.Fprintf(out, "%s\t%d\t%d\t%d\n", k.name, c.ids, c.refused, c.resumed)
		if c.ids == 0 {
			tb.Errorf("no sequence of the kind %s ever served", k.name)
		}
	}

	if len(t.findings) > 0 {
		fmt.Fprintln(out, "\nfinding\tcount\tfirst seed")
	}

	for _, name := range slices.Sorted(maps.Keys(t.findings)) {
		fmt.Fprintf(out, "%s\t%d\t%d\n", name, t.findings[name].count, t.findings[name].firstSeed)
	}

	_ = out.Flush() // Nothing can report that standard output has failed.
}

func (t *tally) summarizeArchive() {
	ids := 0
	for _, c := range t.kinds {
		ids += c.ids
	}

	fmt.Printf("\nRestores: %d. Fenced clusters: %d. PostgreSQL outages: %d. Promotions: %d. IDs: %d.",
		t.restores, t.fences, t.outages, t.promotions, ids)
	for _, name := range slices.Sorted(maps.Keys(t.counted)) {
		fmt.Printf(" %s: %d.", name, t.counted[name])
	}

	fmt.Println()
}
