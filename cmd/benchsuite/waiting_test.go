package main

import (
	"strings"
	"testing"
	"time"
)

func TestValuesWithoutLogEntriesAreRejected(t *testing.T) {
	for _, callsPerEntry := range []int64{1, 2} {
		v := fakeServer(seqdDisk)
		v.entries = func() (int64, error) { return v.received / callsPerEntry, nil }
		_, err := (&suite{
			rounds: 1,
			span:   shortSlice,
		}).alternateDurable("Test", []*server{v}, 1, func(*server) (client, error) {
			return fakeClient(func() time.Duration { return time.Millisecond }), nil
		})
		if rejected := err != nil && strings.Contains(err.Error(), "log entries"); rejected != (callsPerEntry > 1) {
			t.Errorf("%d calls per entry: error %v", callsPerEntry, err)
		}
	}
}
