package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/isolation"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/target"
	"seqd/cmd/e2e/harness/testskip"
)

// TestIsolation runs specs from PostgreSQL's own isolation tests (make isolation PG_SRC=…). The number of permutations
// with the expected output must not fall below isolationFloor. On PostgreSQL itself, all permutations must match, which
// validates the test harness.
func TestIsolation(t *testing.T) {
	dir := os.Getenv("SEQD_PG_ISOLATION")
	on := os.Getenv("SEQD_ISOLATION_ON")
	testskip.OnRequest(t, dir != "", "make isolation")

	tester, err := isolation.FindTester()
	must.OK(t, err)
	player := isolation.Player{Tester: tester, Fresh: isolationServers(t, on)}
	equal := 0
	all := 0
	for _, name := range isolationSpecs(t, dir) {
		t.Run(name, func(t *testing.T) {
			spec, err := isolation.Read(dir, name)
			must.OK(t, err)
			r, err := player.Play(spec)
			must.OK(t, err)

			for _, sql := range r.Refused {
				t.Log("skipped in the setup: " + sql)
			}

			for _, d := range r.Different {
				t.Log(d)
			}

			fmt.Printf("isolation %-30s %v\n", name, r)
			equal += r.Equal
			all += r.All
			floor := isolationFloor[name]
			if on == "postgres" {
				floor = r.All
			}
			if r.Equal < floor {
				t.Errorf("%d permutations match the expected output, want at least %d", r.Equal, floor)
			}
		})
	}

	fmt.Printf("isolation %-30s %3d equal of %3d\n", "in all", equal, all)
}

// isolationServers returns a function that provides fresh servers of the given kind.
func isolationServers(t *testing.T, kind string) func() (target.Env, error) {
	var servers target.Target
	var err error
	onDisk := false
	switch kind {
	case "", "seqd":
		servers, err = target.NewSeqd()
		onDisk = true // This starts a new process each time, so no locks can be left over.
	case "follower":
		servers, err = target.NewCluster(true, 1)
	case "postgres":
		servers, err = target.NewPostgres()
	default:
		err = fmt.Errorf("specs are played on seqd, follower or postgres, not on %q", kind)
	}

	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, servers.Close()) })
	return func() (target.Env, error) { return servers.Fresh(onDisk) }
}

// isolationSpecs returns the names of the specs to run: those in $SEQD_ISOLATION_SPECS, or else those in
// isolationFloor.
func isolationSpecs(t *testing.T, dir string) []string {
	names := strings.Fields(os.Getenv("SEQD_ISOLATION_SPECS"))
	if len(names) == 0 {
		return slices.Sorted(maps.Keys(isolationFloor))
	}
	if !slices.Equal(names, []string{"all"}) {
		return names
	}

	names, err := filepath.Glob(filepath.Join(dir, "specs", "*.spec"))
	if err != nil || len(names) == 0 {
		t.Fatalf("no specs in %s: %v", dir, err)
	}

	for i, path := range names {
		names[i] = strings.TrimSuffix(filepath.Base(path), ".spec")
	}

	return names
}

// isolationFloor is the highest number of matching permutations reached so far, by spec.
var isolationFloor = map[string]int{
	// Row locks.
	"aborted-keyrevoke": 14, "delete-abort-savept": 7, "delete-abort-savept-2": 4, "eval-plan-qual": 29,
	"lock-committed-keyupdate": 18, "lock-committed-update": 24, "lock-update-delete": 12,
	"lock-update-traversal": 3, "multixact-no-deadlock": 1, "multixact-no-forget": 10, "nowait": 6,
	"nowait-2": 3, "nowait-3": 1, "nowait-4": 1, "nowait-5": 1, "propagate-lock-delete": 8, "skip-locked": 20,
	"skip-locked-2": 3, "skip-locked-3": 1, "skip-locked-4": 1, "tuplelock-conflict": 32,
	"tuplelock-update": 1, "tuplelock-upgrade-no-deadlock": 9, "update-locked-tuple": 6,
	// ON CONFLICT and MERGE.
	"insert-conflict-do-nothing": 2, "insert-conflict-do-nothing-2": 8, "insert-conflict-do-update": 2,
	"insert-conflict-do-update-2": 2, "insert-conflict-do-update-3": 1, "merge-delete": 7,
	"merge-insert-update": 8, "merge-join": 1, "merge-match-recheck": 9, "merge-update": 7,
	// Foreign keys.
	"fk-contention": 3, "fk-deadlock": 14, "fk-deadlock2": 11, "fk-snapshot": 1,
	// Deadlocks and timeouts.
	"deadlock-hard": 1, "deadlock-simple": 1, "deadlock-soft": 1, "deadlock-soft-2": 1, "timeouts": 4,
	// SERIALIZABLE.
	"classroom-scheduling": 14, "partial-index": 14, "predicate-lock-hot-tuple": 1, "project-manager": 14,
	"read-only-anomaly": 1, "read-only-anomaly-2": 0, "read-only-anomaly-3": 0, "read-write-unique": 2,
	"read-write-unique-2": 2, "read-write-unique-4": 2, "receipt-report": 144, "referential-integrity": 22,
	"simple-write-skew": 6, "temporal-range-integrity": 14, "total-cash": 14, "two-ids": 76,
	"update-conflict-out": 0,
}
