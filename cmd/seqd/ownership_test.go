package main

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"seqd/cmd/e2e/harness/otheruser"
	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/cmd/seqd/config"
	"seqd/raftfsm/node"
)

// TestMain hides this machine's service from the tests.
func TestMain(m *testing.M) {
	config.ServiceFile = "testdata/missing/seqd.yaml"
	os.Exit(m.Run())
}

// TestRecoverDataOfRoot recovers a server that root has run in another user's directory.
func TestRecoverDataOfRoot(t *testing.T) {
	otheruser.Require(t)

	dir := filepath.Join(t.TempDir(), "data")
	if err := errors.Join(os.Mkdir(dir, 0o755), os.Chown(dir, 12345, 12345)); err != nil {
		t.Fatal(err)
	}

	c := node.Config{DataDir: dir, Logger: slog.New(slog.DiscardHandler)}
	if _, err := node.Create(t.Context(), c); err != nil {
		t.Fatal(err)
	}

	n, err := node.Open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Close(t.Context()); err != nil {
		t.Fatal(err)
	}

	err = recoverCluster(&config.Cluster{Recover: config.Recover{DataDir: dir, Yes: true}}, io.Discard)
	if err != nil {
		t.Error(err)
	}
}
