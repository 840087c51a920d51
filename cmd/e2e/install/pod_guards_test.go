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
	"seqd/cmd/e2e/harness/sqltest"
)

// TestPodsWaitAfterLoss finishes the installation, and loses all volumes. The pods must create no cluster until the
// operator installs seqd again.
func TestPodsWaitAfterLoss(t *testing.T) {
	k := newKubernetes(t)
	protect := k.code("Installing", 4)
	again := k.code("Installing again", 0)

	k.follow(protect)
	k.follow(protect)
	k.refuse(again)
	k.nextvalAfter(0)

	t.Log("Lose one volume")
	k.stop("seqd-2")
	must.OK(t, os.RemoveAll(k.volume("data-seqd-2")))
	k.deletePod(2)
	k.nextvalAfter(1)

	t.Log("Lose all volumes")
	k.stopAll()
	for i := range 3 {
		must.OK(t, os.RemoveAll(k.volume(fmt.Sprint("data-seqd-", i))))
	}

	k.startAll()
	container := k.set.Spec.Template.Spec.Containers[0]
	for name := range k.running {
		sqltest.Eventually(t, name+" waits", func() bool {
			out, _ := k.enter("kubectl exec " + name + " -- seqd health")
			return strings.Contains(out, "--existing-cluster")
		})

		if k.ready(name) || !k.passes(name, container.StartupProbe) || !k.passes(name, container.LivenessProbe) {
			t.Fatalf("Kubernetes would restart %s, or send it clients", name)
		}
	}

	t.Log("Install again")
	k.follow(again)
	k.awaitReady()
	k.follow(k.code("Installing", 3))
	k.refuse(again)
	k.follow(protect)
	k.nextvalAfter(0)
	k.follow(`kubectl exec seqd-0 -- sh -c '[ "$SEQD_EXISTING_CLUSTER" = true ]'`)
}

// traceKubectl runs a script beside a seqd.yaml, with a kubectl that only prints its command line. It returns the
// output, and the file's content afterward.
func traceKubectl(t *testing.T, script, manifest string) (output, changed string) {
	t.Helper()

	file := filepath.Join(t.TempDir(), "seqd.yaml")
	must.OK(t, os.WriteFile(file, []byte(manifest), 0o600))

	cmd := exec.Command("sh", "-c", `kubectl() { echo kubectl "$@" >&2; }; `+script)
	cmd.Dir = filepath.Dir(file)
	out, _ := cmd.CombinedOutput() // The output shows whether the script has stopped early.

	content, err := os.ReadFile(file)
	must.OK(t, err)
	return string(out), string(content)
}

func shippedManifest(t *testing.T) string {
	t.Helper()
	return seqdserver.Sources(t, manual.Path(t, "examples/kubernetes/seqd.yaml"))
}

// TestEnablingExistingCluster checks that the installation and the restore set the variable exactly once, however often
// they run, and that they report a manifest that lacks its line.
func TestEnablingExistingCluster(t *testing.T) {
	const name = "SEQD_EXISTING_CLUSTER"
	count := func(manifest string) (n int) {
		objects, err := decodeObjects(strings.NewReader(manifest))
		must.OK(t, err)

		for _, v := range objects["StatefulSet"].Spec.Template.Spec.Containers[0].Env {
			if v.Name == name {
				n++
			}
		}

		return n
	}

	shipped := shippedManifest(t)
	if count(shipped) != 0 {
		t.Fatal("the shipped manifest could not create a cluster")
	}

	for heading, block := range map[string]int{"Installing": 4, stepOne: 0} {
		script := manual.Code(t, kubernetesPage, heading)[block]
		for runs := 1; runs <= 2; runs++ {
			if out, changed := traceKubectl(t, strings.Repeat(script, runs), shipped); count(changed) != 1 {
				t.Errorf("%s: %d runs set the variable %d times\n%s", heading, runs, count(changed), out)
			}
		}

		out, _ := traceKubectl(t, script, strings.ReplaceAll(shipped, name, "OTHER"))
		if !strings.Contains(out, "add "+name) || strings.Contains(out, "kubectl apply") {
			t.Errorf("%s: the missing line was not reported:\n%s", heading, out)
		}
	}
}

// TestStartNeedsListedPod checks that no data is moved unless the empty pods can find the restored one.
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
		out, _ := traceKubectl(t, swapPods(start, "seqd-0", c.pod), manifest)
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
		out, _ := traceKubectl(t, fmt.Sprintf("date() { echo %d; }; %s", run, script), "")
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
