package main

import (
	"strings"
	"testing"
	"time"
)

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
