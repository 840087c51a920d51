package registry

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestClockTicksOnlyUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c coarseClock
		for _, load := range []struct {
			pause time.Duration
			ticks bool
		}{{time.Millisecond, false}, {10 * time.Microsecond, true}} {
			for range 3 * busyReads {
				time.Sleep(load.pause)
				if lag := time.Since(time.UnixMicro(c.now())); lag < 0 || lag > clockInterval {
					t.Fatalf("the clock lags by %v", lag)
				}
			}

			if ticks := c.micros.Load() != 0; ticks != load.ticks {
				t.Errorf("with a read every %v, a timer runs: %v", load.pause, ticks)
			}
		}

		time.Sleep(time.Second)
		if c.micros.Load() != 0 {
			t.Error("the timer still runs on an idle server")
		}
	})
}
