package storage

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowDisk(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		syncs []time.Duration // Durations of consecutive operations.
		each  int             // Number of syncs in an operation.
		pause time.Duration   // Idle time before each operation.
		want  SyncTimes
	}{
		"fast":             {[]time.Duration{ms, ms}, 1, 0, SyncTimes{}},
		"one stall":        {[]time.Duration{ms, 4000 * ms, ms}, 1, 0, SyncTimes{Longest: 4000 * ms}},
		"two brief stalls": {[]time.Duration{500 * ms, 500 * ms}, 1, 0, SyncTimes{Longest: 500 * ms}},
		"rare stalls": {[]time.Duration{3000 * ms, 2000 * ms}, 1, 10 * time.Second,
			SyncTimes{Longest: 2000 * ms}},
		"two separate stalls": {[]time.Duration{1500 * ms, ms, 1500 * ms}, 1, 0, SyncTimes{Longest: 1500 * ms}},
		"recovered": {[]time.Duration{900 * ms, 900 * ms, 900 * ms, ms},
			1, 0, SyncTimes{Longest: 900 * ms}},
		"every other sync slow": {[]time.Duration{900 * ms, ms, 1300 * ms, ms, 1100 * ms},
			1, 0, SyncTimes{Longest: 1300 * ms, Slow: 1100 * ms}},
		"two syncs per write": {[]time.Duration{1000 * ms, 1000 * ms}, 2, 0,
			SyncTimes{Longest: 500 * ms, Slow: 500 * ms}},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := InMemory("").Disk
			for _, took := range c.syncs {
				time.Sleep(c.pause)
				_ = d.meter.time(c.each, func() error {
					time.Sleep(took)
					return nil
				})
			}

			if got := d.SyncTimes(); got != c.want {
				t.Errorf("%s: got %+v, want %+v", name, got, c.want)
			}

			time.Sleep(syncWindow + ms)
			if d.SyncTimes() != (SyncTimes{}) {
				t.Errorf("%s: an idle disk has %+v", name, d.SyncTimes())
			}
		})
	}
}
