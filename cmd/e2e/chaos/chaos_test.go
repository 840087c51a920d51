package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

// shortRun selects the faults that every run includes, unless FAULTS selects others.
const shortRun = "^(pause-followers|pause-follower-long|kill-leader)$"

// options are the settings of a run.
type options struct {
	seed     uint64
	duration time.Duration  // The least length of the run.
	required *regexp.Regexp // The faults that run once each, however long that takes.
	faults   *regexp.Regexp // The faults that fill the rest of the duration.
	pace     time.Duration
}

// readOptions reads the seed, the scale as a number of minutes, and the regular expression in FAULTS.
func readOptions(t *testing.T) options {
	t.Helper()

	o := options{seed: testskip.Seed(t), pace: 80 * time.Millisecond}
	selected := os.Getenv("FAULTS")
	if minutes, set := testskip.Scale(t); set {
		o.duration = time.Duration(minutes * float64(time.Minute))
	}

	var err error
	if o.faults, err = regexp.Compile(selected); err != nil {
		t.Fatalf("FAULTS: %v", err)
	}

	o.required = regexp.MustCompile(cmp.Or(selected, shortRun))
	if o.duration == 0 {
		o.pace = 400 * time.Millisecond
		o.faults = o.required
	}

	return o
}

// available returns the selected faults that the testbed supports, and reports the others as skipped.
func available(t *testing.T, b *testbed, selected *regexp.Regexp) (usable []fault) {
	for _, f := range allFaults {
		switch {
		case !selected.MatchString(f.name):
		case f.network && b.noNetwork != nil:
			t.Run(f.name, func(t *testing.T) { testskip.Missing(t, testskip.Root, b.noNetwork) })
		case f.disk && b.noDisks != nil:
			t.Run(f.name, func(t *testing.T) { testskip.Missing(t, testskip.Root, b.noDisks) })
		case f.clockLag > 0 && !b.hasClocks():
			t.Run(f.name, func(t *testing.T) {
				testskip.OnRequest(t, false, "make chaos, which builds seqd with -tags chaos")
			})
		default:
			usable = append(usable, f)
		}
	}

	if len(usable) == 0 {
		t.Fatalf("no available fault matches %q; faults.go and faults_volumes.go list the names", selected)
	}

	return usable
}

// variantsPerPass limits the share that a family of faults has in a timed run.
const variantsPerPass = 3

// choosePass returns the faults of one pass, in random order.
func choosePass(random *rand.Rand, candidates []fault) (pass []fault) {
	chosen := map[string]int{}
	for _, i := range random.Perm(len(candidates)) {
		f := candidates[i]
		chosen[f.family]++
		if f.family == "" || chosen[f.family] <= variantsPerPass {
			pass = append(pass, f)
		}
	}

	random.Shuffle(len(pass), func(i, j int) { pass[i], pass[j] = pass[j], pass[i] })
	return pass
}

// schedule yields the required faults in random order, and then one pass after another until the duration has passed.
func schedule(o options, candidates []fault) iter.Seq[fault] {
	return func(yield func(fault) bool) {
		random := rand.New(rand.NewPCG(o.seed, 0))
		began := time.Now()
		for _, i := range random.Perm(len(candidates)) {
			if o.required.MatchString(candidates[i].name) && !yield(candidates[i]) {
				return
			}
		}

		for {
			for _, f := range choosePass(random, candidates) {
				if time.Since(began) >= o.duration || !yield(f) {
					return
				}
			}
		}
	}
}

// runRound runs and reports a round. It returns false if the shared cluster cannot run another one.
func runRound(t *testing.T, r *round, p *report) bool {
	if r.fault.cluster != nil {
		bed, err := startTestbed(t.TempDir(), *r.fault.cluster)
		defer func() { must.OK(t, errors.Join(bed.close(), os.RemoveAll(bed.dir))) }()
		must.OK(t, err)
		r.bed = bed
	}

	healthy := r.run()
	if err := p.add(r); err != nil {
		t.Error(err)
	}

	return healthy || r.fault.cluster != nil
}

// TestChaos runs rounds until the duration has passed. It continues after a finding if the cluster still serves.
func TestChaos(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	o := readOptions(t)

	// An interrupt ends the run after the current round, so that the namespaces and mounts are removed.
	interrupted, restoreSignals := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	t.Cleanup(restoreSignals)

	dir := t.TempDir()
	t.Setenv("CHAOS_CLOCK_DIR", dir)
	bed, err := startTestbed(dir, seqdserver.ClusterOptions{Nodes: nodes})
	t.Cleanup(func() {
		if err := bed.close(); err != nil {
			t.Error(err)
		}
	})

	must.OK(t, err)
	p := &report{out: os.Stdout, began: time.Now(), tallies: map[string]*tally{}}
	rounds := 0
	for f := range schedule(o, available(t, bed, o.faults)) {
		rounds++
		r := &round{
			bed:    bed,
			seed:   o.seed,
			number: rounds,
			fault:  f,
			pace:   o.pace,
			rand:   rand.New(rand.NewPCG(o.seed, uint64(rounds))),
		}
		healthy := runRound(t, r, p)

		if interrupted.Err() != nil {
			t.Error("interrupted")
			break
		}
		if !healthy {
			break
		}
	}

	fmt.Printf("chaos: seed %d, %d rounds in %v: %d transactions committed, %d failed, %d unknown\n", o.seed, rounds,
		time.Since(p.began).Round(time.Second), p.outcomes[committed], p.outcomes[failed], p.outcomes[unknown])
	fmt.Printf("chaos: offline sequences: %v\n", p.offline)

	if o.duration > 0 && (p.offline.values == 0 || p.offline.acknowledged == 0) {
		fmt.Println("chaos: this run did not test offline sequences on an isolated node; to do so, set FAULTS='partition.*long'")
	}
	if len(p.tallies) > 0 {
		t.Errorf("findings (details in %s):\n%s\nTo repeat this run, run: make chaos SEED=%d SCALE=%v FAULTS='%s'",
			p.dir, p.summary(), o.seed, o.duration.Minutes(), o.faults)
	}
}
