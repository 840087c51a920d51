package operator

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

// run holds the settings and the servers that all worlds share.
type run struct {
	firstSeed     uint64
	duration      time.Duration // 0 means a short run.
	began         time.Time
	selected      *regexp.Regexp
	deck          []step // The selected steps.
	ports         []int  // One for PostgreSQL, two for each node and each spare node, and one for the standby.
	archived      bool   // The clusters have an archive.
	detectsCopies bool   // The file system lets seqd tell a copy of a data directory from the original.

	seqdBin, postgresBin string
	postgres             *pgserver.Server // The primary.
	standby              *pgserver.Server // Nil without an archive.
	endpoint             *endpoint        // Nil if the URL lists the servers themselves.
	storage              *sqltest.Conn    // The application's connection to PostgreSQL.
	tally                *tally
}

// short reports whether the run has only one world, with as few steps and databases as cover every kind of step.
func (r *run) short() bool { return r.duration == 0 }

// isOver reports whether the time is up for the world with this seed. The first world always takes all its steps.
func (r *run) isOver(seed uint64) bool {
	return seed != r.firstSeed && time.Since(r.began) >= r.duration
}

func TestOperator(t *testing.T)            { newRun(t, false).runWorlds(t) }
func TestOperatorWithArchive(t *testing.T) { newRun(t, true).runWorlds(t) }

// runWorlds runs worlds until the duration has passed.
func (r *run) runWorlds(t *testing.T) {
	r.began = time.Now()
	for seed := r.firstSeed; !r.isOver(seed); seed++ {
		r.tally.worlds++
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { newWorld(t, r, seed).live() })
	}

	r.tally.summarize(t, r.deck)
	if r.archived {
		r.tally.summarizeArchive()
	}
}

func newRun(t *testing.T, archived bool) *run {
	t.Parallel()

	r := &run{
		postgresBin: pgserver.Require(t),
		seqdBin:     seqdserver.BinaryForTest(t),
		tally:       newTally(),
		archived:    archived,
	}
	r.detectsCopies = detectsCopies(t)
	r.firstSeed = testskip.Seed(t)
	if minutes, set := testskip.Scale(t); set {
		r.duration = time.Duration(minutes * float64(time.Minute))
	}

	var err error
	r.selected, err = regexp.Compile(os.Getenv("STEPS"))
	must.OK(t, err)
	r.ports = choosePorts(t, 2+4*clusterSize)

	all := steps
	options := pgserver.Options{}
	if archived {
		r.endpoint = startEndpoint(t, os.Getenv("ENDPOINT"), r.ports[0])
		all = r.archiveDeck()
		options = archiveServer
	}

	r.deck = slices.DeleteFunc(slices.Clone(all), func(s step) bool {
		return !r.selected.MatchString(s.name) || (s.startsCopy && !r.detectsCopies) ||
			(s.optional && r.short() && r.selected.String() == "")
	})
	if len(r.deck) == 0 {
		t.Fatalf("no step matches %q; steps_test.go and steps_archive_test.go list the names",
			r.selected)
	}

	options.Port = r.ports[0]
	r.postgres = pgserver.ForTest(t, options)
	if archived {
		options.Port = r.ports[len(r.ports)-1]
		r.standby = pgserver.ForTest(t, options)
		must.OK(t, r.standby.Follow(r.postgres))
	}

	r.storage = sqltest.Connect(t, r.postgres.DSN("postgres"))
	return r
}

// detectsCopies reports whether seqd detects copies of a temporary directory. If not, it announces a skip.
func detectsCopies(t *testing.T) bool {
	err := seqdserver.ProbeCopyCheck(t)
	if err != nil {
		t.Run("copies", func(t *testing.T) { testskip.Missing(t, testskip.Btime, err) })
	}
	return err == nil
}

var portsTaken atomic.Int32

// choosePorts reserves ports, or counts from OPERATOR_PORT if that is set.
func choosePorts(t *testing.T, n int) (chosen []int) {
	for range n {
		var port int
		var err error
		if first := os.Getenv("OPERATOR_PORT"); first == "" {
			port, err = ports.Reserve()
		} else if port, err = strconv.Atoi(first); err == nil {
			port += int(portsTaken.Add(1)) - 1
		}

		must.OK(t, err)
		chosen = append(chosen, port)
	}

	return chosen
}
