package advance

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine/sequence"
)

// TestUnclaimedNumbers stores a random part of a series, and lets seqd remember a random part of that.
func TestUnclaimedNumbers(t *testing.T) {
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		p := newKeyModel(r).params
		at := func(step int) int64 { return p.Start + int64(step)*p.Increment }

		c := &comparison{Findings: &Findings{}, params: p, gaps: KeepGaps}
		must.OK(t, c.startKey(record{Key: "k"}, map[string]int64{"k": at(15)}))

		want := map[int64]bool{}
		for step := range 20 {
			documents := r.IntN(3)
			isUnclaimed := documents > 0 && step <= 15
			for range documents {
				known := r.IntN(4) == 0
				must.OK(t, c.addDocument(record{"k", "r", at(step), true}, at(step), known))
				isUnclaimed = isUnclaimed && !known
			}
			want[at(step)] = isUnclaimed
		}

		must.OK(t, c.endKey(true))
		got := c.takeUnclaimed(true)
		for number := p.Start - 70; number < p.Start+70; number++ {
			if got.contains(p, "k", number) != want[number] {
				t.Fatalf("seed %d: %v is wrong about %d", seed, got, number)
			}
		}
	}
}

// The requests of a key are read once, unless its unclaimed numbers would take too much memory.
func TestUnclaimedNumbersAreBounded(t *testing.T) {
	for stride, want := range map[int64]int{1: 0, 2: 2} {
		c := &comparison{Findings: &Findings{}, params: sequence.Params{Start: 1, Increment: 1, Min: 1, Max: 1 << 40}}
		must.OK(t, c.startKey(record{Key: "k"}, map[string]int64{"k": 1 << 40}))

		reads := 0
		for n := range int64(2*maxUnclaimedBlocks + 3*batchSize) {
			if err := c.addDocument(record{"k", "r", 1 + n*stride, true}, 0, false); err != nil {
				t.Fatal(err)
			}
			if n%batchSize == 0 {
				reads += len(c.takeUnclaimed(false))
			}
		}

		if reads != want {
			t.Errorf("with a stride of %d, the requests are read %d times before the end, want %d", stride, reads, want)
		}
	}
}

// TestPlaceholders has the documents "1" to "3", which seqd knows by other request IDs. The cases that print a DELETE
// statement resemble that, but do not prove it.
func TestPlaceholders(t *testing.T) {
	const stored = "SELECT n::text, n FROM generate_series(1, 3) n"
	for name, c := range map[string]struct {
		requests, documents string
		arePlaceholders     bool
	}{
		"all differ":         {"('k', 'x1', 1), ('k', 'x2', 2), ('k', 'x3', 3)", stored, true},
		"seqd is behind":     {"('k', 'x1', 1), ('k', 'x2', 2)", stored, true},
		"only one differs":   {"('k', 'x2', 2)", stored, false},
		"only one is stored": {"('k', 'x3', 3), ('k', 'x4', 4)", stored, false},
		"first matches":      {"('k', '1', 1), ('k', 'x2', 2), ('k', 'x3', 3)", stored, false},
		"waiting matches":    {"('k', 'x1', 1), ('k', 'x2', 2), ('k', 'w', 4)", stored + " UNION VALUES ('w', NULL::int)", false},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFixture(t, "CREATE SEQUENCE s WITH (retain = 'forever'); "+
				"INSERT INTO sequence_requests SELECT 's'::regclass, * FROM (VALUES "+c.requests+") v")
			l.seqd.Hold()

			for _, gaps := range []Gaps{"", FillGaps, KeepGaps} {
				report := l.run(Options{Resume: true, Gaps: gaps}, documents("s", c.documents),
					"return each request ID exactly as the application passes it")

				text := fmt.Sprint(report.Warnings, report.Results[0].Error)
				if strings.Contains(text, "DELETE") == c.arePlaceholders {
					t.Errorf("with --gaps %q, got %s", gaps, text)
				}
				if report.HoldEnded || (l.paste(report, 0) > 0) != (c.arePlaceholders && gaps == KeepGaps) {
					t.Errorf("with --gaps %q, the output is:\n%s", gaps, l.output(report))
				}
			}

			if c.arePlaceholders {
				l.want("SELECT nextval('s', 'k', 'x1'), nextval('s', 'k', 'new')", "[[1 4]]")
			}
		})
	}
}

// The evidence for placeholders is that of the whole sequence, although each key alone has only one rival.
func TestPlaceholdersAcrossKeys(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s WITH (retain = 'forever'); "+
		"INSERT INTO sequence_requests VALUES ('s', 'a', 'x', 1), ('s', 'b', 'x', 1), ('s', 'c', 'real', 1)")

	const entry = `  s: {keys: gapless, queries-without-key: none, queries: {a: "VALUES ('a', '1', 1), ('b', '1', 1)%s"}}`
	l.run(Options{Gaps: KeepGaps}, fmt.Sprintf(entry, ""), "warning: s: seqd has requests", "their IDs may repeat: s.")
	l.run(Options{Gaps: KeepGaps}, fmt.Sprintf(entry, ", ('c', 'real', 1)"), "(VALUES ('a', 'x', 1), ('b', 'x', 1));")
}

// With --gaps keep, many documents can have the same request ID.
func TestFreedNumberIsListedOnce(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s WITH (retain = 'forever'); INSERT INTO sequence_requests VALUES ('s', 'k', 'x', 1)")
	l.run(Options{Gaps: KeepGaps}, documents("s", "SELECT 'x', generate_series(2, 9)"),
		`The deletion frees the number 1 of key "k", and can leave gaps`)
}
