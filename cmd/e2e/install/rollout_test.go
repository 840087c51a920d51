package install

import (
	"fmt"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
)

// swapPods exchanges the names of two pods in a script, as the manual tells its reader to.
func swapPods(script, a, b string) string { return strings.NewReplacer(a, b, b, a).Replace(script) }

// TestPodRollout follows the manual's procedures for updating the pods. They must keep a quorum even if a pod is down.
func TestPodRollout(t *testing.T) {
	p := newKubernetes(t)
	if spec := p.set.Spec; spec.PodManagementPolicy != "Parallel" || spec.UpdateStrategy != nil {
		t.Fatal("the procedures assume the policy Parallel, and that kubectl apply leaves the update strategy unchanged")
	}

	procedures := manual.Code(t, kubernetesPage, "Updating")
	for i, step := range []struct {
		name, script, down  string
		updates, lostQuorum bool
	}{
		{name: "all pods are ready", script: procedures[0], updates: true},
		{name: "a restart", script: procedures[1], updates: true},
		{name: "a pod is down", script: procedures[0], down: "seqd-0"},
		{name: "a restart while a pod is down", script: procedures[1], down: "seqd-0"},
		{name: "the wrong pod is named", script: procedures[2], down: "seqd-0"},
		{name: "the change repairs a pod", script: swapPods(procedures[2], "seqd-0", "seqd-2"),
			down: "seqd-0", updates: true},
		{name: "a rollout has stopped", script: procedures[2], down: "seqd-2", updates: true},
		{name: "the repair is repeated", script: procedures[2], updates: true},
		{name: "no procedure", script: "kubectl apply -f seqd.yaml",
			down: "seqd-0", updates: true, lostQuorum: true},
	} {
		if p.running[step.down] != nil {
			p.stop(step.down)
		}

		before := p.revision
		_, finished := p.enter(step.script)
		if finished != step.updates || p.lostQuorum != step.lostQuorum {
			t.Fatalf("%s: finished: %t, lost quorum: %t; want %t and %t",
				step.name, finished, p.lostQuorum, step.updates, step.lostQuorum)
		}

		for name, x := range p.running {
			if updated := x.revision > before; updated != step.updates {
				t.Errorf("%s: %s was updated: %t, want %t", step.name, name, updated, step.updates)
			}
		}

		p.awaitReady()
		if got := p.sql("seqd-1", "select nextval('orders')"); got != fmt.Sprint(i+1) {
			t.Errorf("%s: nextval returned %s, want %d", step.name, got, i+1)
		}
	}
}
