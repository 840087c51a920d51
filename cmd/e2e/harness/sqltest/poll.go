package sqltest

import (
	"iter"
	"testing"
	"time"
)

// Eventually polls until a condition holds. If it does not hold within a minute, the test fails with a message that
// ends with what.
func Eventually(tb testing.TB, what string, holds func() bool) {
	tb.Helper()

	for range Attempts(time.Minute) {
		if holds() {
			return
		}
	}

	tb.Fatalf("timed out waiting until %s", what)
}

// Retry calls try until it succeeds or the timeout has passed, and returns its last error.
func Retry(timeout time.Duration, try func() error) error {
	var err error
	for range Attempts(timeout) {
		if err = try(); err == nil {
			break
		}
	}

	return err
}

// Attempts returns an iterator for polling loops, which yields the elapsed time until the timeout has passed. The
// pauses between attempts grow, to leave CPU time for the server that is being polled.
func Attempts(timeout time.Duration) iter.Seq[time.Duration] {
	return func(yield func(time.Duration) bool) {
		const longest = 250 * time.Millisecond
		began := time.Now()
		pause := 10 * time.Millisecond

		for yield(time.Since(began)) && time.Since(began) < timeout {
			time.Sleep(pause)
			pause = min(2*pause, longest)
		}
	}
}
