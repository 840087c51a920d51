package node

import (
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func TestSnapshotIsSyncedInSteps(t *testing.T) {
	store, err := openSnapshots(t.TempDir(), keepSnapshots, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	_, trans := raft.NewInmemTransport("")
	sink, err := store.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, trans)
	if err != nil {
		t.Fatal(err)
	}
	file, chunk := sink.(*pacedSink).SnapshotSink.(*snapshotSink), make([]byte, syncEvery/4)
	for range 9 {
		if _, err := sink.Write(chunk); err != nil || file.unsynced >= syncEvery {
			t.Fatalf("error %v, %d bytes are not synced", err, file.unsynced)
		}
	}
	if err := sink.Close(); err != nil || file.unsynced != len(chunk) {
		t.Errorf("error %v, %d bytes were left for the last sync", err, file.unsynced)
	}
}
