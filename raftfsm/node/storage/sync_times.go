package storage

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// The duration of a sync always includes the writes that it makes durable. A file system that writes through, such as
// one mounted with -o sync, waits for the device in the write, and then has nothing left to sync.

const (
	// SlowSync is the duration from which a sync counts as slow. A renewal of the leader lease may wait for one other
	// write, and two renewals must fit into a lease, so slower syncs leave the leader without a lease at times.
	SlowSync = 240 * time.Millisecond
	// A disk is slow if its latest sync is slow, and the slow syncs within syncWindow have taken slowTotal together.
	// They must be two in a row or three in all, because an occasional stall costs less than a change of leader.
	syncWindow = 5 * time.Second
	slowTotal  = 2 * time.Second
	// notableSync is the duration below which a sync is not recorded.
	notableSync = 20 * time.Millisecond
)

// SyncTimes describes the recent syncs of the Raft log. The zero value is a fast or idle disk.
type SyncTimes struct {
	Longest time.Duration // The longest sync that has finished.
	Blocked time.Duration // See Disk.BlockedFor.
	Slow    time.Duration // The mean of the slow syncs; 0 unless the disk is slow.
}

// syncMeter counts and times the syncs of the Raft log.
type syncMeter struct {
	count   atomic.Int64
	before  func() // See Config.BeforeSync.
	running busy
	streak  atomic.Int64 // Number of slow operations since the last fast one.

	mu     sync.Mutex
	recent []timedSync
}

type timedSync struct {
	ended       time.Time
	total, each time.Duration // Durations of the whole operation, and of one sync in it.
}

// time calls f, which performs the given number of syncs and their writes, and records its duration.
func (m *syncMeter) time(syncs int, f func() error) (err error) {
	began := time.Now()
	m.running.run(func() {
		for i := 0; i < syncs && m.before != nil; i++ {
			m.before()
		}
		err = f()
	})

	m.record(began, syncs)
	return err
}

// timeLarge is like time for an operation that does the work of the given number of syncs, but mostly by writing data.
// It records only a slow one, because a fast one shows the disk's bandwidth, and its latency may still be high.
func (m *syncMeter) timeLarge(syncs int, f func() error) error {
	began := time.Now()
	err := f()
	if time.Since(began) >= time.Duration(syncs)*SlowSync {
		m.record(began, syncs)
	}
	return err
}

// record notes an operation that has just ended.
func (m *syncMeter) record(began time.Time, syncs int) {
	took := time.Since(began)
	each := took / time.Duration(syncs)
	if each >= SlowSync {
		m.streak.Add(1)
	} else {
		m.streak.Store(0)
	}

	if took >= notableSync {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.forgetBefore(began.Add(-syncWindow))
		m.recent = append(m.recent, timedSync{began.Add(took), took, each})
	}
}

func (m *syncMeter) forgetBefore(t time.Time) {
	m.recent = slices.DeleteFunc(m.recent, func(s timedSync) bool { return s.ended.Before(t) })
}

// SyncTimes returns the durations of the recent syncs. It does no I/O.
func (d *Disk) SyncTimes() SyncTimes {
	m, t := d.meter, SyncTimes{Blocked: d.BlockedFor()}
	running := m.running.blockedFor()

	m.mu.Lock()
	defer m.mu.Unlock()

	m.forgetBefore(time.Now().Add(-running - syncWindow)) // A long sync must not push its predecessors out.
	var slow, sum, total time.Duration
	for _, s := range m.recent {
		t.Longest = max(t.Longest, s.each)
		if s.each >= SlowSync {
			slow++
			sum += s.each
			total += s.total
		}
	}

	count := int64(slow)
	streak := min(int64(slow), m.streak.Load())
	if running >= SlowSync {
		count++
		streak++
	}
	if (streak >= 2 || (streak == 1 && count >= 3)) && total+running >= slowTotal {
		t.Slow = sum / slow
	}

	return t
}

// Measure times one write and sync in the background, unless the Raft log has been written within the given time. It
// rewrites the lock file, because a sync without data need not reach the device.
func (d *Disk) Measure(idleFor time.Duration) {
	since, idle := d.meter.running.duration()
	if d.dir == nil || !idle || since < idleFor || d.BlockedFor() > 0 {
		return
	}

	inBackground(&d.syncs, func() {
		_ = d.meter.time(1, func() error { // The next write to the Raft log reports any error.
			if err := d.dir.writePID(); err != nil {
				return err
			}
			return syncData(d.dir.lock)
		})
	})
}
