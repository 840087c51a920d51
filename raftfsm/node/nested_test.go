package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// nestedDir returns the path of a new directory inside what looks like a data directory.
func nestedDir(t *testing.T) string {
	outer := t.TempDir()
	for _, name := range []string{"identity.json", "raft.db"} {
		must(t, os.WriteFile(filepath.Join(outer, name), nil, 0o600))
	}
	return filepath.Join(outer, "data")
}

func TestNestedNodeCreatesNoCluster(t *testing.T) {
	dir := nestedDir(t)
	if _, err := Open(t.Context(), Config{DataDir: dir}); err == nil ||
		!strings.Contains(err.Error(), "already holds seqd's data") {
		t.Fatalf("got %v, want an error about the outer directory", err)
	}
	if _, err := os.Stat(dir); err == nil {
		t.Error("the rejected directory was created")
	}

	n, err := Open(t.Context(), Config{DataDir: dir, Ephemeral: true})
	must(t, err)
	must(t, n.Close(t.Context()))
}

// No cluster may form, whether or not the nested node is the one that would create it.
func TestNestedNodePreventsBootstrap(t *testing.T) {
	for _, nested := range []int{0, 2} {
		inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
			nodes := []*testNode{x.add(), x.add(), x.add()}
			results := make(chan error)
			x.sameFlags()
			nodes[nested].config.DataDir = nestedDir(t)
			nodes[nested].config.Seams.Disk = nil

			for _, m := range nodes {
				go func() { results <- m.open(20 * time.Second) }()
			}

			for range nodes {
				if <-results == nil {
					t.Errorf("a node is ready although %s has a nested directory", nodes[nested].name)
				}
			}
		})
	}
}

func TestNestedNodeJoinsAndRestarts(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(2)
		m := x.add()
		x.sameFlags()
		m.config.DataDir = nestedDir(t)
		m.config.Seams.Disk = nil
		must(t, m.open(time.Minute))
		x.voters(3)
		m.stop(true)
		m.config.Join = nil
		m.config.BootstrapExpect = 0
		must(t, m.open(time.Minute))
	})
}
