package engine

import (
	"math"
	"testing"

	"seqd/engine/sequence"
)

// alteredSequence applies changes to an Alterations as a node does. It starts at 10, with the epoch and version 1.
type alteredSequence struct {
	Alterations
	def   Sequence
	index uint64
}

func newAlteredSequence() *alteredSequence {
	params := sequence.Params{Start: 1, Increment: 1, Min: 1, Max: math.MaxInt64, Cache: 1}
	return &alteredSequence{def: Sequence{Name: "s", Params: params, Version: 1}, index: 1}
}

// write commits a PutSequence. It starts an epoch unless the position is 0.
func (s *alteredSequence) write(w PutSequence, position int64, change func(*Sequence)) {
	s.index++
	w.Sequence, w.Expect = s.def, s.def.Version
	change(&w.Sequence)

	e := &Effect{Kind: EffectChanged}
	if position != 0 {
		e = &Effect{Kind: EffectReset, State: sequence.State{LastValue: position, IsCalled: true}}
	}
	if w.Alters(&s.def, e) {
		s.Altered(s.index, &s.def, &w, e)
	}

	s.def = w.Sequence
	s.def.Version = s.index
}

func (s *alteredSequence) alter(change func(*sequence.Params)) {
	s.write(PutSequence{Move: MoveNone}, 10, func(seq *Sequence) { change(&seq.Params) })
}

func (s *alteredSequence) cache() { s.alter(func(p *sequence.Params) { p.Cache++ }) }

func (s *alteredSequence) restart(at int64) {
	s.write(PutSequence{Move: MoveTo}, at, func(*Sequence) {})
}

func (s *alteredSequence) setval(to int64, locked bool) {
	s.index++
	s.PositionSet(s.index, sequence.State{LastValue: to, IsCalled: true}, locked)
}

func (s *alteredSequence) reserve(first, last int64) {
	s.Reserved(sequence.Block{First: first, Last: last, Increment: 1})
}

// TestOvertaking checks the verdict on the value 5, which a transaction has received before the changes.
func TestOvertaking(t *testing.T) {
	type S = *alteredSequence
	rename := func(s S) { s.write(PutSequence{}, 0, func(seq *Sequence) { seq.Name += "x" }) }
	grant := func(s S) { s.write(PutSequence{}, 0, func(*Sequence) {}) }

	var (
		harmless = Overtaking{Altered: true}
		set      = Overtaking{Altered: true, Set: true}
		repeats  = Overtaking{Altered: true, Repeats: true}
		both     = Overtaking{Altered: true, Set: true, Repeats: true}
	)

	for name, test := range map[string]struct {
		changes func(S)
		want    Overtaking
	}{
		"setval":                 {func(s S) { s.setval(1, false) }, Overtaking{}},
		"GRANT and setval":       {func(s S) { grant(s); s.setval(1, false) }, Overtaking{}},
		"CACHE":                  {func(s S) { s.cache(); s.reserve(11, 99) }, harmless},
		"setval, then CACHE":     {func(s S) { s.setval(1, false); s.cache() }, harmless},
		"CACHE, higher setval":   {func(s S) { s.cache(); s.setval(5, false) }, harmless},
		"CACHE, lower setval":    {func(s S) { s.cache(); s.setval(4, false) }, repeats},
		"RENAME, lower setval":   {func(s S) { rename(s); s.setval(4, false) }, repeats},
		"setval under a lock":    {func(s S) { s.setval(4, true) }, both},
		"RESTART ahead":          {func(s S) { s.restart(50); s.reserve(51, 99) }, set},
		"RESTART behind":         {func(s S) { s.restart(1) }, both},
		"back and forth":         {func(s S) { s.restart(1); s.restart(50) }, set},
		"back, used, and forth":  {func(s S) { s.restart(1); s.reserve(2, 34); s.setval(50, false) }, both},
		"reversed":               {func(s S) { s.alter(func(p *sequence.Params) { p.Increment = -1 }) }, repeats},
		"reversed, other series": {func(s S) { s.alter(func(p *sequence.Params) { p.Increment = -2 }) }, harmless},
		"wraps at once":          {func(s S) { s.alter(func(p *sequence.Params) { p.Max, p.Cycle = 10, true }) }, repeats},
		"wraps much later":       {func(s S) { s.alter(func(p *sequence.Params) { p.Cycle = true }) }, harmless},

		"renumbered in one transaction": {func(s S) {
			s.write(PutSequence{Move: MoveTo, Allocated: sequence.Block{First: 1, Last: 9, Increment: 1}}, 9,
				func(*Sequence) {})
		}, both},

		"shuffled": {func(s S) {
			s.write(PutSequence{Move: MoveNone}, 10, func(seq *Sequence) {
				seq.Options = &LabelOptions{Values: ShuffledValues, Secret: [16]byte{1}}
			})
		}, repeats},

		"many harmless ones": {func(s S) {
			for range 3 * maxAlterations {
				s.cache()
			}
		}, harmless},

		"forgotten by many later ones": {func(s S) {
			s.restart(1)
			s.reserve(2, 34)
			s.setval(50, false)
			for range 3 * maxAlterations {
				s.restart(50)
			}
		}, both},

		"snapshot with a setval": {func(s S) { s.Missed(&s.def, &s.def, 1, Position{Epoch: 7}) }, Overtaking{}},
		"snapshot with an ALTER": {func(s S) {
			s.Missed(&s.def, &Sequence{Version: 7}, 1, Position{State: sequence.State{LastValue: 50, IsCalled: true}, Epoch: 7})
		}, both},
	} {
		s := newAlteredSequence()
		test.changes(s)

		r := Receipt{Values: sequence.Block{First: 5, Last: 5, Increment: 1}, Epoch: 1, Version: 1}
		if got := s.Since(r, s.def.Params); got != test.want || len(s.list) > maxAlterations {
			t.Errorf("%s: got %+v, want %+v; %d entries", name, got, test.want, len(s.list))
		}
	}
}

// TestEarlierAlterationsDoNotCount checks that a setval is not blamed on an ALTER SEQUENCE that precedes the receipt.
func TestEarlierAlterationsDoNotCount(t *testing.T) {
	s := newAlteredSequence()
	s.restart(1)
	r := Receipt{Values: sequence.Block{First: 5, Last: 5, Increment: 1}, Epoch: s.index}

	s.write(PutSequence{}, 0, func(seq *Sequence) { seq.Name = "renamed" })
	r.Version = s.def.Version

	s.setval(1, false)
	if got := s.Since(r, s.def.Params); got != (Overtaking{}) {
		t.Errorf("got %+v", got)
	}
}

// TestMergedAlterationsDoNotCountForLaterReceipts merges a RESTART into a rename, which has started no epoch.
func TestMergedAlterationsDoNotCountForLaterReceipts(t *testing.T) {
	s := newAlteredSequence()
	s.restart(1)
	r := Receipt{Values: sequence.Block{First: 5, Last: 5, Increment: 1}, Epoch: s.index}

	for range maxAlterations {
		s.write(PutSequence{}, 0, func(seq *Sequence) { seq.Name += "x" })
	}
	r.Version = s.def.Version

	if got := s.Since(r, s.def.Params); got != (Overtaking{}) {
		t.Errorf("got %+v", got)
	}
}

func TestCompactedAlterations(t *testing.T) {
	s := newAlteredSequence()
	receipt := func() Receipt {
		return Receipt{Values: sequence.Block{First: 5, Last: 5, Increment: 1}, Epoch: s.index, Version: s.def.Version}
	}
	rename := func() { s.write(PutSequence{}, 0, func(seq *Sequence) { seq.Name += "x" }) }

	beforeRestart := receipt()
	s.restart(1)
	s.reserve(2, 34)
	beforeLast := receipt()
	rename()
	// The values are from a cache, so the transaction has seen the rename, but not the epoch.
	beforeRestart.Version = s.def.Version
	beforeLast.Version = s.def.Version
	s.cache()

	s.Compact()
	want := Overtaking{Altered: true, Set: true, Repeats: true}
	if got := s.Since(beforeRestart, s.def.Params); got != want {
		t.Errorf("before the RESTART: got %+v, want %+v", got, want)
	}
	if got, want := s.Since(beforeLast, s.def.Params), (Overtaking{Altered: true}); got != want {
		t.Errorf("before the higher CACHE: got %+v, want %+v", got, want)
	}
	if len(s.list) != compactAlterations {
		t.Errorf("%d entries are left", len(s.list))
	}
}
