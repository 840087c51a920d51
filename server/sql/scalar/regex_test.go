package scalar

import (
	"iter"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

var ordinaryPatterns = []struct{ name, function, pattern, text string }{
	{"url", "textregexsubstr", `^https?://([^/]+)(/.*)?$`, "http://example.com/a/b/12345"},
	{"address", "regexp_match_no_flags", `^([^@]+)@(.+)\.(\w+)$`, "user12345@example.com"},
	{"invoice", "regexp_match_no_flags", `(INV|ORD)-(\d{4})-(\d+)`, "INV-2024-12345"},
	{"check", "textregexeq", `^[\w.+-]+@([a-z0-9-]+\.)+[a-z]{2,}$`, "user12345@example.com"},
}

// BenchmarkRegex measures one call of a function with a cached pattern.
func BenchmarkRegex(b *testing.B) {
	for _, c := range ordinaryPatterns {
		b.Run(c.name, func(b *testing.B) {
			call, args := Metered[c.function], []Value{pgtypes.NewText(c.text), pgtypes.NewText(c.pattern)}
			b.ReportAllocs()
			for b.Loop() {
				if v, err := call(nil, args); err != nil || v.IsNull() {
					b.Fatal(v, err)
				}
			}
		})
	}
}

// FuzzRegex runs checkRegex on arbitrary patterns.
func FuzzRegex(f *testing.F) {
	for _, c := range ordinaryPatterns {
		f.Add(c.pattern, c.text)
	}

	for _, pattern := range []string{
		`(a|ab)(c|bcd)*(d*)`, `\D*.*?(\d+)`, `(?in)^(É+?)|\m(\w){2,3}\M$`,
		`(?x) ( a | ) * # c`, `***=a(`, `((a*)+|b){0,2}?`,
		`[^[:alpha:][.-.][=a=]\S]\x41\u00e9\101\cA`, `(?#c)[[:<:]](\y|\Y)*`, `(a)\1`,
		`(?=a)`, `a{3,2}`, `[b-a`, `(a?){40}b`,
		unicodePrefix + `(?i)(\w)[[:upper:]]`, `(?P<n>\pL{1,300}?)(?i:[\w-.[:^alpha:]]\x{e9})*\Q(\E\b+\z`,
	} {
		f.Add(pattern, "abcd éÉ\naab-42")
	}

	f.Fuzz(func(t *testing.T, pattern, text string) {
		if len(pattern) <= 100 && len(text) <= 100 && utf8.ValidString(pattern) && utf8.ValidString(text) {
			checkRegex(t, pattern, text)
		}
	})
}

// TestRandomRegexes runs checkRegex on well-formed patterns, which mutation rarely produces.
func TestRandomRegexes(t *testing.T) {
	for pattern, text := range randomRegexes([]string{"^", "$", `\y`}, []string{"("},
		[]string{"a", "b", "é", ".", "[ab]"}) {
		checkRegex(t, pattern, text)
	}
}

// TestGoSyntax checks that a pattern that PostgreSQL rejects has the matches and groups that package regexp finds, with
// the options of release 0.4.0.
func TestGoSyntax(t *testing.T) {
	assertions := []string{"^", "$", `\z`, "^?", "(?i)", "(?m)", "(?-s)", "(?-i)", "(?U)"}
	groups := []string{"(", "(", "(?:", "(?P<n>", "(?i:", "(?m-s:"}
	atoms := []string{"a", "a", "b", "A", "É", ".", "[ab]", `\pL`, `\p{Lu}`, `\P{Ll}`,
		`[^\p{^Latin}b]`, `\p{Any}`, `[\w-.]`, "[a-b-é]",
		"[[:^lower:]]", "[[.a]", `\x{e9}`, `\x61`, `\Qa.\E`, `\Qab\E`, "a{1,x"}
	for pattern, text := range randomRegexes(assertions, groups, atoms) {
		pattern = `(?P<go>)` + pattern
		re, err := compileAnySyntax(nil, pattern, regexOptions{})
		if err != nil {
			t.Fatalf("%q: %v", pattern, err)
		}

		other := regexp.MustCompile("(?s)" + pattern)
		if !re.firstWins {
			other.Longest()
		}

		got := allMatches(re, text)
		want := other.FindAllStringSubmatchIndex(text, -1)
		if !slices.EqualFunc(got, want, slices.Equal) || re.matches(nil, text) != (want != nil) {
			t.Errorf("%q in %q: got %v, but package regexp finds %v", pattern, text, got, want)
		}
	}
}

// randomRegexes yields patterns that consist of the given parts, each with a text.
func randomRegexes(assertions, groups, atoms []string) iter.Seq2[string, string] {
	r := rand.New(rand.NewPCG(1, 2))
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	var branch func(depth int) string

	branch = func(depth int) (s string) {
		for range r.IntN(4) {
			quantifier := pick("", "", "", "*", "+", "?", "*?", "+?", "{2}", "{0,2}")
			switch n := r.IntN(10); {
			case n == 0:
				s += pick(assertions...)
			case n < 5 && depth > 0:
				s += pick(groups...) + branch(depth-1) + pick("", "|"+branch(depth-1)) + ")" + quantifier
			default:
				s += pick(atoms...) + quantifier
			}
		}

		return s
	}

	return func(yield func(pattern, text string) bool) {
		for range 3000 {
			var text string
			for range r.IntN(9) {
				text += pick("a", "a", "a", "b", "b", "é", " ", "\n")
			}
			if !yield(branch(2), text) {
				return
			}
		}
	}
}

func allMatches(re *regex, text string) (matches [][]int) {
	for match := range re.all(nil, text, 0, true) {
		matches = append(matches, slices.Clone(match))
	}
	return matches
}

// sharedSyntax matches patterns that mean the same to package regexp, unless they have a lazy quantifier or options.
var sharedSyntax = regexp.MustCompile(`^([abé.()|*+?^$]|\[ab\]|\{(0,)?2\})*$`)

// checkRegex checks that a pattern is rejected properly, or that its table, its threads and package regexp agree.
func checkRegex(t *testing.T, pattern, text string) {
	rest, unicode := strings.CutPrefix(pattern, unicodePrefix)
	re, err := compileAnySyntax(nil, rest, regexOptions{unicode: unicode})
	if err != nil {
		code := sqlstate.CodeOf(err)
		if code != sqlstate.InvalidRegularExpression && code != sqlstate.FeatureNotSupported {
			t.Fatalf("%q: %v", pattern, err)
		}
		return
	}

	if len(re.program) > 8*maxStates {
		return // Without a Meter, nothing would end a slow search.
	}

	threads := *re
	threads.table = nil

	got, want := allMatches(re, text), allMatches(&threads, text)
	if !slices.EqualFunc(got, want, slices.Equal) || re.matches(nil, text) != (want != nil) {
		t.Fatalf("%q in %q: the table finds %v, and the threads find %v", pattern, text, got, want)
	}

	for _, special := range []string{"*?", "+?", "??", "}?", "(?", "***"} {
		if strings.Contains(pattern, special) {
			return
		}
	}

	if other, err := regexp.Compile("(?s)" + pattern); err == nil && sharedSyntax.MatchString(pattern) {
		other.Longest()
		want := other.FindStringIndex(text)
		if (want == nil) != (got == nil) || (want != nil && !slices.Equal(got[0][:2], want)) {
			t.Fatalf("%q in %q: got %v, but package regexp finds %v", pattern, text, got, want)
		}
	}
}
