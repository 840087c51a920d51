package testskip

import (
	"flag"
	"testing"
	"time"
)

func TestSize(t *testing.T) {
	t.Setenv(deferredEnv, "")
	short := flag.Lookup("test.short").Value
	defer func(old string) { _ = short.Set(old) }(short.String())
	for _, c := range []struct {
		short, sample string
		seeds         uint64
		stride        int
		duration      time.Duration
	}{
		{"true", "1", 2, 50, time.Second},
		{"false", "1", 6, 7, time.Minute},
		{"false", "", 20, 1, time.Minute},
	} {
		if err := short.Set(c.short); err != nil {
			t.Fatal(err)
		}
		t.Setenv(sampleEnv, c.sample)
		seeds, stride, duration := Size[uint64](t, 2, 20), Size(t, 50, 1), Size(t, time.Second, time.Minute)
		if seeds != c.seeds || stride != c.stride || duration != c.duration {
			t.Errorf("got %d, %d and %v, want %+v", seeds, stride, duration, c)
		}
	}
}
