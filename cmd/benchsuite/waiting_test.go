package main

import (
	"strings"
	"testing"
	"time"
)

func TestDurableTargets(t *testing.T) {
	for _, c := range []struct {
		clients        int
		rate, used, pg float64 // Redis's rate and CPU time are both 100.
		want           string
	}{
		{32, 91, 109, 0, "met"},
		{32, 89, 111, 0, missedVerdict},
		{32, 89, 100, 199, missedVerdict},
		{256, 111, 79, 0, "met"},
		{256, 109, 81, 0, missedVerdict},
	} {
		m := samples{}
		m.add(redisDurable, rateUnit, 100)
		m.add(redisDurable, cpuUnit, 100)
		m.add(seqdDisk, rateUnit, c.rate)
		m.add(seqdDisk, cpuUnit, c.used)
		m.add(postgres, cpuUnit, c.pg)
		for _, r := range durableRows(m, "load", c.clients)[:2] {
			if _, got := r.verdict(); got != c.want {
				t.Errorf("%+v: %s: verdict %q", c, r.name, got)
			}
		}
	}
}

// fakeCaller succeeds without a server.
type fakeCaller struct{}

func (fakeCaller) call([]byte) error { return nil }
func (fakeCaller) close()            {}

func TestValuesWithoutLogEntriesAreRejected(t *testing.T) {
	for _, callsPerEntry := range []int64{1, 2} {
		l := &callLoad{clients: 1, values: 1, argument: appendKey, dial: func() (caller, error) { return fakeCaller{}, nil }}
		v := &server{name: seqdDisk, entries: func() (int64, error) { return l.calls.Load() / callsPerEntry, nil }}
		_, err := (&suite{span: time.Millisecond}).measureDurableCalls(v, l)
		if rejected := err != nil && strings.Contains(err.Error(), "log entries"); rejected != (callsPerEntry > 1) {
			t.Errorf("%d calls per entry: error %v", callsPerEntry, err)
		}
	}
}
