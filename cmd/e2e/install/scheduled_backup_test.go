package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/image/shell"
)

// TestScheduledBackups runs the script of the manual and that of the CronJob. Neither may lose the last good backup of
// a cluster, whether the server is down, the check fails, or the cluster has come back empty.
func TestScheduledBackups(t *testing.T) {
	script := manual.Code(t, productionPage, scheduleBackups)[0]
	runManual := func(prelude, dir, node string) (string, bool) {
		local := strings.NewReplacer("/var/backups", dir, "seqd backup", "seqd backup --node "+node).Replace(script)
		out, err := exec.Command("sh", "-c", prelude+local).CombinedOutput()
		return string(out), err == nil
	}

	t.Run("manual", func(t *testing.T) { checkSchedule(t, runManual) })

	t.Run("manual with a symbolic link", func(t *testing.T) {
		checkSchedule(t, func(prelude, dir, node string) (string, bool) {
			target := filepath.Join(dir, "seqd")
			if exec.Command("realpath", target).Run() != nil { // On macOS, the link needs a first backup as its target.
				return runManual(prelude, dir, node)
			}

			links := t.TempDir()
			must.OK(t, os.Symlink(target, filepath.Join(links, "seqd")))
			return runManual(prelude, links, node)
		})
	})

	t.Run("CronJob", func(t *testing.T) {
		_, _, pod := shippedPods(t)
		container := pod.Spec.Containers[0]
		down := ports.AddrForTest(t)
		t.Setenv("PATH", t.TempDir()) // The shell would prefer this machine's mv to its own.

		checkSchedule(t, func(prelude, dir, node string) (string, bool) {
			nodes := strings.NewReplacer("seqd-0.seqd-nodes:5533", down, "seqd-1.seqd-nodes:5533", node,
				"seqd-2.seqd-nodes:5533", down)
			script := fmt.Sprintf("cd '%s'\n%s%s", dir, prelude, nodes.Replace(container.Args[0]))

			var out strings.Builder
			status := shell.Run(t.Context(), append(slices.Clone(container.Command[1:]), script), nil, &out, &out)
			return out.String(), status == 0
		})
	})
}

// checkSchedule tests a function that runs a script after a prelude, to back up a node into a directory. The function
// returns the script's output, and reports whether it has succeeded.
func checkSchedule(t *testing.T, run func(prelude, dir, node string) (string, bool)) {
	working := fmt.Sprintf("seqd() { '%s' \"$@\"; }\n", seqdserver.BinaryForTest(t))
	failingCheck := strings.Replace(working, "{ ", `{ [ "$1" != restore ] && `, 1)

	dir := t.TempDir()
	node := ports.AddrForTest(t)
	options := seqdserver.Options{DataDir: t.TempDir(), Args: []string{"--cluster-listen", node}}
	server := seqdserver.ForTest(t, options)

	// expect runs the script. The list has the number of sequences in each file afterward, in ascending order.
	expect := func(step, prelude string, succeeds bool, want ...string) {
		t.Helper()
		out, ok := run(prelude, dir, node)
		if got := sequencesIn(t, dir); ok != succeeds || !slices.Equal(got, want) {
			t.Fatalf("%s: succeeded: %t, sequences: %v; want %t and %v\n%s", step, ok, got, succeeds, want, out)
		}
	}

	sqltest.Run(t, server.DSN(), "CREATE SEQUENCE a")
	expect("the first backup", working, true, "1")

	sqltest.Run(t, server.DSN(), "CREATE SEQUENCE b")
	expect("the check fails", failingCheck, false, "1", "2")
	expect("the second backup", working, true, "2")

	must.OK(t, server.Stop())
	if out, ok := run(working, dir, node); ok || !slices.Contains(sequencesIn(t, dir), "2") {
		t.Fatalf("without a server, the script has succeeded or lost the backup:\n%s", out)
	}

	options.DataDir = t.TempDir()
	seqdserver.ForTest(t, options)
	expect("the cluster is empty", working, true, "0", "2")
	expect("the cluster is still empty", working, true, "0", "2")
}

var sequenceCount = regexp.MustCompile(`Would advance (\d+) sequence`)

// sequencesIn returns the number of sequences in each backup of a directory, in ascending order.
func sequencesIn(t *testing.T, dir string) (counts []string) {
	t.Helper()

	entries, err := os.ReadDir(dir)
	must.OK(t, err)
	for _, e := range entries {
		out := seqdserver.RunForTest(t, "restore", filepath.Join(dir, e.Name()), "--dry-run")
		m := sequenceCount.FindStringSubmatch(out)
		if m == nil {
			t.Fatalf("%s has no count of sequences:\n%s", e.Name(), out)
		}
		counts = append(counts, m[1])
	}

	slices.Sort(counts)
	return counts
}
