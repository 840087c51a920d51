package background

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkSleepsAfterEachBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			work *Work
			want time.Duration
		}{{&Work{}, 10 * sleep}, {nil, 0}} {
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
