package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
)

// TestPodsWaitAfterLoss loses volumes. With the manifest as it is shipped, the pods must never create a cluster.
func TestPodsWaitAfterLoss(t *testing.T) {
	k := newKubernetes(t)
	create := k.code("Installing", 4)
	k.refuse(create)
	app := k.openShop("")
	k.follow(k.code("Getting a backup file", 0))
	k.nextvalAfter(0)

	t.Log("Lose one volume")
	k.stop("seqd-2")
	must.OK(t, os.RemoveAll(k.volume("data-seqd-2")))
	k.deletePod(2)
	k.nextvalAfter(1)

	t.Log("Move all volumes")
	k.stopAll()
	for i := range 3 {
		const move = `cp -a "$0" "$0.new"; rm -r "$0"; mv "$0.new" "$0"`
		must.OK(t, exec.Command("sh", "-ec", move, k.volume(fmt.Sprint("data-seqd-", i))).Run())
	}

	k.follow(k.code(recovering, 0) + k.code("Moving the volumes", 0))
	k.nextvalAfter(2)

	t.Log("Lose all volumes")
	app.use()
	app.finishJobs()
	k.afterLoss(func() {
		k.follow(k.code("Restoring a backup", 0))
		out, _ := k.enter(k.code(advancing, 1))
		statement, command := app.nextSteps(out)

		endHold := k.code(advancing, 3)
		if !strings.Contains(endHold, strings.TrimSuffix(command, ";")) {
			t.Errorf("seqd advance ends with %q, but the page has %q", command, endHold)
		}

		k.refuse(endHold)
		k.write("resume.sql", statement)
		k.follow(k.code(advancing, 2) + endHold)
	})
	app.use()
}

// TestNoFileCreatesACluster checks that no example for containers runs seqd init, or uses the image that does.
func TestNoFileCreatesACluster(t *testing.T) {
	creates := regexp.MustCompile(`(?m)^[^#\n]*(\binit\b|seqd-test|test-entrypoint).*`)
	for _, file := range []string{
		"compose/compose.yaml", "kubernetes/seqd.yaml", "kubernetes/backup.yaml", "kubernetes/maintenance.yaml",
	} {
		if line := creates.FindString(seqdserver.Sources(t, manual.Path(t, "examples/"+file))); line != "" {
			t.Errorf("%s has the line %q", file, line)
		}
	}
}

// traceKubectl runs a script beside a seqd.yaml, with a kubectl that only prints its command line. It returns the
// output.
func traceKubectl(t *testing.T, script, manifest string) string {
	t.Helper()

	file := filepath.Join(t.TempDir(), "seqd.yaml")
	must.OK(t, os.WriteFile(file, []byte(manifest), 0o600))

	cmd := exec.Command("sh", "-c", `kubectl() { echo kubectl "$@" >&2; }; `+script)
	cmd.Dir = filepath.Dir(file)
	out, _ := cmd.CombinedOutput() // The output shows whether the script has stopped early.
	return string(out)
}

func shippedManifest(t *testing.T) string {
	t.Helper()
	return seqdserver.Sources(t, manual.Path(t, "examples/kubernetes/seqd.yaml"))
}

// TestStartNeedsListedPod checks that no data is moved unless the empty pods can find the recovered one.
func TestStartNeedsListedPod(t *testing.T) {
	join := func(ordinals ...int) string {
		var addrs []string
		for _, i := range ordinals {
			addrs = append(addrs, fmt.Sprintf("seqd-%d.seqd-nodes:5533", i))
		}

		return `- {name: SEQD_JOIN, value: "` + strings.Join(addrs, ",") + `"}`
	}

	start := manual.Code(t, kubernetesPage, "Starting the servers")[0]
	for _, c := range []struct {
		pod, line string
		starts    bool
	}{
		{"seqd-0", join(0, 1, 2), true},
		{"seqd-2", join(0, 1, 2), true},
		{"seqd-3", join(0, 1, 2, 3, 4) + "  # Five nodes.", true},
		{"seqd-10", join(0, 1, 10), true},
		{"seqd-3", join(0, 1, 2), false},
		{"seqd-0", join(1, 2, 3), false}, // A comment in the manifest has this pod's name.
		{"seqd-1", join(0, 2, 10), false},
		{"seqd-3", join(0, 1, 2) + "\n        #" + join(0, 1, 2, 3, 4), false},
		{"seqd-3", join(0, 1, 2) + "  # Add seqd-3.seqd-nodes:5533.", false},
	} {
		manifest := strings.Replace(shippedManifest(t), join(0, 1, 2), c.line, 1)
		out := traceKubectl(t, swapPods(start, "seqd-0", c.pod), manifest)
		if strings.Contains(out, "kubectl") != c.starts {
			t.Errorf("%s with %s: want the servers to start: %t\n%s", c.pod, c.line, c.starts, out)
		}
	}
}

// TestManualBackupHasOwnJob checks that a later run of the commands cannot report the result of an earlier job.
func TestManualBackupHasOwnJob(t *testing.T) {
	script := manual.Code(t, kubernetesPage, "Backing up")[0]
	job := regexp.MustCompile(`\bjob[ /](\S+)`)

	runs := map[string]int{} // By the job's name.
	for run := range 2 {
		out := traceKubectl(t, fmt.Sprintf("date() { echo %d; }; %s", run, script), "")
		for _, match := range job.FindAllStringSubmatch(out, -1) {
			if first, used := runs[match[1]]; used && first != run {
				t.Errorf("both runs use the job %s", match[1])
			}
			runs[match[1]] = run
		}
	}

	if len(runs) != 2 {
		t.Errorf("the runs use the jobs %v, want one for each", runs)
	}
}
