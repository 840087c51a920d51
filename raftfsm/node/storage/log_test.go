package storage

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/internal/seams"
)

// unsettable is a log file whose Set fails with ENOSPC.
type unsettable struct{ seams.Log }

func (unsettable) Set([]byte, []byte) error { return syscall.ENOSPC }

// TestVoteOnFullDiskAtShutdown checks that a closing node disconnects and then hides a failure to persist its term
// or vote, which would make raft panic.
func TestVoteOnFullDiskAtShutdown(t *testing.T) {
	stalled := make(chan error, 2)
	s := newLogStore(unsettable{}, func(err error) { stalled <- err }, func(err error) { t.Error("fatal:", err) })
	muted := false
	s.disconnect = func() { muted = true }
	done := make(chan error)
	go func() { done <- s.SetUint64(keyCurrentTerm, 7) }()

	if err := <-stalled; !errors.Is(err, syscall.ENOSPC) {
		t.Error(err)
	}

	s.stopWaiting()
	if err := <-done; err != nil || !muted {
		t.Error(err, muted)
	}
}

// unwritable is a log file whose StoreLogs fails with an I/O error.
type unwritable struct{ seams.Log }

func (unwritable) StoreLogs([]*raft.Log) error { return syscall.EIO }

// TestFailedAppendDisconnects checks that a node is isolated after a failed append. Raft has already truncated its log
// but assumes that the new entries exist, so it would panic on learning that they are committed.
func TestFailedAppendDisconnects(t *testing.T) {
	var failed error
	s := newLogStore(unwritable{}, func(error) {}, func(err error) { failed = err })
	disconnected := false
	s.disconnect = func() { disconnected = true }
	if err := s.StoreLog(&raft.Log{Index: 7}); !errors.Is(err, syscall.EIO) || failed == nil || !disconnected {
		t.Error(err, failed, disconnected)
	}
}

// failsOnce is a log file whose first Set fails with an I/O error. It counts the writes that follow.
type failsOnce struct {
	seams.Log
	writes int
}

func (f *failsOnce) Set([]byte, []byte) error {
	f.writes++
	if f.writes == 1 {
		return syscall.EIO
	}
	return nil
}

func (f *failsOnce) StoreLogs([]*raft.Log) error {
	f.writes++
	return nil
}

func (f *failsOnce) DeleteRange(uint64, uint64) error {
	f.writes++
	return nil
}

// TestFailedWriteIsTheLast checks that nothing is stored after a failed write, although the disk works again. Raft runs
// on until the process exits, and would store a vote or entries of a term that the disk does not have.
func TestFailedWriteIsTheLast(t *testing.T) {
	file := &failsOnce{}
	s := newLogStore(file, func(error) {}, func(error) {})
	s.disconnect = func() {}
	must.OK(t, s.SetUint64(keyCurrentTerm, 5))
	must.OK(t, s.SetUint64([]byte("LastVoteTerm"), 5))

	appended := s.StoreLog(&raft.Log{Index: 7, Term: 5})
	deleted := s.DeleteRange(1, 6)
	if !errors.Is(appended, syscall.EIO) || !errors.Is(deleted, syscall.EIO) || file.writes != 1 {
		t.Errorf("the file received %d writes; the append returned %v, and the deletion %v",
			file.writes, appended, deleted)
	}
}

// hanging is a log file whose StoreLogs takes a minute.
type hanging struct{ seams.Log }

func (hanging) StoreLogs([]*raft.Log) error {
	time.Sleep(time.Minute)
	return nil
}

func TestHungWriteIsMeasured(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := joined(t, t.TempDir(), Config{WrapLog: func(file seams.Log) seams.Log { return hanging{file} }})
		defer s.Close()

		go func() { _ = s.log.StoreLog(&raft.Log{Index: 1}) }()
		for _, want := range []time.Duration{40 * time.Second, 0} {
			time.Sleep(40 * time.Second)
			if s.Disk.BlockedFor() != want {
				t.Errorf("blocked for %v, want %v", s.Disk.BlockedFor(), want)
			}
		}
	})
}

func TestSpaceIsReserved(t *testing.T) {
	for _, x := range []struct {
		free, total uint64
		full        bool
	}{{reserveBytes - 1, 1 << 40, true}, {reserveBytes, 1 << 40, false}, {4, 100, true}, {5, 100, false}} {
		d := &Disk{dir: &Dir{}, free: func() (uint64, uint64, error) { return x.free, x.total, nil }}
		if err := d.Check(); (sqlstate.CodeOf(err) == sqlstate.DiskFull) != x.full || d.WasFull() != x.full {
			t.Errorf("with %d of %d bytes free: %v", x.free, x.total, err)
		}
	}
}

// TestFullDiskIsKnownDuringFirstCheck matters because a node decides at its start whether to announce that it is ready.
func TestFullDiskIsKnownDuringFirstCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := joined(t, t.TempDir(), Config{FreeSpace: func() (uint64, uint64, error) {
			time.Sleep(time.Millisecond)
			return 0, 1 << 40, nil
		}})
		defer s.Close()

		results := make(chan error)
		for range 2 {
			go func() { results <- s.Disk.Check() }()
		}

		for range 2 {
			if err := <-results; sqlstate.CodeOf(err) != sqlstate.DiskFull {
				t.Errorf("got %v, want 53100 (disk_full)", err)
			}
		}
	})
}
