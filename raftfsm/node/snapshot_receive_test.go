package node

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestRaftRunsWhileASnapshotArrives checks that raft keeps receiving other requests during a snapshot transfer, and
// receives the snapshot once it is complete.
func TestRaftRunsWhileASnapshotArrives(t *testing.T) {
	for name, n := range map[string]*Node{"in memory": {}, "in the data directory": {storage: &dataDir{path: t.TempDir()}}} {
		_, near := raft.NewInmemTransportWithTimeout("near", time.Minute)
		_, far := raft.NewInmemTransportWithTimeout("far", time.Minute)
		far.Connect("near", near)
		w := wrapTransport(near, n.collect, nil, nil)
		defer w.Close()
		from, to := io.Pipe()
		results := make(chan error, 2)
		go func() {
			results <- far.InstallSnapshot("near", "near", &raft.InstallSnapshotRequest{Size: 12}, &raft.InstallSnapshotResponse{}, from)
		}()
		if _, err := to.Write([]byte("one ")); err != nil { // The transfer has started.
			t.Fatal(err)
		}
		go func() {
			results <- far.AppendEntries("near", "near", &raft.AppendEntriesRequest{Term: 4}, &raft.AppendEntriesResponse{})
		}()
		rpc := <-w.Consumer()
		if a, ok := rpc.Command.(*raft.AppendEntriesRequest); !ok || a.Term != 4 {
			t.Fatalf("%s: Raft first received a %T, want the AppendEntries request of term 4", name, rpc.Command)
		}
		rpc.Respond(&raft.AppendEntriesResponse{}, nil)
		if _, err := to.Write([]byte("two three")); err != nil {
			t.Fatal(err)
		}
		_ = to.Close()
		rpc = <-w.Consumer()
		got := new(strings.Builder)
		if _, err := io.Copy(got, rpc.Reader); err != nil || got.String() != "one two three" {
			t.Errorf("%s: %q arrived, %v", name, got, err)
		}
		rpc.Respond(&raft.InstallSnapshotResponse{Success: true}, nil)
		for range 2 {
			if err := <-results; err != nil {
				t.Error(err)
			}
		}
	}
}
