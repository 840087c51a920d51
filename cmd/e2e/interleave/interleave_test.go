package interleave

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/cmd/e2e/harness/testskip"
)

func TestStandalone(t *testing.T) { explore(t, 1, testskip.Rounds(t, 16, 400)) }

func TestCluster(t *testing.T) { explore(t, 3, testskip.Rounds(t, 6, 150)) }

// explore runs a number of seeds on clusters of a size.
func explore(t *testing.T, size, seeds int) {
	succeeded := map[string]int{}
	printed := map[string]bool{}
	for seed := range testskip.Seeds(t, seeds) {
		var r *run
		inBubble(t, func(t *testing.T) {
			defer func() {
				if r == nil {
					t.Logf("SEQD_SEED=%d SEQD_SCALE=0 did not finish", seed)
				}
			}()
			r = play(t, seed, size, succeeded)
		})

		var rules []string
		for _, v := range r.violations {
			if slices.Contains(rules, v.rule) {
				continue
			}

			rules = append(rules, v.rule)
			if v.object != nil {
				v.detail = v.object.id + ": " + v.detail
			}

			t.Errorf("SEQD_SEED=%d SEQD_SCALE=0: %s: %s", seed, v.rule, v.detail)
			if !printed[v.rule] {
				t.Logf("history (time, session@node, statement):\n%s", r.report(v))
			}

			printed[v.rule] = true
		}
	}

	t.Logf("successes: %v", succeeded)
	if testskip.Seed(t) == 1 && seeds >= fewSeeds {
		checkCoverage(t, size, seeds, succeeded)
	}
}

const (
	// fewSeeds is the number of seeds in which the common kinds of statements succeed.
	fewSeeds = 6
	// manySeeds is the number of seeds in which even the rare kinds of statements succeed many times.
	manySeeds = 400
)

// checkCoverage keeps the test from passing because its statements fail.
func checkCoverage(t *testing.T, size, seeds int, succeeded map[string]int) {
	kinds := append([]string{
		"nextval", "sweep", "copy of a template", "pause", "wait", string(prepared), string(block), string(caught),
	}, controlKinds...)
	if seeds >= manySeeds {
		kinds = append(kinds, "ALTER TABLE", "suspension after a failed load", "reconnect")
		for _, g := range generators {
			if g.kind != "failed load" {
				kinds = append(kinds, g.kind)
			}
		}
	}

	if size > 1 && seeds >= manySeeds/10 {
		kinds = append(kinds, "leadership transfer")
	}

	for _, kind := range kinds {
		if succeeded[kind] == 0 {
			t.Errorf("%s never succeeded", kind)
		}
	}
}

// inBubble is like synctest.Test, but tolerates the goroutines that hashicorp/raft leaks at a shutdown or a transfer.
func inBubble(t *testing.T, test func(*testing.T)) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}

		stacks := make([]byte, 16<<20)
		for s := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
			head, _, _ := strings.Cut(s, "\n")
			leaked := strings.Contains(s, "raft.(*deferError).Error") ||
				strings.Contains(s, "created by github.com/hashicorp/raft.(*Raft).leaderLoop")
			if strings.Contains(head, "synctest bubble") && !leaked {
				panic(fmt.Sprintf("%v\n%s", p, s))
			}
		}
	}()

	synctest.Test(t, test)
}
