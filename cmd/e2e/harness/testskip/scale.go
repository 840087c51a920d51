package testskip

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"
	"os"
	"strconv"
	"testing"
)

// SeedEnv and ScaleEnv name the environment variables that apply to all tests.
const (
	SeedEnv  = "SEQD_SEED"
	ScaleEnv = "SEQD_SCALE"
)

const (
	sample   = "sample" // the value of ScaleEnv that selects a sample
	maxScale = 1e6
)

// Check returns an error if SEQD_SEED or SEQD_SCALE is invalid.
func Check() error {
	_, errSeed := parseSeed()
	_, _, errScale := parseScale()
	return errors.Join(errSeed, errScale)
}

func parseSeed() (uint64, error) {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv(SeedEnv), "1"), 10, 63)
	if err != nil {
		return 0, fmt.Errorf("%s is %q, but must be a whole number from 0 to %d",
			SeedEnv, os.Getenv(SeedEnv), math.MaxInt64)
	}
	return seed, nil
}

func parseScale() (factor float64, set bool, err error) {
	text := os.Getenv(ScaleEnv)
	if text == "" || text == "full" || text == sample {
		return 1, false, nil
	}

	factor, err = strconv.ParseFloat(text, 64)
	if err != nil || !(factor >= 0 && factor <= maxScale) {
		return 0, false, fmt.Errorf("%s is %q, but must be sample, full, or a factor from 0 to %.0f, such as 10 or 0.5",
			ScaleEnv, text, maxScale)
	}

	return factor, true, nil
}

// Seed returns the first seed of a random test, which is SEQD_SEED or 1.
func Seed(tb testing.TB) uint64 {
	tb.Helper()
	seed, err := parseSeed()
	if err != nil {
		tb.Fatalf("%v", err)
	}
	return seed
}

// Seeds returns n consecutive seeds that begin with Seed.
func Seeds(tb testing.TB, n int) iter.Seq[uint64] {
	tb.Helper()

	first := Seed(tb)
	return func(yield func(uint64) bool) {
		for i := range uint64(n) {
			if !yield(first + i) {
				return
			}
		}
	}
}

// Scale returns SEQD_SCALE, and reports whether it is set to a number. If it is not, the scale is 1.
func Scale(tb testing.TB) (factor float64, set bool) {
	tb.Helper()
	factor, set, err := parseScale()
	if err != nil {
		tb.Fatalf("%v", err)
	}
	return factor, set
}

// amount is a number of rounds or cases, or a time.Duration.
type amount interface{ ~int | ~int64 | ~uint64 }

// Scaled multiplies n by the scale. The result is at least 1, so SEQD_SCALE=0 runs only the first seed.
func Scaled[N amount](tb testing.TB, n N) N {
	tb.Helper()
	factor, _ := Scale(tb)
	return max(1, N(math.Round(float64(n)*factor)))
}

// Size returns short in the quick tier, and full otherwise. It is for what cannot be scaled, such as the size of a
// model. make check runs the test again in its full form, but a sample does so only if the test has another reason.
func Size[T any](tb testing.TB, short, full T) T {
	tb.Helper()

	why := MoreCases
	if Sampling() {
		why = NotSampled
	}
	if Shortened(tb, why) {
		return short
	}

	return full
}

// Cases returns the cases to run: few in make test, and otherwise all. Unlike with Size, neither a sample nor the race
// detector leaves any out.
func Cases[T any](tb testing.TB, few, all []T) []T {
	tb.Helper()
	if runsFewCases(tb) {
		return few
	}
	return all
}

func runsFewCases(tb testing.TB) bool { return !Race && Shortened(tb, MoreCases) }

// NamedCases is like Cases, for cases that have names. In make test, it returns only those that few names.
func NamedCases[T any](tb testing.TB, few []string, all map[string]T) map[string]T {
	tb.Helper()

	selected := map[string]T{}
	for _, name := range few {
		c, ok := all[name]
		if !ok {
			tb.Fatalf("no case has the name %q", name)
		}
		selected[name] = c
	}

	if runsFewCases(tb) {
		return selected
	}
	return all
}

// Count is like Size, for the number of seeds or repetitions of a random test, and applies the scale.
func Count[N amount](tb testing.TB, short, full N) N {
	tb.Helper()
	return Scaled(tb, Size(tb, short, full))
}

// Rounds is like Count, for a test that is so important that a sample runs it again too. The sample has the geometric
// mean of short and full.
func Rounds[N amount](tb testing.TB, short, full N) N {
	tb.Helper()

	if Shortened(tb, MoreCases) {
		return Scaled(tb, short)
	}

	mean := N(math.Round(math.Sqrt(float64(short) * float64(full))))
	if mean < full && Sampled(tb, fmt.Sprintf("runs %v of %v rounds", mean, full)) {
		return mean
	}

	return Scaled(tb, full)
}

// Sampled reports whether the test must run only a sample of its cases. If so, it prints how the sample differs.
func Sampled(tb testing.TB, how string) bool {
	if Sampling() {
		announce(tb, sample, how)
	}
	return Sampling()
}

// FullRun skips the test in a sample, except in the quick tier. A long test calls it first, so that a sample runs at
// most its short form.
func FullRun(tb testing.TB) {
	tb.Helper()
	if !quick(tb) && Sampled(tb, "is left to the full run") {
		tb.SkipNow()
	}
}

// Sampling reports whether SEQD_SCALE selects a sample. A test calls Sampled instead, which says what it leaves out.
func Sampling() bool { return os.Getenv(ScaleEnv) == sample }
