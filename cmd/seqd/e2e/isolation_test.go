package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/seqd/e2e/isolation"
	"seqd/cmd/seqd/e2e/target"
)

// TestIsolation plays specs of PostgreSQL's own isolation tests: make isolation PG_SRC=…. The number of
// permutations whose output is the expected one must not fall (isolationFloor). On PostgreSQL itself all
// must be, which checks the way they are played.
func TestIsolation(t *testing.T) {
	dir, on := os.Getenv("SEQD_PG_ISOLATION"), os.Getenv("SEQD_ISOLATION_ON")
	if dir == "" {
		fmt.Println("PostgreSQL's isolation tests: not played (make isolation PG_SRC=folder of its source)")
		return
	}
	tester, err := isolation.FindTester()
	must(t, err)
	player := isolation.Player{Tester: tester, Fresh: isolationServers(t, on)}
	equal, all := 0, 0
	for _, name := range isolationSpecs(t, dir) {
		t.Run(name, func(t *testing.T) {
			spec, err := isolation.Read(dir, name)
			must(t, err)
			r, err := player.Play(spec)
			must(t, err)
			for _, sql := range r.Refused {
				t.Log("left out of the setup: " + sql)
			}
			for _, d := range r.Different {
				t.Log(d)
			}
			fmt.Printf("isolation %-30s %v\n", name, r)
			equal, all = equal+r.Equal, all+r.All
			floor := isolationFloor[name]
			if on == "postgres" {
				floor = r.All
			}
			if r.Equal < floor {
				t.Errorf("%d permutations are equal; it were %d", r.Equal, floor)
			}
		})
	}
	fmt.Printf("isolation %-30s %3d equal of %3d\n", "in all", equal, all)
}

// isolationServers returns what gives fresh servers of a kind.
func isolationServers(t *testing.T, kind string) func() (target.Env, error) {
	var servers target.Target
	var err error
	onDisk := false
	switch kind {
	case "", "seqd":
		servers, err = target.NewSeqd()
		onDisk = true // That is a new process each time, in which no lock can have stayed behind.
	case "follower":
		servers, err = target.NewCluster(true, 1)
	case "postgres":
		servers, err = target.NewPostgres()
	default:
		err = fmt.Errorf("specs are played on seqd, follower or postgres, not on %q", kind)
	}
	must(t, err)
	t.Cleanup(func() { must(t, servers.Close()) })
	return func() (target.Env, error) { return servers.Fresh(onDisk) }
}

// isolationSpecs are the names of the specs that were asked for.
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

// isolationFloor is the number of equal permutations reached so far, by spec.
var isolationFloor = map[string]int{
	// Row locks.
	"aborted-keyrevoke": 0, "delete-abort-savept": 0, "delete-abort-savept-2": 0, "eval-plan-qual": 0,
	"lock-committed-keyupdate": 0, "lock-committed-update": 0, "lock-update-delete": 0,
	"lock-update-traversal": 0, "multixact-no-deadlock": 0, "multixact-no-forget": 0, "nowait": 0,
	"nowait-2": 0, "nowait-3": 0, "nowait-4": 0, "nowait-5": 0, "propagate-lock-delete": 0, "skip-locked": 0,
	"skip-locked-2": 0, "skip-locked-3": 0, "skip-locked-4": 0, "tuplelock-conflict": 0,
	"tuplelock-update": 0, "tuplelock-upgrade-no-deadlock": 0, "update-locked-tuple": 0,
	// ON CONFLICT and MERGE.
	"insert-conflict-do-nothing": 0, "insert-conflict-do-nothing-2": 0, "insert-conflict-do-update": 0,
	"insert-conflict-do-update-2": 0, "insert-conflict-do-update-3": 0, "merge-delete": 0,
	"merge-insert-update": 0, "merge-join": 0, "merge-match-recheck": 0, "merge-update": 0,
	// Foreign keys.
	"fk-contention": 0, "fk-deadlock": 0, "fk-deadlock2": 0, "fk-snapshot": 0,
	// Deadlocks and timeouts.
	"deadlock-hard": 0, "deadlock-simple": 0, "deadlock-soft": 0, "deadlock-soft-2": 0, "timeouts": 0,
	// SERIALIZABLE.
	"classroom-scheduling": 0, "partial-index": 0, "predicate-lock-hot-tuple": 0, "project-manager": 0,
	"read-only-anomaly": 0, "read-only-anomaly-2": 0, "read-only-anomaly-3": 0, "read-write-unique": 0,
	"read-write-unique-2": 0, "read-write-unique-4": 0, "receipt-report": 0, "referential-integrity": 0,
	"simple-write-skew": 0, "temporal-range-integrity": 0, "total-cash": 0, "two-ids": 0,
	"update-conflict-out": 0,
}
