package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"seqd/cmd/e2e/harness/mount"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/internal/seams"
)

// faulty is a log file whose writes fail on demand.
type faulty struct {
	seams.Log
	fail atomic.Pointer[error]
}

func (f *faulty) broken(err error) {
	if err == nil {
		f.fail.Store(nil)
		return
	}
	f.fail.Store(&err)
}

func (f *faulty) StoreLogs(l []*raft.Log) error {
	if err := f.fail.Load(); err != nil {
		return *err
	}
	return f.Log.StoreLogs(l)
}

func wantCode(t testing.TB, err error, code sqlstate.Code) {
	t.Helper()
	if sqlstate.CodeOf(err) != code {
		t.Errorf("error %v, want %s", err, code)
	}
}

func eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()

	for begun := time.Now(); time.Since(begun) < time.Minute; time.Sleep(10 * time.Millisecond) {
		if ok() {
			return
		}
	}

	t.Fatal("timed out waiting for: " + what)
}

// faultyNode opens a node on a faulty store, with a sequence that has reserved values.
func faultyNode(t *testing.T, c Config) (*Node, *faulty, engine.SequenceID) {
	t.Helper()

	f := &faulty{}
	c.DataDir = t.TempDir()
	c.PrelogMax = DefaultPrelogMax

	c.wrapLog = func(b seams.Log) seams.Log {
		f.Log = b
		return f
	}

	n := open(t, c)
	id := create(t, n, "s", nil)
	next(t, n.Sequence(id))
	return n, f, id
}

func TestDiskFull(t *testing.T) {
	t.Parallel()

	var log logBuffer
	n, f, id := faultyNode(t, Config{Logger: log.logger(), Fatal: func(err error) { t.Error("fatal:", err) }})
	s := n.Sequence(id)
	other := create(t, n, "other", nil)
	f.broken(fmt.Errorf("write raft.db: %w", syscall.ENOSPC))

	// A setval in flight when the disk fills up has an unknown outcome.
	_, err := setVal(t.Context(), n, other, sequence.State{LastValue: 100, IsCalled: true})
	wantCode(t, err, sqlstate.StatementCompletionUnknown)

	// Later requests are rejected before they start.
	_, _, err = n.Sequence(other).Next(t.Context(), me)
	wantCode(t, err, sqlstate.DiskFull)
	_, err = setVal(t.Context(), n, other, sequence.State{LastValue: 200, IsCalled: true})
	wantCode(t, err, sqlstate.DiskFull)

	if !n.Status().DiskFull || n.Status().Leader != n.identity.Node {
		t.Errorf("status %+v", n.Status())
	}

	for want := range int64(32) { // Reserved values are still served.
		if got := next(t, s); got != want+2 {
			t.Fatalf("value %d, want %d", got, want+2)
		}
	}

	_, _, err = s.Next(t.Context(), me)
	wantCode(t, err, sqlstate.DiskFull)

	f.broken(nil)
	eventually(t, "recovery", func() bool { return !n.Status().DiskFull })
	if got := next(t, s); got != 34 {
		t.Errorf("nextval returned %d after the disk had space again, want 34", got)
	}
	if got := next(t, n.Sequence(other)); got != 101 {
		t.Errorf("nextval returned %d, want 101: the setval with an unknown outcome should have been committed", got)
	}
	if term := n.Status().Term; term != 2 {
		t.Errorf("the term is %d, want 2: leadership flapped", term)
	}
}

// A full disk is recognized even when bolt formats the system error into a string.
func TestDiskFullWhileReserving(t *testing.T) {
	t.Parallel()
	for _, full := range []error{
		syscall.ENOSPC,
		fmt.Errorf("file resize error: %s", &os.PathError{Op: "truncate", Path: "raft.db", Err: syscall.ENOSPC}),
		fmt.Errorf("file sync error: %s", syscall.EDQUOT),
	} {
		t.Run(full.Error(), func(t *testing.T) { diskFullWhileReserving(t, full) })
	}
}

func diskFullWhileReserving(t *testing.T, full error) {
	t.Helper()

	n, f, id := faultyNode(t, Config{Fatal: func(err error) { t.Error("fatal:", err) }})
	s := n.Sequence(id)
	for range 32 {
		next(t, s)
	}

	f.broken(full)
	_, _, err := s.Next(t.Context(), me)
	wantCode(t, err, sqlstate.DiskFull)
	f.broken(nil)
	eventually(t, "recovery", func() bool { return !n.Status().DiskFull })

	if got := next(t, s); got != 34 {
		t.Errorf("nextval returned %d, want 34 from the delayed reservation", got)
	}
}

func TestCloseOnFullDisk(t *testing.T) {
	n, f, id := faultyNode(t, Config{Fatal: func(err error) { t.Error("fatal:", err) }})
	c := n.config
	f.broken(syscall.ENOSPC)
	_, err := setVal(t.Context(), n, id, sequence.State{LastValue: 100})
	wantCode(t, err, sqlstate.StatementCompletionUnknown)
	done := make(chan struct{})

	go func() {
		closeNode(t, n)
		close(done)
	}()

	select {
	case <-done:
	case <-time.After(10 * time.Second):
		t.Fatal("Close hangs on a full disk")
	}

	c.wrapLog = nil
	n = open(t, c)
	if got := next(t, n.Sequence(id)); got != 34 {
		t.Errorf("nextval returned %d after an unclean shutdown, want 34", got)
	}
}

func TestOtherDiskErrorsAreFatal(t *testing.T) {
	fatal := make(chan error, 1)
	n, f, id := faultyNode(t, Config{Fatal: func(err error) { fatal <- err }})
	f.broken(syscall.EIO)
	_, err := setVal(t.Context(), n, id, sequence.State{LastValue: 100})
	wantCode(t, err, sqlstate.StatementCompletionUnknown)

	select {
	case err := <-fatal:
		if !errors.Is(err, syscall.EIO) {
			t.Error(err)
		}
	case <-time.After(10 * time.Second):
		t.Error("the node did not report a fatal error within 10 s of a disk error")
	}
}

func TestLowDiskSpaceGuard(t *testing.T) {
	t.Parallel()

	const reserve = 64 << 20 // The free space is checked against it every 100 ms.
	var free atomic.Uint64
	free.Store(1 << 40)
	var log logBuffer
	n, _, id := faultyNode(t, Config{
		Logger:    log.logger(),
		FreeSpace: func() (uint64, uint64, error) { return free.Load(), 1 << 41, nil },
	})
	s := n.Sequence(id)
	free.Store(reserve - 1)
	time.Sleep(200 * time.Millisecond)
	_, err := setVal(t.Context(), n, id, sequence.State{LastValue: 100})
	wantCode(t, err, sqlstate.DiskFull)
	wantCode(t, n.Checkpoint(t.Context()), sqlstate.DiskFull)

	if !n.Status().DiskFull {
		t.Error("Status does not report the full disk")
	}

	eventually(t, "a line in the log", func() bool { return strings.Contains(log.String(), "disk is almost full") })
	for range 32 {
		next(t, s)
	}

	_, _, err = s.Next(t.Context(), me)
	wantCode(t, err, sqlstate.DiskFull)
	free.Store(reserve)
	time.Sleep(200 * time.Millisecond)

	if got := next(t, s); got != 34 {
		t.Errorf("nextval returned %d, want 34: a rejected request must have no effect", got)
	}

	eventually(t, "the end of it", func() bool {
		return !n.Status().DiskFull && strings.Contains(log.String(), "disk space is available again")
	})
}

// TestSmallDisk fills a real file system.
func TestSmallDisk(t *testing.T) {
	testskip.Slow(t, testskip.NeedsRoot)

	dir := t.TempDir()
	if err := mount.Tmpfs(dir, "size=3m"); err != nil {
		testskip.Missing(t, testskip.Root, err)
	}
	defer func() {
		if err := unix.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	}()

	for _, guarded := range []bool{true, false} {
		c := Config{
			DataDir:   filepath.Join(dir, fmt.Sprint(guarded)),
			PrelogMax: DefaultPrelogMax,
			Fatal:     func(err error) { t.Error("fatal:", err) },
		}
		if !guarded {
			c.FreeSpace = func() (uint64, uint64, error) { return 1, 1, nil }
		}
		fillAndRecover(t, c, dir)
	}
}

func fillAndRecover(t *testing.T, c Config, dir string) {
	t.Helper()

	n := open(t, c)
	id := create(t, n, "s", nil)
	s := n.Sequence(id)
	stock := n.Sequence(create(t, n, "stock", nil))
	next(t, stock)
	ballast := filepath.Join(dir, "ballast")

	f, err := os.Create(ballast)
	if err != nil {
		t.Fatal(err)
	}

	for err == nil {
		_, err = f.Write(make([]byte, 4096))
	}

	if err := f.Close(); err != nil {
		t.Fatal(err)
	}

	var last int64
	for i := int64(1); ; i++ {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		_, err := setVal(ctx, n, id, sequence.State{LastValue: i, IsCalled: true})
		cancel()

		if err == nil {
			last = i
			continue
		}
		if code := sqlstate.CodeOf(err); code != sqlstate.DiskFull && code != sqlstate.StatementCompletionUnknown {
			t.Fatal(err)
		}

		break
	}

	for want := range int64(32) {
		if got := next(t, stock); got != want+2 {
			t.Fatalf("value %d, want %d", got, want+2)
		}
	}

	_, _, err = stock.Next(t.Context(), me)
	wantCode(t, err, sqlstate.DiskFull)
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}

	eventually(t, "recovery", func() bool {
		_, _, err := stock.Next(t.Context(), me)
		return err == nil
	})

	if st := state(t, s); st.LastValue != last && st.LastValue != last+1 {
		t.Errorf("the position is %+v, but the last acknowledged setval set %d", st, last)
	}

	t.Logf("%d setvals until the disk was full", last)
	at := state(t, stock)
	closeNode(t, n)
	n = open(t, c)
	if got := state(t, n.Sequence(stock.ID())); got != at {
		t.Errorf("the position is %+v after the restart, want %+v", got, at)
	}

	closeNode(t, n)
}
