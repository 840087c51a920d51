package interleave

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"seqd/cmd/e2e/harness/testskip"
)

func TestStandalone(t *testing.T) { explore(t, 1, testskip.Rounds[uint64](t, 16, 400)) }

func TestCluster(t *testing.T) { explore(t, 3, testskip.Rounds[uint64](t, 6, 150)) }

// explore runs seeds on clusters of a size. SEQD_SEED selects one seed, or a range such as 1-5000.
func explore(t *testing.T, size int, last uint64) {
	first, chosen := uint64(1), os.Getenv("SEQD_SEED")
	if chosen != "" {
		from, to, isRange := strings.Cut(chosen, "-")
		if !isRange {
			to = from
		}
		first, last = parseSeed(t, from), parseSeed(t, to)
	}
	succeeded, printed := map[string]int{}, map[string]bool{}
	for seed := first; seed <= last; seed++ {
		var r *run
		inBubble(t, func(t *testing.T) {
			defer func() {
				if r == nil {
					t.Logf("SEQD_SEED=%d did not finish", seed)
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
			t.Errorf("SEQD_SEED=%d: %s: %s", seed, v.rule, v.detail)
			if !printed[v.rule] {
				t.Logf("history (time, session@node, statement):\n%s", r.report(v))
			}
			printed[v.rule] = true
		}
	}
	t.Logf("successes: %v", succeeded)
	if first == 1 && last > 1 {
		checkCoverage(t, size, last, succeeded)
	}
}

func parseSeed(t *testing.T, text string) uint64 {
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("invalid SEQD_SEED: %v", err)
	}
	return seed
}

// manySeeds is the number of seeds in which even the rare kinds of statements succeed many times.
const manySeeds = 400

// checkCoverage keeps the test from passing because its statements fail.
func checkCoverage(t *testing.T, size int, seeds uint64, succeeded map[string]int) {
	kinds := append([]string{"nextval", "sweep", "pause", "wait", string(prepared), string(block), string(caught)}, controlKinds...)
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
			leaked := strings.Contains(s, "raft.(*deferError).Error") || strings.Contains(s, "created by github.com/hashicorp/raft.(*Raft).leaderLoop")
			if strings.Contains(head, "synctest bubble") && !leaked {
				panic(fmt.Sprintf("%v\n%s", p, s))
			}
		}
	}()
	synctest.Test(t, test)
}
