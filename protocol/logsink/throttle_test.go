package logsink

import (
	"testing"
	"time"
)

// TestThrottle checks that a repeated event is reported immediately, and then once per interval with a count.
func TestThrottle(t *testing.T) {
	r := Throttle[string]{Every: time.Hour}
	start := time.Now()
	var told []int
	for i := range 3 * 120 { // every 30 seconds for three hours
		if times := r.Due("unwanted", start.Add(time.Duration(i)*30*time.Second)); times > 0 {
			told = append(told, times)
		}
	}

	if len(told) != 3 || told[0] != 1 || told[1] != 120 || told[2] != 120 {
		t.Errorf("the logged counts are %v, want [1 120 120]", told)
	}
	if r.Due("other", start) != 1 {
		t.Error("the first message of another kind is not due immediately")
	}
}
