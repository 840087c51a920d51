package storage

import (
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/raftfsm/internal/seams"
)

// These tests run in virtual time, in which real I/O takes no time.

// delayWrites makes each write to a tail file take the time that delay returns for its size, until the test ends.
func delayWrites(t *testing.T, delay func(size int) time.Duration) {
	write := writeAt
	t.Cleanup(func() { writeAt = write })
	writeAt = func(f *os.File, b []byte, offset int64) (int, error) {
		time.Sleep(delay(len(b)))
		return write(f, b, offset)
	}
}

// TestSlowWritesMakeTheDiskSlow simulates a file system that waits for the device in the write, and not in the sync.
func TestSlowWritesMakeTheDiskSlow(t *testing.T) {
	const delay = 1500 * time.Millisecond
	dir, _ := usedDataDir(t)
	synctest.Test(t, func(t *testing.T) {
		r := run(t, dir, halvesFormat)
		r.add(1)
		delayWrites(t, func(int) time.Duration { return delay })
		r.add(1)

		if got := r.Disk.SyncTimes(); got != (SyncTimes{Longest: delay}) {
			t.Errorf("after one slow write: got %+v, want only Longest %v", got, delay)
		}

		go r.add(1)
		time.Sleep(delay / 2)
		if got, want := r.Disk.SyncTimes(), (SyncTimes{Longest: delay, Blocked: delay / 2, Slow: delay}); got != want {
			t.Errorf("during the second slow write: got %+v, want %+v", got, want)
		}

		time.Sleep(delay)
		must.OK(t, r.log.Entries.DeleteRange(503, 503)) // This needs a checkpoint, whose header is a slow write too.
		time.Sleep(syncWindow - delay/2)

		if r.Disk.SyncTimes().Longest != delay {
			t.Errorf("after a checkpoint: got %+v, want Longest %v", r.Disk.SyncTimes(), delay)
		}
	})
}

// TestFillingTheTailIsNotSlow simulates a disk with low latency that writes 1 MiB per second. Creating the tail file,
// and erasing it after a restart, must not count as slow syncs.
func TestFillingTheTailIsNotSlow(t *testing.T) {
	dir, _ := usedDataDir(t)
	delayWrites(t, func(size int) time.Duration { return time.Duration(size) * time.Second >> 20 })

	synctest.Test(t, func(t *testing.T) {
		for _, step := range []string{"creation", "restart"} {
			r := run(t, dir, halvesFormat)
			r.add(3)
			if r.Disk.SyncTimes() != (SyncTimes{}) {
				t.Errorf("after the %s: got %+v, want a fast disk", step, r.Disk.SyncTimes())
			}
			dir = r.crashed()
		}
	})
}

// slowBody is a log file in which an append takes a given time.
type slowBody struct {
	seams.Log
	took time.Duration
}

func (b slowBody) StoreLogs([]*raft.Log) error {
	time.Sleep(b.took)
	return nil
}

func TestLargeAppendsAreTimedByTheirSize(t *testing.T) {
	const ms = time.Millisecond
	type write struct {
		mib  int
		took time.Duration
	}

	for name, c := range map[string]struct {
		writes []write
		want   SyncTimes
	}{
		"healthy disk": {[]write{{64, 3000 * ms}, {64, 3000 * ms}, {64, 3000 * ms}}, SyncTimes{}},
		"slow disk":    {[]write{{2, 2000 * ms}, {2, 2000 * ms}}, SyncTimes{Longest: 500 * ms, Slow: 500 * ms}},
		"disk with latency": {[]write{{0, 1000 * ms}, {0, 1000 * ms}, {8, 1000 * ms}},
			SyncTimes{Longest: 500 * ms, Slow: 500 * ms}},
		"one stall, then ok": {[]write{{2, 4000 * ms}, {0, ms}}, SyncTimes{Longest: 1000 * ms}},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := InMemory("").Disk
			for _, w := range c.writes {
				must.OK(t,
					countedLog{slowBody{took: w.took}, d.meter}.StoreLogs([]*raft.Log{{Data: make([]byte, w.mib<<20)}}))
			}
			if got := d.SyncTimes(); got != c.want {
				t.Errorf("%s: got %+v, want %+v", name, got, c.want)
			}
		})
	}
}

// TestSlowSpaceQueriesDelayOneCheck matters because every proposal calls Disk.Check.
func TestSlowSpaceQueriesDelayOneCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var delay, free atomic.Int64
		delay.Store(int64(time.Second))
		free.Store(1 << 40)

		d := &Disk{
			dir: &Dir{},
			free: func() (uint64, uint64, error) {
				time.Sleep(time.Duration(delay.Load()))
				return uint64(free.Load()), 1 << 40, nil
			},
		}

		must.OK(t, d.Check())
		free.Store(0)

		for range 30 {
			time.Sleep(spaceCheckInterval)
			began := time.Now()
			_ = d.Check()
			if time.Since(began) != 0 {
				t.Fatalf("a check waited for %v", time.Since(began))
			}
		}

		if d.Check() == nil {
			t.Error("slow queries did not notice the full disk")
		}

		delay.Store(0)
		time.Sleep(2 * time.Second)
		_ = d.Check() // This query shows that they are fast again.
		time.Sleep(spaceCheckInterval)
		free.Store(1 << 40)
		must.OK(t, d.Check())
	})
}
