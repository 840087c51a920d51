package testskip

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// run describes a run of tests that -run has selected, and returns the file to which it defers tests.
func run(t *testing.T, short bool, scale string) string {
	list := filepath.Join(t.TempDir(), "deferred")
	t.Setenv(DeferredEnv, list)
	t.Setenv(ScaleEnv, scale)
	setFlag(t, "test.short", strconv.FormatBool(short))
	setFlag(t, "test.run", ".")

	return list
}

func setFlag(t *testing.T, name, value string) {
	old := flag.Lookup(name).Value.String()
	t.Cleanup(func() { _ = flag.Set(name, old) })

	if err := flag.Set(name, value); err != nil {
		t.Fatal(err)
	}
}

var _ = flag.Bool("own", false, "stands for a test's own flag, such as -rewrite")

func TestTiers(t *testing.T) {
	for _, c := range []struct {
		run, own, scale string
		full            bool
	}{
		{"", "false", "", false},
		{"Kill9", "false", "", true},
		{"", "true", "", true},
		{"", "false", "full", true},
		{"", "false", "sample", true},
		{"", "false", "0", true},
	} {
		for _, short := range []bool{false, true} {
			run(t, short, c.scale)
			setFlag(t, "test.run", c.run)
			setFlag(t, "own", c.own)

			if full := Size(t, false, true); full != (c.full && !short) {
				t.Errorf("%+v, short %t: the test runs in full: %t", c, short, full)
			}
			if shortened := quick(new(testing.B)); shortened != short {
				t.Errorf("%+v, short %t: a benchmark is shortened: %t", c, short, shortened)
			}
		}
	}
}

// recorder is a test that only notes how it was ended.
type recorder struct {
	testing.TB
	skipped bool
	failure string
}

func (r *recorder) SkipNow()                          { r.skipped = true }
func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestAmounts(t *testing.T) {
	for _, c := range []struct {
		short               bool
		scale               string
		size, count, rounds int
	}{
		{true, "", 2, 2, 2},
		{true, "sample", 2, 2, 2},
		{true, "10", 2, 20, 20},
		{false, "", 20, 20, 20},
		{false, "full", 20, 20, 20},
		{false, "sample", 20, 20, 6},
		{false, "2.5", 20, 50, 50},
		{false, "0", 20, 1, 1},
	} {
		run(t, c.short, c.scale)
		size := Size(t, 2, 20)
		count := Count(t, 2, 20)
		rounds := Rounds(t, 2, 20)
		if size != c.size || count != c.count || rounds != c.rounds {
			t.Errorf("got size %d, count %d and rounds %d, want %+v", size, count, rounds, c)
		}
	}

	run(t, false, "0.5")
	if got := Scaled(t, time.Minute); got != 30*time.Second {
		t.Errorf("half a minute is %v", got)
	}
}

func TestSampleRepeatsOnlyRounds(t *testing.T) {
	for scale, want := range map[string][]Reason{"": {MoreCases, MoreCases}, "sample": {NotSampled, MoreCases}} {
		list := run(t, true, scale)
		Count(t, 1, 2)
		Rounds(t, 1, 2)

		text, err := os.ReadFile(list)
		if err != nil {
			t.Fatal(err)
		}

		var got []Reason
		for line := range strings.Lines(string(text)) {
			got = append(got, Reason(strings.TrimSpace(strings.Split(line, "\t")[2])))
		}

		if !slices.Equal(got, want) {
			t.Errorf("scale %q: deferred because they %q, want %q", scale, got, want)
		}
	}
}

func TestSampleRunsAllCases(t *testing.T) {
	list := []int{1, 2, 3}
	named := map[string]int{"a": 1, "b": 2, "c": 3}

	for _, scale := range []string{"", "sample"} {
		for _, short := range []bool{true, false} {
			few := short && !Race
			want := 3
			if few {
				want = 1
			}

			deferred := run(t, short, scale)
			cases := Cases(t, list[:1], list)
			namedCases := NamedCases(t, []string{"b"}, named)
			if len(cases) != want || len(namedCases) != want || namedCases["b"] != 2 {
				t.Errorf("short %t, scale %q: got %v and %v, want %d cases each", short, scale, cases, namedCases, want)
			}

			text, _ := os.ReadFile(deferred) // It does not exist if nothing was deferred.
			if few != (strings.Count(string(text), string(MoreCases)) == 2) {
				t.Errorf("short %t, scale %q: deferred %q", short, scale, text)
			}
		}
	}

	misspelled := &recorder{TB: t}
	NamedCases(misspelled, []string{"d"}, named)
	if !strings.Contains(misspelled.failure, `"d"`) {
		t.Errorf("an unknown name gives the error %q", misspelled.failure)
	}
}

func TestExclusions(t *testing.T) {
	for _, c := range []struct {
		short bool
		scale string
		skips bool
	}{{false, "sample", true}, {true, "sample", false}, {false, "", false}, {false, "0.1", false}} {
		run(t, c.short, c.scale)
		long := &recorder{TB: t}
		sequential := &recorder{TB: t}
		FullRun(long)
		Sequential(sequential)
		if long.skipped != c.skips || sequential.skipped != Race {
			t.Errorf("%+v: FullRun skipped: %v; Sequential skipped: %v", c, long.skipped, sequential.skipped)
		}
	}
}

func TestSeeds(t *testing.T) {
	for seed, want := range map[string][]uint64{"": {1, 2, 3}, "0": {0, 1, 2}, "82": {82, 83, 84}} {
		t.Setenv(SeedEnv, seed)
		if got := slices.Collect(Seeds(t, 3)); !slices.Equal(got, want) {
			t.Errorf("%s=%s gives the seeds %v, want %v", SeedEnv, seed, got, want)
		}
	}
}

func TestBadValuesAreRejected(t *testing.T) {
	for _, value := range []string{"-1", "30m", "1-5000", "NaN", "1e30", "Sample"} {
		t.Setenv(SeedEnv, value)
		t.Setenv(ScaleEnv, value)
		seed := &recorder{TB: t}
		scale := &recorder{TB: t}
		Seed(seed)
		Scale(scale)
		if !strings.HasPrefix(seed.failure, SeedEnv) || !strings.HasPrefix(scale.failure, ScaleEnv) {
			t.Errorf("%s: as a seed, got the error %q; as a scale, %q", value, seed.failure, scale.failure)
		}
	}
}
