package attachment

import (
	"math"
	"math/rand/v2"
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
)

// history is a log of one sequence, with the position at which a restore from each index would continue.
type history struct {
	State
	db       engine.Database
	seq      engine.Sequence
	pos      engine.Position
	restores []restore
}

type restore struct {
	at    sequence.State
	epoch uint64
}

func newHistory(p sequence.Params, options *engine.LabelOptions, margin uint64) *history {
	h := &history{Phase: Attached, Margin: margin, seq: engine.Sequence{Params: p, Options: options}}
	h.pos.State.LastValue = p.Start
	h.log()
	return h
}

func (h *history) next() uint64 { return uint64(len(h.restores)) }

func (h *history) log() {
	steps := Steps(&h.seq, h.pos.State, h.Margin, h.Heartbeat.Time)
	h.restores = append(h.restores, restore{sequence.Skip(h.seq.Params, h.pos.State, steps), h.pos.Epoch})
}

func (h *history) reserve(n uint64) {
	if b, at, err := sequence.Reserve(h.seq.Params, h.pos.State, n); err == nil {
		h.pos.State = at
		h.Executed(h.next(), &engine.Reserve{}, false, engine.Result{Effects: []engine.Effect{{
			Kind:  engine.EffectReserved,
			Epoch: h.pos.Epoch,
			Block: b,
		}}})
	}
	h.log()
}

func (h *history) heartbeat(millis int64) {
	h.Apply(h.next(), 1, &Note{Kind: NoteHeartbeat, Heartbeat: Heartbeat{Time: millis}})
	h.log()
}

func (h *history) cover() Cover {
	defined := engine.Redefinitions{Unlisted: math.MaxUint64}.Defined(&h.db, engine.ClassRelation, 0, h.seq.Version)
	return h.Cover(engine.SequenceID{}, &h.seq, h.pos, defined, h.Archived)
}

var bigint = sequence.Params{Start: 1, Increment: 1, Min: 1, Max: math.MaxInt64}

// Whichever index a restore starts from, it continues after all values that were ever covered.
func TestRestorePassesCoveredValues(t *testing.T) {
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		p := sequence.Params{Start: 1, Increment: []int64{1, 7, -3}[r.IntN(3)], Min: -1 << 21, Max: 1 << 21}
		var options *engine.LabelOptions
		if p.Increment > 0 && seed%2 == 0 {
			options = &engine.LabelOptions{Values: engine.TimeValues, Shift: 2}
			p.Start = 4 * Window.Milliseconds()
		}

		h := newHistory(p, options, []uint64{0, 50, 1 << 40}[r.IntN(3)])
		var returned *sequence.State
		for step := range 100 {
			switch r.IntN(8) {
			case 0:
				h.Archived += r.Uint64N(h.next() - h.Archived)
			case 1, 2:
				h.heartbeat(1 + r.Int64N(3000))
			case 3:
				if returned != nil { // A release.
					h.pos.State = *returned
				}
				if r.IntN(4) == 0 { // A setval.
					h.pos = engine.Position{State: sequence.State{LastValue: p.Start + r.Int64N(9000)}, Epoch: h.next()}
					returned = nil
				}
				h.log()
			default:
				before := h.pos.State
				h.reserve(1 + r.Uint64N(400))
				if n, excess := sequence.Skipped(p, before, h.pos.State), h.cover().Excess; excess < n {
					returned = new(sequence.Skip(p, before, n-excess))
				}
			}

			for _, from := range h.restores[h.Archived:] {
				if returned != nil && (from.epoch != h.pos.Epoch || sequence.Skipped(p, from.at, *returned) > 0) {
					t.Fatalf("seed %d, step %d: returned %+v in epoch %d, but a restore finds %+v",
						seed, step, *returned, h.pos.Epoch, from)
				}
			}
		}
	}
}

func TestWholeMarginIsUsable(t *testing.T) {
	for _, cycle := range []bool{false, true} {
		h := newHistory(bigint, nil, 1000)
		h.seq.Params.Cycle = cycle
		h.reserve(5000)
		h.Archived = h.next() - 1

		for range 99 {
			h.reserve(10)
		}

		if c := h.cover(); c.Excess != 0 || c.Left != 10 {
			t.Errorf("cycle=%t, within the margin: %+v", cycle, c)
		}

		h.reserve(15)
		if h.cover().Excess != 5 {
			t.Errorf("cycle=%t, beyond the margin: %+v", cycle, h.cover())
		}

		h.Archived = h.next() - 1
		h.heartbeat(1)
		if len(h.Debts) != 0 {
			t.Errorf("archived debts remain: %v", h.Debts)
		}
	}
}

func TestUnarchivedChangeCoversNothing(t *testing.T) {
	for name, index := range map[string]func(*history) *uint64{
		"attach":   func(h *history) *uint64 { return &h.Since },
		"template": func(h *history) *uint64 { return &h.db.Version },
		"alter":    func(h *history) *uint64 { return &h.seq.Version },
		"setval":   func(h *history) *uint64 { return &h.pos.Epoch },
	} {
		h := newHistory(bigint, nil, 1000)
		*index(h) = h.next()
		h.log()
		h.reserve(1)

		if h.cover().Excess != Unbounded {
			t.Errorf("unarchived %s: %+v", name, h.cover())
		}

		h.Archived = *index(h)
		if h.cover().Excess != 0 {
			t.Errorf("archived %s: %+v", name, h.cover())
		}
	}
}
