package health

import (
	"testing"
	"time"
)

// at returns the time at which a node whose election timeout is a second has run for the given number of seconds.
func at(seconds float64) time.Time {
	return time.Unix(1000, 0).Add(time.Duration(seconds * float64(time.Second)))
}

func want(t *testing.T, step string, got time.Duration, seconds float64) {
	t.Helper()
	if got.Seconds() != seconds {
		t.Errorf("%s: got %v, want %vs", step, got, seconds)
	}
}

func TestFollowerNeedsAnswersAndHeartbeats(t *testing.T) {
	e := NewEvidence(time.Second, at(0))
	want(t, "at the start", e.Follower(at(3.5), time.Time{}, time.Time{}), 0)
	want(t, "with heartbeats only", e.Follower(at(5), at(1), at(5)), 4)
	want(t, "with answers only", e.Follower(at(10), at(10), at(5)), 5)
	want(t, "with both", e.Follower(at(11), at(11), at(10)), 0)

	e.Disk(at(20), time.Second, 0)
	want(t, "during a write, which holds up the heartbeats", e.Follower(at(20), at(20), at(10)), 0)

	e.Paused(time.Minute)
	want(t, "after a pause", e.Follower(at(83), at(20), at(20)), 0)
	want(t, "a second later", e.Follower(at(84), at(20), at(20)), 4)
}

func TestLeaderNeedsCommitsAndAQuorum(t *testing.T) {
	e := NewEvidence(time.Second, at(0))

	for _, step := range []struct {
		name               string
		now                float64
		progress           Progress
		uncommitted, lapse float64
	}{
		{"elected", 1, Progress{Term: 2, Waiting: true}, 0, 0},
		{"not serving", 4, Progress{Term: 2, Commit: 1}, 0, 4},
		{"idle", 20, Progress{Term: 2, Commit: 1, Heard: at(20)}, 0, 0},
		{"waiting", 24, Progress{Term: 2, Commit: 1, Waiting: true, Heard: at(24)}, 0, 0},
		{"waiting for slow disks", 25,
			Progress{Term: 2, Commit: 1, Waiting: true, Heard: at(25), DiskDelay: time.Second}, 0, 0},
		{"waiting too long", 30, Progress{Term: 2, Commit: 1, Waiting: true, Heard: at(30)}, 10, 0},
		{"elected again", 31, Progress{Term: 3, Commit: 1, Waiting: true}, 0, 6},
		{"committing", 40, Progress{Term: 3, Commit: 2, Waiting: true, Heard: at(40)}, 0, 0},
	} {
		uncommitted, lapse := e.Leader(at(step.now), step.progress)
		want(t, step.name+", without a commit", uncommitted, step.uncommitted)
		want(t, step.name+", without evidence", lapse, step.lapse)
	}

	e.Deposed(at(41), 2)
	want(t, "deposed in an earlier term", e.Follower(at(41), at(0), at(0)), 0)
	e.Deposed(at(41), 3)
	want(t, "deposed", e.Follower(at(41), at(0), at(0)), 4)
}

func TestDiskStaysHungUntilWritesAreFast(t *testing.T) {
	e := NewEvidence(time.Second, at(0))

	for _, step := range []struct {
		name                         string
		now, blocked, usual, tooLong time.Duration // In seconds.
		hung                         bool
	}{
		{"a long write", 3, 3, 0, 0, false},
		{"too long for a leader", 4, 4, 0, 4, false},
		{"usual for this disk", 8, 8, 9, 0, false},
		{"too long for a follower", 8, 8, 0, 8, true},
		{"another long write", 10, 1, 0, 0, true},
		{"a fast write", 11, 0, 0, 0, true},
		{"only fast writes", 12, 0, 0, 0, false},
	} {
		tooLong, hung := e.Disk(at(float64(step.now)), step.blocked*time.Second, step.usual*time.Second)
		if tooLong != step.tooLong*time.Second || hung != step.hung {
			t.Errorf("%s: blocked for %v, hung: %t", step.name, tooLong, hung)
		}
	}
}
