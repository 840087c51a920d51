package skip

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"seqd/engine"
	"seqd/engine/invariant"
	"seqd/engine/invariant/invarianttest"
	"seqd/engine/sequence"
)

var (
	now       = time.Unix(2e9, 0)
	first     = engine.SequenceID{Database: 1000, Sequence: 2000}
	ascending = sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: math.MaxInt64, Cache: 1}
)

// newStore returns a store with the databases a and b. Each contains the given objects, and the named sequences
// with last as their last_value.
func newStore(t *testing.T, p sequence.Params, last int64, names []string, objects ...engine.Object) *engine.Store {
	t.Helper()

	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	r := engine.NewRestore(1 << 20)
	must(r.Shared(&engine.DatabaseInfo{OID: 1000, Name: "a", Owner: 10}))
	must(r.Shared(&engine.DatabaseInfo{OID: 1001, Name: "b", Owner: 10}))

	for _, db := range []engine.OID{1000, 1001} {
		must(r.In(db, &engine.Schema{OID: 1002, Name: "public"}))
		for i, name := range names {
			id := engine.SequenceID{Database: db, Sequence: first.Sequence + engine.OID(i)}
			must(r.In(db, &engine.Sequence{OID: id.Sequence, Schema: 1002, Name: name, Params: p}))
			must(r.Position(id, engine.Position{
				State:  sequence.State{LastValue: last, IsCalled: true},
				Epoch:  1,
				Serial: 1,
			}))
		}

		for _, o := range objects {
			must(r.In(db, o))
		}
	}

	s, err := r.Store()
	must(err)
	return s
}

func checklist(t *testing.T, r *Report) string {
	t.Helper()
	var b strings.Builder
	if err := r.WriteChecklist(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestSkipOfOneSequence(t *testing.T) {
	upTo := func(limit int64, cycle bool) sequence.Params {
		p := ascending
		p.Max = limit
		p.Cycle = cycle
		return p
	}

	descending := sequence.Params{Type: sequence.BigInt, Start: -1, Increment: -10, Min: -1_000_001, Max: -1, Cache: 1}
	rate := func(perDay, burst, observed uint64) []engine.SequenceRate {
		return []engine.SequenceRate{{ID: first, PerDay: perDay, Burst: burst, Observed: observed}}
	}

	steady := rate(1e6, 1e6, 1e6)
	for _, c := range []struct {
		name   string
		params sequence.Params
		last   int64
		plan   Plan
		age    time.Duration
		want   int64
		reason string
	}{
		{"fresh data", ascending, 1, Plan{Rates: steady}, 0, 2_000_001, ""},
		{"a week old", ascending, 1, Plan{Rates: steady}, 7 * day, 16_000_001, ""},
		{"clock is earlier", ascending, 1, Plan{Rates: steady}, -time.Hour, 4_000_001, ""},
		{"quiet, beside a large range", ascending, 1, Plan{Rates: rate(5, 5, 1e6), Largest: 1e9}, day, 4097, ""},
		{"short history", ascending, 1, Plan{Rates: rate(1e6, 0, 60)}, day, 2_000_001, "short_history"},
		{"no rate", ascending, 1, Plan{Largest: 33}, day, 4097, "no_rate"},
		{"no rate, no reservation", ascending, 1, Plan{}, day, 524_289, "no_rate"},
		{"no rate, beside a large range", upTo(math.MaxInt32, false), 1, Plan{Largest: 1e9}, day, 524_289, "no_rate"},
		{"no rate, after a large range", ascending, 3e9, Plan{Largest: 1e9}, day, 7e9, "no_rate"},
		{"capped", upTo(1_000_001, false), 1, Plan{Rates: steady}, day, 500_001, "capped"},
		{"room for the minimum", upTo(5000, false), 1, Plan{Rates: steady}, day, 4097, "capped"},
		{"no room for the minimum", upTo(4097, false), 1, Plan{Rates: steady}, day, 2049, "capped"},
		{"one value left", upTo(100, false), 99, Plan{}, day, 99, "capped"},
		{"already exhausted", upTo(100, false), 100, Plan{}, day, 100, "exhausted"},
		{"overflow", ascending, 1, Plan{Rates: rate(1<<63, 1<<63, 1e6)}, 9000 * day, 1 << 62, "capped"},
		{"descending", descending, -1, Plan{Rates: rate(5000, 0, 1e6)}, day, -100_001, ""},
		{"descending, capped", descending, -1, Plan{Rates: steady}, day, -500_001, "capped"},
		{"cycle", upTo(101, true), 90, Plan{Rates: steady}, day, 39, "cycle"},
		{"--skip", ascending, 1, Plan{Steps: new(uint64(5e6)), Rates: steady}, day, 5_000_001, ""},
		{"--skip 0", ascending, 1, Plan{Steps: new(uint64(0)), Rates: steady}, day, 1, "below_estimate"},
		{"--skip is not capped", upTo(100, false), 1, Plan{Steps: new(uint64(500))}, day, 100, "exhausted"},
	} {
		s := newStore(t, c.params, c.last, []string{"s"})
		c.plan.Written = now.Add(-c.age)
		c.plan.Now = now
		r := c.plan.Apply(s, 9)
		reason := ""
		if before, _, listed := strings.Cut(checklist(t, r), "\ta\tpublic.s\t"); listed {
			reason = before[strings.LastIndex(before, "\n")+1:]
		}
		if pos, _ := s.Position(first); pos.State.LastValue != c.want || reason != c.reason {
			t.Errorf("%s: last_value %d, reason %q; want %d, %q", c.name, pos.State.LastValue, reason, c.want, c.reason)
		}
		if strings.Contains(r.String(), "WARNING") != (c.age < 0) {
			t.Errorf("%s:\n%s", c.name, r)
		}
	}
}

func TestDatabasesHaveTheirOwnRates(t *testing.T) {
	s := newStore(t, ascending, 1, []string{"s"})
	r := Plan{Rates: []engine.SequenceRate{{ID: first, Burst: 1e6}}, Largest: 33}.Apply(s, 9)
	pos, _ := s.Position(engine.SequenceID{Database: 1001, Sequence: first.Sequence})
	if pos.State.LastValue != 4097 || r.Most != 2e6 {
		t.Errorf("the sequence of database b is at %+v:\n%s", pos, r)
	}
}

func TestSkipFitsTheColumn(t *testing.T) {
	const smallint = 21
	table := &engine.Table{
		OID:    5000,
		Schema: 1002,
		Name:   "t",
		Columns: []engine.Column{
			{
				Name:   "id",
				Type:   smallint,
				Typmod: -1,
				Default: &engine.Default{
					OID:       5001,
					Pieces:    []string{"nextval(", ")"},
					Sequences: []engine.OID{first.Sequence},
				},
			},
		},
	}
	if r := (Plan{}).Apply(newStore(t, ascending, 1, []string{"s"}, table), 9); r.Most != 32766/2 {
		t.Error(r)
	}
}

func TestReport(t *testing.T) {
	names := []string{"evil\x1b[2J\n\t\u202e\\\""}
	for i := range 999 {
		names = append(names, fmt.Sprint("s", i))
	}

	table := &engine.Table{OID: 5000, Schema: 1002, Name: "Counters"}
	cycling := ascending
	cycling.Cycle = true
	s := newStore(t, cycling, 1, names, table, (&engine.WorkerID{Number: engine.LastToken, Token: 1}).Object())
	r := Plan{Written: now.Add(-time.Hour), Now: now}.Apply(s, 9)
	text := r.String()
	for _, want := range []string{
		"1h0m0s",
		"Advanced 2000 sequences by 524288 values",
		" and 1997 more",
		`b: public."Counters"`,
		"worker IDs",
		`a: public.U&"evil\+00001B[2J\+00000A\+000009\+00202E\+00005C"""; `,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %s in:\n%s", want, text)
		}
	}

	printed := strings.Count(text, "\n")
	listed := strings.Count(checklist(t, r), "\n")
	if printed > 7 || listed != 1+2000+2 {
		t.Errorf("%d lines are printed, and the checklist has %d", printed, listed)
	}
}

func TestSkipBackStopsTheProcess(t *testing.T) {
	p := sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: 1000, Cache: 1}
	names := []string{"orders"}
	details := invarianttest.Stops(t, invariant.NeverBack, func() {
		assertForward(newStore(t, p, 100, names), newStore(t, p, 99, names))
	})
	if !strings.Contains(details, `"orders"`) || !strings.Contains(details, "LastValue:99") {
		t.Errorf("the message %q does not name the sequence and its position", details)
	}
}
