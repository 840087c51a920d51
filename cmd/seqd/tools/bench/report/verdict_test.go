package report

import (
	"html/template"
	"io"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/seqd/tools/bench/decide"
	"seqd/cmd/seqd/tools/bench/result"
)

// noisyRun returns a run of CACHE 1, 10, 100 and so on, with the given true throughputs for each target. The noise is
// the standard deviation of the logarithm of a measurement.
func noisyRun(random *rand.Rand, noise float64, truths ...[]float64) *result.Run {
	r := syntheticRounds(0)
	r.Settings.Rounds = decide.FirstCheckpoint
	r.Targets = r.Targets[:len(truths)]
	r.Points = r.Points[:len(truths[0])]

	for p := range r.Points {
		r.Points[p].Cache = int64(math.Pow10(p))
		r.Points[p].Clients = 8

		for target, truth := range truths {
			s := syntheticSample(r.Points[p], target, p, 1)
			for ; s.Round <= r.Settings.Rounds; s.Round++ {
				s.Values = int64(1e5 * truth[p] * math.Exp(noise*random.NormFloat64()))
				r.Samples = append(r.Samples, s)
			}
		}
	}

	return r
}

// TestOneAnswer repeats noisy runs of the same servers. Each report must agree with itself, and must announce the
// different answers of the other runs. The second property holds only with 95% confidence, so the seed is fixed.
func TestOneAnswer(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	number := regexp.MustCompile(`\d+(,\d+)*%?`)
	forms := map[string]bool{}
	differences := 0

	for _, truth := range [][]float64{{1, 1, 1}, {1, 1.08, 1.18}, {1, 1.2, 1.2}, {1, 2, 2.35}, {1, 2, 2.3, 2}} {
		var reports []advice
		for range 30 {
			r := noisyRun(random, 0.01+0.12*random.Float64(), truth)
			a := checkAnswer(t, newPage(r))
			reports = append(reports, a)

			if form := number.ReplaceAllString(a.Verdict, "N"); !forms[form] {
				forms[form] = true
				checkOutputs(t, r, a)
			}
		}

		reports = slices.DeleteFunc(reports, func(a advice) bool { return !oneSize.MatchString(a.Verdict) })
		for _, a := range reports {
			for _, other := range reports {
				if a.Verdict == other.Verdict {
					continue
				}

				differences++
				note := a.Facts[0].Value
				named := slices.Contains(number.FindAllString(note, -1), number.FindString(other.Verdict))
				if !named || !strings.Contains(note, "either size is acceptable") {
					t.Fatalf("%v: another run says %q, which this report does not expect: %v", truth, other.Verdict, a)
				}
			}
		}
	}

	if len(forms) != 4 || differences == 0 {
		t.Errorf("got the headlines %v and %d differences, want four headlines and a difference", forms, differences)
	}
}

var (
	oneSize     = regexp.MustCompile(`^Use CACHE [\d,]+$`)
	instruction = regexp.MustCompile(`(?i)\b(use|keep) (at \w+ )?CACHE`)
)

// checkAnswer checks that the decision, the text and the plot agree with the first target's headline.
func checkAnswer(t *testing.T, v *page) advice {
	t.Helper()

	a := v.advice()[0]
	for _, f := range a.Facts {
		if instruction.MatchString(f.Value) {
			t.Errorf("a second answer follows %q: %s", a.Verdict, f.Value)
		}
	}

	d := v.mainDecisions()[0]
	for i, m := range v.gainFigure()[0].series[0].marks {
		named := a.Verdict == "Use "+v.cache(d, i)
		if named != m.chosen || named != (i == d.Choice) {
			t.Errorf("%q, but the choice is %d, and mark %d is %+v", a.Verdict, d.Choice, i, m)
		}
	}

	return a
}

// firstSize matches a headline that is not inconclusive.
var firstSize = regexp.MustCompile(`^Use (?:at least )?(CACHE \d+)`)

// checkOutputs checks that the terminal and the page show the headline, all facts and the statement.
func checkOutputs(t *testing.T, r *result.Run, a advice) {
	t.Helper()

	doc := shownBy(t, func(w io.Writer) error { return HTML(w, r) })
	if !strings.Contains(doc, template.HTMLEscapeString(a.Verdict)+"</h2>") {
		t.Errorf("the page lacks %q", a.Verdict)
	}

	want := a.Verdict + "\n"
	for _, f := range a.Facts {
		want += "  " + f.Name + ": " + f.Value + "\n"
		if !strings.Contains(doc, string(markFlags(f.Value))) {
			t.Errorf("the page lacks %q", f.Value)
		}
	}

	// The statement has the first size of the headline.
	if size := firstSize.FindStringSubmatch(a.Verdict); size != nil {
		statement := "ALTER SEQUENCE your_sequence " + size[1] + ";"
		want += "  To apply it:\n    " + statement + "\n"
		if !strings.Contains(doc, statement) {
			t.Errorf("the page lacks %q", statement)
		}
	} else if strings.Contains(doc, "ALTER SEQUENCE") {
		t.Errorf("the page has a statement for %q", a.Verdict)
	}

	for _, write := range []func(io.Writer, *result.Run, int) error{Summary, Table} {
		if got := shownBy(t, func(w io.Writer) error { return write(w, r, 1000) }); !strings.HasSuffix(got, want) {
			t.Errorf("want %q at the end of:\n%s", want, got)
		}
	}
}

func TestClearAnswerHasNoAlternatives(t *testing.T) {
	r := noisyRun(rand.New(rand.NewPCG(1, 2)), 0.01, []float64{1, 1.02, 1.05}, []float64{1, 2, 2.05})
	for _, a := range newPage(r).advice() {
		if a.Facts[0].Name != "Gain" {
			t.Errorf("want the gain directly below the headline: %v", a)
		}
	}
}

// TestFastestIgnoresDroppedSizes checks that a report does not quote an early, high estimate beside a lower limit.
func TestFastestIgnoresDroppedSizes(t *testing.T) {
	d := decision{
		Gains:    []decide.Interval{{Ratio: 1}, {Ratio: 1.3, High: 1.8}, {Ratio: 1.2, High: 1.24}},
		TooSmall: []bool{false, true, false}}
	if got := d.fastest(); got != 2 {
		t.Errorf("got size %d, want 2", got)
	}
}
