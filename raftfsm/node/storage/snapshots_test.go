package storage

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
)

// Writing a large snapshot sleeps half of the time, writing a small one does not sleep, and all data is written.
func TestSnapshotsArePaced(t *testing.T) {
	for _, x := range []struct {
		writes int
		want   time.Duration // Total duration.
	}{{5, 500 * time.Microsecond}, {10, time.Millisecond}, {1000, 199 * time.Millisecond}} {
		synctest.Test(t, func(t *testing.T) {
			var got, want bytes.Buffer
			s := &pacedSink{SnapshotSink: slowSink{Writer: &got}, began: time.Now()}
			began := time.Now()

			for i := range x.writes {
				want.WriteByte(byte(i))
				if n, err := s.Write([]byte{byte(i)}); n != 1 || err != nil {
					t.Fatal(n, err)
				}
			}

			if took := time.Since(began); took != x.want || !bytes.Equal(got.Bytes(), want.Bytes()) {
				t.Errorf("%d writes took %v, want %v and unchanged data", x.writes, took, x.want)
			}
		})
	}
}

// slowSink takes 100 µs per write.
type slowSink struct {
	raft.SnapshotSink
	io.Writer
}

func (s slowSink) Write(b []byte) (int, error) {
	time.Sleep(100 * time.Microsecond)
	return s.Writer.Write(b)
}

func TestSnapshotIsSyncedInSteps(t *testing.T) {
	store, err := openSnapshots(t.TempDir(), hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}

	_, trans := raft.NewInmemTransport("")
	sink, err := store.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, trans)
	if err != nil {
		t.Fatal(err)
	}

	file := sink.(*pacedSink).SnapshotSink.(*snapshotSink)
	chunk := make([]byte, syncEvery/4)
	for range 9 {
		if _, err := sink.Write(chunk); err != nil || file.unsynced >= syncEvery {
			t.Fatalf("error %v, %d bytes are not synced", err, file.unsynced)
		}
	}

	if err := sink.Close(); err != nil || file.unsynced != len(chunk) {
		t.Errorf("error %v, %d bytes were left for the last sync", err, file.unsynced)
	}
}

// TestOnlyCompleteSnapshotsAreOffered checks that a snapshot stays available while the next is written, and that an
// older one cannot replace it.
func TestOnlyCompleteSnapshotsAreOffered(t *testing.T) {
	onDisk, _ := initialized(t, t.TempDir())
	defer onDisk.Close()

	for name, store := range map[string]raft.SnapshotStore{
		"in memory": InMemory("").Snapshots,
		"on disk":   onDisk.Snapshots,
	} {
		slow := beginSnapshot(t, store, 5)
		must.OK(t, beginSnapshot(t, store, 10).Close())
		unfinished := beginSnapshot(t, store, 20)

		if err := slow.Close(); !errors.Is(err, ErrSuperseded) {
			t.Errorf("%s: finishing an older snapshot returned %v, want ErrSuperseded", name, err)
		}
		if list, err := store.List(); err != nil || len(list) != 1 || list[0].Index != 10 {
			t.Errorf("%s: snapshots %+v, error %v", name, list, err)
		}

		must.OK(t, unfinished.Cancel())
	}
}

// slowlyFinished is a snapshot store that takes longer to finish a snapshot the older that is.
type slowlyFinished struct{ raft.SnapshotStore }

type slowClose struct {
	raft.SnapshotSink
	delay time.Duration
}

func (s slowlyFinished) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, trans raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(v, index, term, c, at, trans)
	return slowClose{sink, time.Minute / time.Duration(index)}, err
}

func (s slowClose) Close() error {
	time.Sleep(s.delay)
	return s.SnapshotSink.Close()
}

// A snapshot from the leader arrives while the node's own, older one is waiting for the disk.
func TestSnapshotDoesNotOvertake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := inOrder(slowlyFinished{newMemorySnapshots()})
		finished := make(chan error)
		own := beginSnapshot(t, store, 5)
		go func() { finished <- own.Close() }()
		synctest.Wait()
		must.OK(t, beginSnapshot(t, store, 10).Close())
		must.OK(t, <-finished)

		if list, err := store.List(); err != nil || list[0].Index != 10 {
			t.Errorf("the newest snapshot is %+v, error %v", list[0], err)
		}
	})
}
