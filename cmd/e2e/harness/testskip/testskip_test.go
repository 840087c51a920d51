package testskip

import (
	"flag"
	"testing"
)

func TestRounds(t *testing.T) {
	t.Setenv(deferredEnv, "")
	short := flag.Lookup("test.short").Value
	defer func(old string) { _ = short.Set(old) }(short.String())
	for _, c := range []struct {
		short, sample string
		want          int
	}{{"true", "1", 2}, {"false", "1", 6}, {"false", "0", 20}, {"false", "", 20}} {
		if err := short.Set(c.short); err != nil {
			t.Fatal(err)
		}
		t.Setenv(sampleEnv, c.sample)
		if got := Rounds(t, 2, 20); got != c.want {
			t.Errorf("got %d rounds, want %+v", got, c)
		}
	}
}
