package install

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// replace deletes a pod, and creates it again from the current template.
func (p *pods) replace(ordinal int) {
	name := fmt.Sprint("seqd-", ordinal)
	if p.running[name] != nil {
		p.stop(name)
	}

	p.start(name, ordinal)

	startup := p.set.Spec.Template.Spec.Containers[0].StartupProbe
	sqltest.Eventually(p.t, name+" has started", func() bool { return p.passes(name, startup) })
}

// controller stands in for kubectl and for the StatefulSet controller, with the policy Parallel and without the feature
// gate MaxUnavailableStatefulSet. A pod that is not running represents one that keeps crashing until it is replaced.
type controller struct {
	*pods
	onDelete   bool // The update strategy is OnDelete.
	lostQuorum bool // A pod was deleted while another one was down.
}

// deletePod replaces a pod, and waits until it is ready.
func (c *controller) deletePod(ordinal int) {
	for other := range 3 {
		if other != ordinal && c.running[fmt.Sprint("seqd-", other)] == nil {
			c.lostQuorum = true
		}
	}

	c.replace(ordinal)

	name := fmt.Sprint("seqd-", ordinal)
	sqltest.Eventually(c.t, name+" is ready", func() bool { return c.ready(name) })
}

// rollOut replaces the outdated pods from the highest ordinal down. It never checks the pods that it has yet to reach.
func (c *controller) rollOut() {
	if c.onDelete {
		return
	}

	for ordinal := 2; ordinal >= 0; ordinal-- {
		if x := c.running[fmt.Sprint("seqd-", ordinal)]; x == nil || x.revision != c.revision {
			c.deletePod(ordinal)
		}
	}
}

// enter runs kubectl commands. It returns false at a command that would wait forever.
func (c *controller) enter(script string) bool {
	for line := range strings.Lines(strings.ReplaceAll(script, "&&", "\n")) {
		switch strings.TrimPrefix(strings.TrimSpace(line), "kubectl ") {
		case "":
		case "rollout status statefulset/seqd",
			"wait statefulset/seqd --for=jsonpath='{.status.readyReplicas}'=3 --timeout=10m":
			if len(c.running) < 3 {
				return false
			}
			c.awaitReady()
		case "apply -f examples/kubernetes/seqd.yaml":
			c.revision++
			c.rollOut()
		case `patch statefulset/seqd -p '{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}'`:
			c.onDelete = true
		case `patch statefulset/seqd -p '{"spec":{"updateStrategy":{"type":"RollingUpdate"}}}'`:
			c.onDelete = false
			c.rollOut()
		case "delete pod seqd-0":
			c.deletePod(0)
		default:
			c.t.Fatalf("cannot stand in for %s", line)
		}
	}

	return true
}

// TestPodRollout follows the manual's procedures for updating the pods. They must keep a quorum even if seqd-0 is down.
func TestPodRollout(t *testing.T) {
	testskip.Slow(t, testskip.NeedsRoot)

	if os.Getenv(freshEnv) == "" {
		testskip.Missing(t, "SEQD_REQUIRE_FRESH_DEBIAN", errors.New("make packages-check runs this test"))
	}

	p := newPods(t, 3)
	if spec := p.set.Spec; spec.PodManagementPolicy != "Parallel" || spec.UpdateStrategy != nil {
		t.Fatal("the procedures assume the policy Parallel, and that kubectl apply leaves the update strategy unchanged")
	}

	p.secrets()
	p.startAll()
	p.awaitReady()
	p.sql("seqd-0", "create sequence orders")

	procedures := manual.Code(t, "docs/install.md", "Updating Kubernetes pods")
	for i, step := range []struct {
		name, script              string
		down, updates, lostQuorum bool
	}{
		{name: "all pods are ready", script: procedures[0], updates: true},
		{name: "a pod is down", script: procedures[0], down: true},
		{name: "the change repairs a pod", script: procedures[1], down: true, updates: true},
		{name: "no procedure", script: "kubectl apply -f examples/kubernetes/seqd.yaml",
			down: true, updates: true, lostQuorum: true},
	} {
		if step.down && p.running["seqd-0"] != nil {
			p.stop("seqd-0")
		}

		c := &controller{pods: p}
		before := p.revision
		if finished := c.enter(step.script); finished != step.updates || c.lostQuorum != step.lostQuorum {
			t.Fatalf("%s: finished: %t, lost quorum: %t; want %t and %t",
				step.name, finished, c.lostQuorum, step.updates, step.lostQuorum)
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
