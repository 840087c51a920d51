package lease

import (
	"testing"
	"time"
)

func TestClockFollowsTheBootClock(t *testing.T) {
	boot := time.Hour
	now := instant{wall: 1000 * time.Hour}
	calls := 0
	c := &Clock{
		boot: func() time.Duration {
			calls++
			return boot
		},
		read: func() instant { return now },
	}
	for _, step := range []struct {
		name                  string
		monotonic, wall, boot time.Duration
		calls                 int // Number of boot clock readings.
	}{
		{"start", 0, 0, 0, 1},
		{"time passes", time.Minute, time.Minute, time.Minute, 0},
		{"suspend", 0, 5 * time.Second, 5 * time.Second, 1},
		{"date is set back", time.Second, -time.Hour, time.Second, 1},
		{"date is set forward", time.Second, time.Hour, time.Second, 1},
		{"time passes again", time.Second, time.Second, time.Second, 0},
	} {
		now = instant{now.monotonic + step.monotonic, now.wall + step.wall}
		boot += step.boot
		calls = 0
		if got := c.Now(); got != boot || calls != step.calls {
			t.Errorf("%s: got %v after %d system calls, want %v after %d", step.name, got, calls, boot, step.calls)
		}
	}
}

func BenchmarkClock(b *testing.B) {
	for name, now := range map[string]func() time.Duration{"BootClock": BootClock, "Clock": NewClock().Now} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				now()
			}
		})
	}
}
