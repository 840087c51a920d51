package main

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/seqd/config"
	"seqd/engine"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/hold"
	"seqd/raftfsm/node/recovery"
	"seqd/raftfsm/peer"
)

// TestRecoverRequiresMembersDown checks that a member counts as up if it accepts a connection, even without
// completing the handshake.
func TestRecoverRequiresMembersDown(t *testing.T) {
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		return l
	}

	paused, rejecting := listen(), listen() // The kernel accepts connections even for a paused process.
	go func() {
		for conn, err := rejecting.Accept(); err == nil; conn, err = rejecting.Accept() {
			_ = conn.Close()
		}
	}()

	// Use the local address of an open connection as the member that is down: nothing listens there, and no other
	// test can take the port.
	down, err := net.Dial("tcp", paused.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer down.Close()
	defer func(dial, status time.Duration) {
		probeDialTimeout = dial
		probeStatusTimeout = status
	}(probeDialTimeout, probeStatusTimeout)

	probeDialTimeout, probeStatusTimeout = time.Minute, 100*time.Millisecond // No member answers a status request.
	transport, _, err := dialer(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer transport.Close()

	for _, c := range []struct {
		addr       net.Addr
		assumeDown []string
		allowed    bool
		prints     string
	}{
		{down.LocalAddr(), nil, true, "is considered down"},
		{paused.Addr(), nil, false, "ACCEPTS CONNECTIONS"},
		{rejecting.Addr(), nil, false, "ACCEPTS CONNECTIONS"},
		{rejecting.Addr(), []string{"n2"}, true, "--assume-down"},
		{rejecting.Addr(), []string{"n1"}, false, "ACCEPTS CONNECTIONS"},
		{down.LocalAddr(), []string{"typo"}, false, ""},
	} {
		var out strings.Builder
		others := []peer.NodeStatus{{ID: "n1", Addr: down.LocalAddr().String()}, {ID: "n2", Addr: c.addr.String()}}
		err := requireDown(transport, &recovery.Survivor{Cluster: "c"}, others, c.assumeDown, &out)
		if (err == nil) != c.allowed || !strings.Contains(out.String(), c.prints) {
			t.Errorf("%+v: %v\n%s", c, err, &out)
		}
	}
}

func TestInterruptedMergeCanBeRepeated(t *testing.T) {
	restore := func(path string) {
		_, err := recovery.Restore(path, "a", codec.BackupInfo{}, codec.Header{Index: 1},
			engine.NewStore(), &codec.Cluster{}, recovery.Options{})
		must.OK(t, err)
	}

	// The new files are complete, and the old ones have been moved away.
	dir := t.TempDir()
	result := t.TempDir()
	other := t.TempDir()
	restore(result)
	restore(other)
	must.OK(t, os.Rename(result, filepath.Join(dir, "recovered")))

	var out strings.Builder
	c := &config.Cluster{Recover: config.Recover{DataDir: dir, Merge: []string{other}, Hold: true, Yes: true}}
	if err := recoverNode(c, nil, &out); err != nil || !strings.Contains(out.String(), "seqd.end_hold()") {
		t.Errorf("%v\n%s", err, &out)
	}
}

// A cluster without sequences can still have counters in rows, which seqd.end_hold does not check.
func TestEndOfHoldNeedsCurrentCounters(t *testing.T) {
	for _, text := range []string{holdSteps(false), hold.Remedy} {
		if !strings.Contains(text, "counter") || !strings.Contains(text, "seqd advance") {
			t.Errorf("the advice to end the hold ignores counters in rows: %s", text)
		}
	}
}
