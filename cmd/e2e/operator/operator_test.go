package operator

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

// run holds the settings and the servers that all worlds share.
type run struct {
	firstSeed uint64
	duration  time.Duration // 0 means one world.
	selected  *regexp.Regexp
	ports     []int // Two for each node, and one for PostgreSQL and the feature probe.

	seqdBin, postgresBin string
	has                  features
	postgres             *pgserver.Server
	storage              *pgx.Conn // The application's connection to PostgreSQL.
	tally                *tally
}

// features lists what the binary under test supports, so that the test also runs against earlier releases.
type features struct {
	optionSyntax  bool // CREATE SEQUENCE … WITH, and ALTER SEQUENCE … SET and RESET.
	suspension    bool // seqd.suspended_sequences and seqd.resume.
	recoverDryRun bool
}

// TestOperator runs worlds until the duration has passed.
func TestOperator(t *testing.T) {
	r := newRun(t)
	deck := slices.DeleteFunc(slices.Clone(steps), func(s step) bool { return !r.selected.MatchString(s.name) })
	if len(deck) == 0 {
		t.Fatalf("no step matches %q; steps_test.go lists the names", r.selected)
	}
	began := time.Now()
	for seed := r.firstSeed; seed == r.firstSeed || time.Since(began) < r.duration; seed++ {
		r.tally.worlds++
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { newWorld(t, r, seed).live(deck) })
	}
	r.tally.summarize(t, deck)
}

// minSteps is the least number of steps in a world. If fewer are selected, they are repeated.
const minSteps = 8

// live takes every step of the deck, in random order.
func (w *world) live(deck []step) {
	deck = slices.Repeat(deck, (minSteps+len(deck)-1)/len(deck))
	rand.New(rand.NewPCG(w.seed, 0)).Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
	for _, s := range deck {
		w.begin(s.name)
		s.take(w)
		w.dropSurplus()
		w.tally.steps[s.name]++
		if w.spoiled() {
			return
		}
	}
}

func newRun(t *testing.T) *run {
	r := &run{postgresBin: pgserver.Require(t), seqdBin: seqdserver.BinaryForTest(t), tally: newTally()}
	var err error
	r.firstSeed, err = strconv.ParseUint(cmp.Or(os.Getenv("OPERATOR_SEED"), "1"), 10, 64)
	must.OK(t, err)
	r.duration, err = time.ParseDuration(cmp.Or(os.Getenv("OPERATOR_DURATION"), "0"))
	must.OK(t, err)
	r.selected, err = regexp.Compile(os.Getenv("OPERATOR_STEPS"))
	must.OK(t, err)
	r.ports = choosePorts(t, 2*clusterSize+1)
	r.has = detectFeatures(t, r.ports[0])
	fmt.Printf("Features of %s: %+v\n", r.seqdBin, r.has)
	r.postgres = pgserver.ForTest(t, pgserver.Options{Port: r.ports[2*clusterSize]})
	r.storage = pgserver.Connect(t, r.postgres.DSN("postgres"))
	return r
}

// choosePorts reserves ports, or counts from OPERATOR_PORT if that is set.
func choosePorts(t *testing.T, n int) (ports []int) {
	for i := range n {
		var port int
		var err error
		if first := os.Getenv("OPERATOR_PORT"); first == "" {
			port, err = seqdserver.ReservePort()
		} else if port, err = strconv.Atoi(first); err == nil {
			port += i
		}
		must.OK(t, err)
		ports = append(ports, port)
	}
	return ports
}

func detectFeatures(t *testing.T, port int) features {
	s, err := seqdserver.Start(seqdserver.Options{Listen: fmt.Sprint("127.0.0.1:", port), Args: []string{"--cluster-listen", "off"}})
	must.OK(t, err)
	defer s.Close()
	conn := pgserver.Connect(t, s.DSN())
	accepts := func(sql string) bool {
		_, err := conn.Exec(t.Context(), sql)
		return err == nil
	}
	return features{
		optionSyntax:  accepts("CREATE SEQUENCE probe WITH (audit = blocks)"),
		suspension:    accepts("SELECT * FROM seqd.suspended_sequences"),
		recoverDryRun: strings.Contains(seqdserver.RunForTest(t, "cluster", "recover", "--help"), "--dry-run"),
	}
}
