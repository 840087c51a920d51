package report

import (
	"encoding/csv"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/bench/result"
)

// decidedRun returns a synthetic run that has enough rounds for recommendations.
func decidedRun() *result.Run { return syntheticRounds(22) }

func TestSummary(t *testing.T) {
	golden(t, "summary.txt", shownBy(t, func(w io.Writer) error { return Summary(w, decidedRun(), 80) }))
}

// throughput sets the rate of every sample.
func throughput(by func(p result.Point, round int) float64) func(*result.Run) {
	return func(r *result.Run) {
		for i := range r.Samples {
			s := &r.Samples[i]
			s.Values = int64(1e5 * by(r.Points[s.Point], s.Round))
		}
	}
}

// above returns the factor if the workload has a larger CACHE than the given one, and otherwise 1.
func above(p result.Point, cache int64, factor float64) float64 {
	if p.Cache > cache {
		return factor
	}
	return 1
}

// swing returns a factor that is too noisy for a decision.
func swing(round int) float64 { return []float64{1.3, 1 / 1.3}[round%2] }

// noise makes every CACHE above 1 alternately faster and slower by the given factor, the largest in the opposite phase.
func noise(factor float64) func(*result.Run) {
	return throughput(func(p result.Point, round int) float64 {
		return []float64{
			above(p, 1, factor) / above(p, 256, factor*factor),
			above(p, 256, factor*factor) / above(p, 1, factor),
		}[round%2]
	})
}

func keep(f func(result.Sample) bool) func(*result.Run) {
	return func(r *result.Run) {
		r.Samples = slices.DeleteFunc(r.Samples, func(s result.Sample) bool { return !f(s) })
	}
}

// TestSizesHaveNoSeparator covers the tables, the text and the plots, which the page contains.
func TestSizesHaveNoSeparator(t *testing.T) {
	r := decidedRun()
	for name, write := range map[string]func(io.Writer) error{
		"summary":    func(w io.Writer) error { return Summary(w, r, 80) },
		"table":      func(w io.Writer) error { return Table(w, r, 80) },
		"page":       func(w io.Writer) error { return HTML(w, r) },
		"comparison": func(w io.Writer) error { return Compare(w, Named{"a", r}, Named{"b", r}, 80) },
	} {
		if got := shownBy(t, write); !strings.Contains(got, "1024") || strings.Contains(got, "1,024") {
			t.Errorf("the %s does not show the largest size as 1024", name)
		}
	}
}

// TestTargetsAreDescribed checks that a report for people says what runs at an address, and that files keep the name.
func TestTargetsAreDescribed(t *testing.T) {
	r := decidedRun()
	r.Targets[0] = result.Target{
		Name:    "127.0.0.1:5434",
		Kind:    "seqd",
		Version: "PostgreSQL 15.18 (seqd)",
		Role:    "follower",
	}
	r.Targets[1].Name = "127.0.0.1:5432"
	text := shownBy(t, func(w io.Writer) error { return Summary(w, r, 80) })
	for _, want := range []string{
		"\nseqd follower at 127.0.0.1:5434: Use",
		"\nPostgreSQL at 127.0.0.1:5432: Use",
		"\npgbouncer: ",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in:\n%s", want, text)
		}
	}

	for _, write := range []func(io.Writer, *result.Run) error{CSV, Benchstat} {
		if file := shownBy(t, func(w io.Writer) error { return write(w, r) }); strings.Contains(file, "follower") {
			t.Errorf("a file for programs has changed:\n%.500s", file)
		}
	}
}

// TestAdvice checks the recommendation for the second target, in the terminal and on the page.
func TestAdvice(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	for _, tt := range []struct {
		name    string
		change  func(*result.Run)
		verdict string
		want    []string
	}{
		{"flat", noise(1.035), "Use CACHE 1",
			[]string{"A larger CACHE gains at most 4%", "No values are lost when a session closes"}},
		{"small gain", throughput(func(p result.Point, round int) float64 {
			return above(p, 1, 1.1*[]float64{1.06, 1 / 1.06}[round%2])
		}), "Use CACHE 1",
			[]string{
				"CACHE 4, measured +10%",
				"gains at most 17%",
				"a client waits 80.0 µs for each value, and CACHE 4 saves it about 7.27 µs",
				"inserts gain less",
			}},
		{"larger is slower", throughput(func(p result.Point, _ int) float64 { return 1 / float64(p.Cache) }),
			"Use CACHE 1", []string{"gains nothing"}},
		{"keeps rising", throughput(func(p result.Point, _ int) float64 { return float64(p.Cache) }), "Use CACHE 1024",
			[]string{
				"+102,300% throughput over CACHE 1",
				"may be faster still",
				"Up to 1,023 each time",
				"were returned out of order",
			}},
		{"extreme ratio", throughput(func(p result.Point, _ int) float64 { return max(2e-5, 9e13*float64(2-p.Cache)) }),
			"Use CACHE 1", []string{"gains nothing"}},
		{"depends on the workload",
			throughput(func(p result.Point, _ int) float64 { return float64(min(p.Cache, int64(p.Clients))) }),
			"Use CACHE 16",
			[]string{"With 1 client, DISCARD ALL every 100 statements on average, use CACHE 1."}},
		{"small gain in another workload", throughput(func(p result.Point, _ int) float64 {
			return above(p, 256, 1+0.15*float64(p.Clients))
		}), "Use CACHE 1024", []string{"use CACHE 1 (CACHE 1024 may also be acceptable)."}},
		{"only a lower bound",
			throughput(func(p result.Point, round int) float64 { return above(p, 1, 3) * above(p, 256, swing(round)) }),
			"Use at least CACHE 4",
			[]string{"more than 10% faster than CACHE 1", "With CACHE 4, up to 3 each time", "--time-limit"}},
		{"only an upper bound",
			throughput(func(p result.Point, round int) float64 { return above(p, 1, swing(round)) }),
			"Inconclusive; keep CACHE 1 for now", []string{"too noisy", "either size is acceptable"}},
		{"both bounds", throughput(func(p result.Point, round int) float64 {
			return above(p, 1, 3) * above(p, 4, swing(round)) * above(p, 16, swing(round))
		}),
			"Use CACHE 4 to 64", []string{"more than 10% faster", "A size above CACHE 64"}},
		{"noise", noise(1.3), "Inconclusive; keep CACHE 1 for now",
			[]string{"too noisy", "About 44 rounds", "--time-limit 4m"}},
		{"heavy noise", noise(3), "Inconclusive; keep CACHE 1 for now", []string{"too noisy", "Stop other work"}},
		{"few rounds", keep(func(s result.Sample) bool { return s.Round <= 5 }), "Inconclusive",
			[]string{"5 completed", "About 15 rounds"}},
		{"fixed rounds", func(r *result.Run) {
			noise(1.3)(r)
			r.Command = []string{"--rounds=22"}
		}, "Inconclusive; keep CACHE 1 for now", []string{"Omit --rounds"}},
		{"interrupted", func(r *result.Run) { r.Samples, r.Interrupted = nil, true },
			"Inconclusive", []string{"let it finish"}},
		{"one size", func(r *result.Run) {
			keep(func(s result.Sample) bool { return s.Point == 0 })(r)
			r.Points = r.Points[:1]
		},
			"Inconclusive", []string{"--cache 1,10,100"}},
	} {
		r := decidedRun()
		r.Targets = r.Targets[:2]
		keep(func(s result.Sample) bool { return s.Target < 2 })(r)
		tt.change(r)

		text := shownBy(t, func(w io.Writer) error { return Summary(w, r, 1000) })
		_, last, found := strings.Cut(text, "\npostgres: "+tt.verdict+"\n")
		for _, want := range tt.want {
			if !found || !strings.Contains(last, want) {
				t.Errorf("%s: want %q and %q in:\n%s", tt.name, tt.verdict, want, text)
			}
		}

		top, _, _ := strings.Cut(shownBy(t, func(w io.Writer) error { return HTML(w, r) }), "<details")
		if !strings.Contains(top, "postgres</span> "+tt.verdict+"</h2>") || strings.Count(top, "<figure") > 1 {
			t.Errorf("%s: the page does not start with %q and at most one plot", tt.name, tt.verdict)
		}
	}
}

// TestInsertReport checks that a run of inserts cannot be mistaken for one of nextval calls.
func TestInsertReport(t *testing.T) {
	r := decidedRun()
	for i := range r.Points {
		r.Points[i].Insert = true
	}

	for want, write := range map[string]func(io.Writer) error{
		"Recommendation for inserts, 8 clients": func(w io.Writer) error { return Summary(w, r, 80) },
		",insert\n":                             func(w io.Writer) error { return CSV(w, r) },
		"BenchmarkInsert/":                      func(w io.Writer) error { return Benchstat(w, r) },
		"There is nothing to compare": func(w io.Writer) error {
			return Compare(w, Named{"a", r}, Named{"b", decidedRun()}, 80)
		},
	} {
		if got := shownBy(t, write); !strings.Contains(got, want) || strings.Contains(got, "--workload insert") {
			t.Errorf("want %q, and no advice to measure inserts, in:\n%.3000s", want, got)
		}
	}
}

// appendToStrings appends text to every exported string in v.
func appendToStrings(v reflect.Value, text string) {
	switch v.Kind() {
	case reflect.String:
		if v.CanSet() {
			v.SetString(v.String() + text)
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			appendToStrings(field, text)
		}
	case reflect.Slice:
		for i := range v.Len() {
			appendToStrings(v.Index(i), text)
		}
	}
}

// TestControlCharacters checks that no text of a run reaches any report with its control characters.
func TestControlCharacters(t *testing.T) {
	const control = "\x1b\u009b\u202e\r"
	r := syntheticRun()
	appendToStrings(reflect.ValueOf(r).Elem(), control)

	for name, write := range map[string]func(io.Writer, *result.Run) error{
		"table":   func(w io.Writer, r *result.Run) error { return Table(w, r, 80) },
		"summary": func(w io.Writer, r *result.Run) error { return Summary(w, r, 80) },
		"compare": func(w io.Writer, r *result.Run) error { return Compare(w, Named{control, r}, Named{"b", r}, 80) },
		"csv":     CSV, "benchstat": Benchstat, "html": HTML,
	} {
		got := shownBy(t, func(w io.Writer) error { return write(w, r) })
		if strings.ContainsAny(got, control) || !strings.Contains(got, `\x1b`) {
			t.Errorf("%s does not escape control characters", name)
		}
	}

	if r.Targets[0].Name != "seqd"+control {
		t.Errorf("a report changed the run: %q", r.Targets[0].Name)
	}
}

func TestCSVFormulas(t *testing.T) {
	for text, want := range map[string]string{
		"=1+1": "'=1+1", "+1": "'+1", "-1": "'-1", "@a": "'@a", " =1": "' =1", "\t=1": `\t=1`, "a=1": "a=1",
	} {
		r := syntheticRounds(1)
		r.Targets[0].Name = text
		r.Targets[0].Kind = text
		r.Targets[0].Version = text
		r.Points[0].Protocol = text
		r.Points[0].Session = text

		rows, err := csv.NewReader(strings.NewReader(shownBy(t,
			func(w io.Writer) error { return CSV(w, r) }))).ReadAll()
		if err != nil {
			t.Fatal(err)
		}

		for _, column := range []string{"target", "kind", "version", "protocol", "session"} {
			if got := rows[1][slices.Index(rows[0], column)]; got != want {
				t.Errorf("%s: got %q, want %q", column, got, want)
			}
		}
	}
}
