package advance

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"seqd/engine/sequence"
)

// keyModel is seqd's state for one key, named "k".
type keyModel struct {
	params   sequence.Params
	last     map[string]int64 // empty until the key exists
	requests map[string]int64
	gaps     []int64 // the numbers that the last plan would confirm
}

func newKeyModel(r *rand.Rand) *keyModel {
	p := sequence.Params{Increment: []int64{1, 1, -1, 3, -2}[r.IntN(5)], Min: math.MinInt64, Max: math.MaxInt64}
	p.Start = []int64{0, 7, math.MaxInt64 - 200, math.MinInt64 + 200}[r.IntN(4)]
	return &keyModel{params: p, last: map[string]int64{}, requests: map[string]int64{}}
}

func (m *keyModel) clone() *keyModel {
	return &keyModel{params: m.params, last: maps.Clone(m.last), requests: maps.Clone(m.requests)}
}

func (m *keyModel) nextval(request string) int64 {
	if value, known := m.requests[request]; known {
		return value
	}

	value := m.params.Start
	if last, exists := m.last["k"]; exists {
		value = last + m.params.Increment
	}

	m.load(record{Request: request, Number: value})
	return value
}

func (m *keyModel) load(r record) {
	if last, exists := m.last["k"]; !exists || (r.Number > last) == (m.params.Increment > 0) {
		m.last["k"] = r.Number
	}
	if r.Request != "" {
		m.requests[r.Request] = r.Number
	}
}

// plan returns what a run would load for the records, and the number of keys that are ahead.
func (m *keyModel) plan(records []record, check bool) (loads []record, ahead int64, err error) {
	c := &comparison{Findings: &Findings{}, params: m.params, gaps: FillGaps, suspended: true}
	m.gaps = nil
	c.noteGap = func(gap record) error {
		m.gaps = append(m.gaps, gap.Number)
		return nil
	}

	if !check {
		c.load = func(r record) error {
			loads = append(loads, r)
			return nil
		}
	}

	for _, r := range slices.SortedFunc(slices.Values(records), keyedQueries{params: m.params}.compare) {
		err = errors.Join(err, c.startKey(r, m.last))
		if allocated, known := m.requests[r.Request]; r.Request != "" {
			err = errors.Join(err, c.addDocument(r, allocated, known))
		} else {
			err = errors.Join(err, c.addCounter(r))
		}
	}

	if !check {
		err = errors.Join(err, c.endKey(true))
	}
	if c.passedGaps.count > 0 {
		err = errors.Join(err, errors.New(c.passedGaps.String()))
	}

	return loads, c.Ahead, errors.Join(err, c.contradictions.first)
}

// gapsOf returns the numbers before the furthest stored one that no document has, in the order of the sequence.
func gapsOf(documents []record, p sequence.Params) (gaps []int64) {
	stored := map[int64]bool{}
	for _, d := range documents {
		if d.Numbered {
			stored[d.Number] = true
		}
	}

	for number := p.Start; len(stored) > 0; number += p.Increment {
		if !stored[number] {
			gaps = append(gaps, number)
		}
		delete(stored, number)
	}

	return gaps
}

// TestGaplessAfterInterruptedRuns restores a random backup, and interrupts the loading at random points. Every
// document's retry must then return its stored number, and all numbers together must have no gap. Each run must
// confirm every gap, whichever run has filled it.
func TestGaplessAfterInterruptedRuns(t *testing.T) {
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		live := newKeyModel(r)
		restored := live.clone()
		documents := make([]record, 1+r.IntN(12))
		backupAfter := r.IntN(len(documents) + 1)
		for i, name := range r.Perm(len(documents)) {
			d := record{Key: "k", Request: fmt.Sprint("d", name)}
			if state := r.IntN(4); state > 0 { // The number is allocated, and usually stored.
				if number := live.nextval(d.Request); state > 1 {
					d.Number = number
					d.Numbered = true
				}
			}

			documents[i] = d
			if i < backupAfter {
				restored = live.clone()
			}
		}

		for run := range 4 {
			loads, _, err := restored.plan(documents, false)
			if err != nil || (run == 3 && loads != nil) {
				t.Fatalf("seed %d, run %d: %v, %v", seed, run, loads, err)
			}
			if want := gapsOf(documents, live.params); !slices.Equal(restored.gaps, want) {
				t.Fatalf("seed %d, run %d: the gaps %v would be confirmed, want %v", seed, run, restored.gaps, want)
			}

			if run < 2 {
				loads = loads[:r.IntN(len(loads)+1)]
			}

			for _, load := range loads {
				restored.load(load)
			}
		}

		steps := map[int64]bool{}
		for _, d := range documents {
			number := restored.nextval(d.Request)
			step := (number - live.params.Start) / live.params.Increment
			if (d.Numbered && number != d.Number) || steps[step] || step >= int64(len(documents)) {
				t.Fatalf("seed %d: %+v receives %d, in %+v", seed, d, number, documents)
			}
			steps[step] = true
		}
	}
}

// TestCountersPassEveryNumber checks that a key continues with its first own value after all stored numbers, and that a
// check reports it exactly if it would return one of them.
func TestCountersPassEveryNumber(t *testing.T) {
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		m := newKeyModel(r)
		for range r.IntN(3) * r.IntN(10) {
			m.nextval("")
		}

		stored := make([]record, 1+r.IntN(3))
		for i := range stored {
			stored[i] = record{Key: "k", Number: m.params.Start + r.Int64N(61) - 30, Numbered: true}
		}

		var want int64
		repeats := false
		future := m.clone()
		for passed := false; !passed; {
			want = future.nextval("")
			repeats = repeats || slices.ContainsFunc(stored, func(s record) bool { return s.Number == want })
			passed = !slices.ContainsFunc(stored, func(s record) bool {
				return s.Number == want || (s.Number > want) == (m.params.Increment > 0)
			})
		}

		if _, ahead, err := m.plan(stored, true); err != nil || (ahead > 0) != repeats {
			t.Fatalf("seed %d: the check reports %d, %v for %+v and %v", seed, ahead, err, m, stored)
		}

		loads, _, err := m.plan(stored, false)
		for _, load := range loads {
			m.load(load)
		}

		if got := m.nextval(""); err != nil || got != want {
			t.Fatalf("seed %d: got %d, %v; want %d after %v", seed, got, err, want, stored)
		}
	}
}

func TestChangesKeepTheirOrder(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	var s spool
	defer s.close()

	jobs := []*changes{{spool: &s}, {spool: &s}}
	for n := range int64(2*batchSize + 7) {
		for i, c := range jobs {
			if err := c.add(record{Key: fmt.Sprint(i), Number: n}); err != nil {
				t.Fatal(err)
			}
		}
	}

	for i, c := range jobs {
		if err := c.flush(); err != nil {
			t.Fatal(err)
		}

		var next int64
		err := c.each(func(batch []record) error {
			for _, r := range batch {
				if r != (record{Key: fmt.Sprint(i), Number: next}) {
					return fmt.Errorf("got %v at position %d", r, next)
				}
				next++
			}
			return nil
		})
		if err != nil || next != 2*batchSize+7 {
			t.Errorf("read %d records: %v", next, err)
		}
	}
}

// A recovered node has logged the requests "x" and "y", but its cluster gave their numbers to other documents.
func TestContradictedRequestsAreListedTogether(t *testing.T) {
	p := sequence.Params{Start: 1, Increment: 1, Min: 1, Max: 100}
	m := &keyModel{params: p, last: map[string]int64{}, requests: map[string]int64{}}
	for _, request := range []string{"a", "x", "y's", "z"} {
		m.nextval(request)
	}

	documents := []record{
		{"k", "x", 0, false},
		{"k", "z", 0, false},
		{"k", "a", 1, true},
		{"k", "b", 2, true},
		{"k", "c", 3, true},
		{"k", "y's", 5, true},
	}

	c := &comparison{Findings: &Findings{}, params: m.params}
	for _, r := range documents {
		allocated, known := m.requests[r.Request]
		if err := errors.Join(c.startKey(r, m.last), c.addDocument(r, allocated, known)); err != nil {
			t.Fatal(err)
		}
	}

	const want = "DELETE FROM t WHERE sequence = s AND (key, request, value) IN (VALUES ('k', 'x', 2), ('k', 'y''s', 3));"
	if err := c.contradictions.err("t", "s"); err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Fatalf("got %v", err)
	}

	delete(m.requests, "x")
	delete(m.requests, "y's")
	if _, _, err := m.plan(documents, false); err != nil {
		t.Errorf("after the statement: %v", err)
	}
}
