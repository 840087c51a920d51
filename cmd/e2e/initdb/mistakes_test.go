package initdb

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestInitOnNodeWithData also covers a start script that runs seqd init each time.
func TestInitOnNodeWithData(t *testing.T) {
	t.Parallel()

	data := filepath.Join(t.TempDir(), "data")
	args := []string{"--data-dir", data, "--init", orders(t)}
	refuse := func() {
		t.Helper()
		command := start(t, "", append([]string{"init"}, args...)...)
		if command.exits(1, data+" already holds a cluster", "remove it there").logged("initialization script") {
			t.Errorf("the script has run:\n%s", command.Tail())
		}
	}

	initialize(t, "", args...)
	refuse()
	s := start(t, "", args...).await("ready:")
	s.expect("", "", nextOrder, "1")
	refuse()
	s.stop()

	before := contents(t, data)
	refuse()
	start(t, "", "init", "--data-dir", data+"/inner").exits(1, data+" already holds seqd's data")
	if contents(t, data) != before {
		t.Error("seqd init has changed the directory")
	}

	s = start(t, "", args...).await("ready:")
	s.expect("", "", nextOrder, "2")
	s.stop()

	// After the loss of all data, only a deliberate seqd init repeats values.
	must.OK(t, os.RemoveAll(data))
	s = start(t, "", args...).waitsIn(data).neverServed()
	initialize(t, "", args...)
	s.await("ready:").expect("", "", nextOrder, "1")
}

// trio describes three nodes that have the same --join list, and a script that creates the sequence "orders".
type trio struct {
	t           *testing.T
	script      string
	peers, dirs []string
	nodes       [3]*server
}

func newTrio(t *testing.T) *trio {
	testskip.Slow(t, testskip.TakesLong)
	t.Parallel()

	c := &trio{t: t, script: orders(t)}
	for range c.nodes {
		c.peers = append(c.peers, ports.AddrForTest(t))
		c.dirs = append(c.dirs, filepath.Join(t.TempDir(), "data"))
	}

	return c
}

func (c *trio) flags(i int, more ...string) []string {
	return append([]string{"--data-dir", c.dirs[i], "--node-id", fmt.Sprint("n", i), "--cluster-listen", c.peers[i],
		"--join", strings.Join(c.peers, ","), "--init", c.script}, more...)
}

func (c *trio) start(i int, more ...string) *server {
	c.nodes[i] = start(c.t, "", c.flags(i, more...)...)
	return c.nodes[i]
}

// form creates the cluster, and takes the value 1 from its sequence.
func (c *trio) form() *trio {
	initialize(c.t, "", c.flags(0)...)
	for i := range c.nodes {
		c.start(i)
	}

	c.awaitHealthy()
	c.nodes[0].expect("", "", nextOrder, "1")
	return c
}

func (c *trio) awaitHealthy() {
	c.t.Helper()

	for _, s := range c.nodes {
		s.await("ready:")
	}

	sqltest.Eventually(c.t, "the cluster has three healthy voters", func() bool {
		health, _ := seqdserver.Run("health", "--node", c.peers[0]) // The output shows any failure.
		status, _ := seqdserver.Run("cluster", "status", "--node", c.peers[0])
		return strings.HasPrefix(health, "healthy: all 3") && strings.Count(status, " voter") == 2 // And a leader.
	})
}

// moveAside kills a node, and takes its data directory away.
func (c *trio) moveAside(i int) {
	c.nodes[i].kill()
	must.OK(c.t, os.Rename(c.dirs[i], filepath.Join(c.t.TempDir(), "aside")))
}

// rejoins follows the advice of a node that was initialized by mistake.
func (c *trio) rejoins(i int) {
	c.t.Helper()

	if c.nodes[i].logged("ready:") {
		c.t.Errorf("the node has served its own cluster:\n%s", c.nodes[i].Tail())
	}

	c.moveAside(i)
	c.start(i)
	c.awaitHealthy()
	c.nodes[i].expect("", "", nextOrder+" > 1", "t")
}

func TestInitOnNodeThatShouldRejoin(t *testing.T) {
	c := newTrio(t).form()
	c.moveAside(2)
	initialize(t, "", c.flags(2)...)
	c.start(2).await("another cluster")
	c.rejoins(2)

	// The other nodes are down this time.
	c.moveAside(2)
	c.nodes[0].kill()
	c.nodes[1].kill()
	initialize(t, "", c.flags(2)...)
	c.start(2).await("0 of 2 have answered").neverServed()
	c.start(0)
	c.start(1)
	c.nodes[2].await("another cluster")
	c.rejoins(2)
}

func TestInitOnOneOfTwoLostNodes(t *testing.T) {
	c := newTrio(t).form()
	c.moveAside(1)
	c.moveAside(2)
	sqltest.Eventually(t, "the survivor has no leader", func() bool {
		status, _ := seqdserver.Run("cluster", "status", "--node", c.peers[0], "--json") // It fails without a leader.
		return strings.Contains(status, `"leader": null`)
	})

	initialize(t, "", c.flags(1)...)
	c.start(1)
	c.start(2)
	c.nodes[1].await("another cluster").await("#restore-procedure").neverServed()
	c.nodes[2].await("remedy=").neverServed()

	// The survivor calls the waiting node, so seqd init knows of the cluster there.
	c.moveAside(1)
	c.nodes[2].await("it was called by")
	start(t, "", "init", "--data-dir", c.dirs[2]).exits(1, "has the address of a member", "#restore-procedure")
}

func TestInitOnAllNodes(t *testing.T) {
	c := newTrio(t)
	for i := range c.nodes {
		initialize(t, "", c.flags(i)...)
		c.start(i)
	}
	for _, s := range c.nodes {
		s.await("Run seqd init on one node only").neverServed()
	}

	for _, i := range []int{1, 2} {
		c.moveAside(i)
		c.start(i)
	}

	c.awaitHealthy()
	c.nodes[2].expect("", "", nextOrder, "1")
}

// TestBootstrapExpect checks that the flag only lowers the number of nodes for which an initialized node waits.
func TestBootstrapExpect(t *testing.T) {
	c := newTrio(t)
	c.start(0, "--bootstrap-expect=2")
	c.start(1, "--bootstrap-expect=2")
	for _, s := range c.nodes[:2] {
		s.await("no cluster was found").neverServed()
	}

	c.nodes[0].stop()
	initialize(t, "", c.flags(0)...)
	c.start(0).await("1 of 2 have answered").neverServed().stop()

	c.start(0, "--bootstrap-expect=2").await("ready:")
	c.nodes[1].await("ready:").expect("", "", nextOrder, "1")
}

func TestInitOnNonVoter(t *testing.T) {
	t.Parallel()

	data := t.TempDir()
	start(t, "", "--data-dir", data, "--non-voter", "--join", ports.AddrForTest(t)).waitsIn(data)
	start(t, "", "init", "--data-dir", data).exits(1, "run seqd init on a voter")
}
