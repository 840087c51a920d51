package budget

import (
	"testing"
	"time"
)

// The function nap would hide a failure by sleeping much longer.
func TestKernelTimerExpires(t *testing.T) {
	began := time.Now()
	if err := awaitKernelTimer(time.Millisecond); err != nil || time.Since(began) < time.Millisecond {
		t.Errorf("a timer of 1 ms returned %v after %v", err, time.Since(began))
	}
}
