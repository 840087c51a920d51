package oneproc

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestBackgroundSleepsAfterEachBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			work *Background
			want time.Duration
		}{{&Background{}, 10 * sleep}, {nil, 0}} {
			began := time.Now()
			for range 41 {
				c.work.Step()
				time.Sleep(burst / 4)
			}
			if slept := time.Since(began) - 41*burst/4; slept != c.want || c.work.Slept() != c.want {
				t.Errorf("ten bursts slept for %v and reported %v, want %v", slept, c.work.Slept(), c.want)
			}
		}
	})
}
