package scalar

import (
	"slices"
	"testing"
)

// The interruptible search must find the same matches as package regexp, both in short texts and through a reader.
func TestSearchAgreesWithRegexp(t *testing.T) {
	patterns := []string{"a*", "a|ab", `\yb`, `\Y`, "^a", "^ab", "b$", "(a)|(é)", "", "a*?b", `ab(\y.)?`}
	for _, pattern := range patterns {
		for _, flags := range []string{"", "n"} {
			for _, instructions := range []int{1, 2 * maxDirectWork} {
				re, err := newRegex(nil, pattern, flags)
				if err != nil {
					t.Fatal(err)
				}
				re.instructions = instructions
				for _, s := range []string{"", "ab", "aab béab\nab b", "éé a\n\nba"} {
					got, want := slices.Collect(re.all(nil, s)), re.first.FindAllStringSubmatchIndex(s, -1)
					if !slices.EqualFunc(got, want, slices.Equal) {
						t.Errorf("%q with flags %q in %q: got %v, want %v", pattern, flags, s, got, want)
					}
				}
			}
		}
	}
}
