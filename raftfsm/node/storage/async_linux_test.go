package storage

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
)

// asyncFile returns a file that has completed an asynchronous sync.
func asyncFile(t *testing.T) *syncedFile {
	file, err := os.Create(filepath.Join(t.TempDir(), tailFile))
	if err != nil {
		t.Fatal(err)
	}

	f := &syncedFile{file: file}
	t.Cleanup(func() { _ = f.Close() })

	if err := f.syncAsync(); err != nil {
		t.Fatal(err)
	}
	if f.async == nil {
		testskip.Missing(t, testskip.IOURing, errors.New("the kernel does not allow fdatasync through AIO"))
	}

	return f
}

func TestAsyncSync(t *testing.T) {
	t.Parallel()

	f := asyncFile(t)
	for range 3 {
		f.async.event.result = -1 // Only the kernel's report of a completed sync overwrites it.
		if _, err := f.file.WriteString("entry"); err != nil {
			t.Fatal(err)
		}
		if err := f.syncAsync(); err != nil || f.async == nil || f.async.event.result != 0 {
			t.Fatalf("error %v, syncer %+v", err, f.async)
		}
	}
}

// A request that the kernel rejects is replaced by a blocking sync, whose result counts.
func TestRejectedAsyncSyncFallsBack(t *testing.T) {
	t.Parallel()

	f := asyncFile(t)
	f.async.request.opcode = 99
	if err := f.syncAsync(); err != nil || f.async != nil {
		t.Fatalf("error %v, syncer %+v", err, f.async)
	}

	_ = f.file.Close()
	if err := f.syncAsync(); !errors.Is(err, syscall.EBADF) {
		t.Errorf("the sync of a closed file returned %v", err)
	}
}

// Linux reports a failed write only to the first sync, so a second attempt would hide the loss.
func TestFailedAsyncSyncIsNotRepeated(t *testing.T) {
	t.Parallel()

	f := asyncFile(t)

	// The kernel accepts a request to read from the file, which then fails because it has no buffer.
	if _, err := f.file.WriteString("entry"); err != nil {
		t.Fatal(err)
	}

	f.async.request.opcode = 0
	f.async.request.size = 1
	if err := f.syncAsync(); !errors.Is(err, syscall.EFAULT) {
		t.Errorf("got %v, want the error of the request", err)
	}
}

// The null device accepts reads and writes but rejects a sync, so the error shows that Write has asked for one.
func TestAppendIsSyncedOnEveryPath(t *testing.T) {
	defer func(original func() bool) { onOneProc = original }(onOneProc)

	s := opened(t, t.TempDir())
	for _, oneProc := range []bool{false, true} {
		onOneProc = func() bool { return oneProc }
		f, err := s.tailed.openFile(os.O_CREATE)
		must.OK(t, err)
		must.OK(t, f.file.Close())
		f.file, err = os.OpenFile(os.DevNull, os.O_RDWR, 0)
		must.OK(t, err)

		for attempt := range 2 { // The first rejection turns AIO off.
			if err := f.Sync(); !errors.Is(err, syscall.EINVAL) {
				t.Errorf("one P %t, write %d: got %v, want the error of the sync", oneProc, attempt, err)
			}
		}

		if f.triedAsync != oneProc {
			t.Errorf("one P %t, but tried AIO %t", oneProc, f.triedAsync)
		}

		must.OK(t, f.Close())
	}
}
