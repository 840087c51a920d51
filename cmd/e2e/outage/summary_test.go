package outage

import (
	"errors"
	"testing"
	"time"
)

func TestSummary(t *testing.T) {
	const ms, survivor, killed = time.Millisecond, 0, 1
	at := timeline{noFault: 100 * ms, outage: 200 * ms, recovery: 300 * ms}
	broken := errors.New("broken")
	fast := call{survivor, 210 * ms, 220 * ms, nil}
	slow := call{survivor, 210 * ms, 221 * ms, nil}
	for name, c := range map[string]struct {
		calls      []call
		duplicates int
		verdict    string
		failed     int
	}{
		"fast call": {[]call{fast}, 0, "met", 0},
		"no calls":  {nil, 0, "missed", 0},
		"duplicate": {[]call{fast}, 1, "missed", 0},
		"slow call": {[]call{fast, slow}, 0, "missed", 0},
		"noisy machine": {[]call{slow, {killed, 110 * ms, 130 * ms, nil}},
			0, "missed (also without a fault)", 0},
		"slow warm-up":                 {[]call{fast, {survivor, 0, 50 * ms, nil}}, 0, "met", 0},
		"stall from before the outage": {[]call{fast, {survivor, 199 * ms, 250 * ms, nil}}, 0, "missed", 0},
		"stall until the recovery":     {[]call{fast, {survivor, 250 * ms, 350 * ms, nil}}, 0, "missed", 0},
		"error on a survivor":          {[]call{fast, {survivor, 250 * ms, 251 * ms, broken}}, 0, "missed", 1},
		"error during the recovery":    {[]call{fast, {survivor, 350 * ms, 351 * ms, broken}}, 0, "missed", 1},
		"failed login":                 {[]call{fast, {noNode, 250 * ms, 251 * ms, broken}}, 0, "missed", 1},
		"error on a killed node":       {[]call{fast, {killed, 199 * ms, 250 * ms, broken}}, 0, "met", 0},
		"error before the kill":        {[]call{fast, {killed, 150 * ms, 151 * ms, broken}}, 0, "met", 1},
	} {
		s := summary{duplicates: c.duplicates}
		failed := s.addCalls(c.calls, at, []int{killed})
		if got := s.verdict(); got != c.verdict || len(failed) != c.failed {
			t.Errorf("%s: %q with %d failed calls, want %q with %d", name, got, len(failed), c.verdict, c.failed)
		}
	}
}
