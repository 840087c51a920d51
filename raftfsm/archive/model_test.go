package archive

import (
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/internal/explore"
)

// This file checks the safety argument of this package in every interleaving of a small world: a primary and its
// asynchronous standby, two processes that each stand for a cluster's leader, and one sequence with a margin of 1. The
// decisions are made by the real history.choose, history.judge, history.stampFor, view.decide and grounds.verdict. The
// steps are in model_steps_test.go.
//
// Three properties must hold:
//   - No value is returned twice, unless one of the risks in docs/guarantee.md has occurred (world.excused).
//   - A cluster that has learned that it is outdated never serves again.
//   - A cluster that is neither a copy nor replaced is never fenced. That includes a restore as a drill, unless the
//     cluster stops writing at that very time, which makes the drill look like a replacement.

// modelLog is what a log, or a record of it, says about a cluster. Indexes count changes, and the time
// advances by two with each append, so that a read can lie between them.
type modelLog struct {
	cluster, mark uint8
	ends          [8]uint8 // The last index of each mark in the history, or 0.
	index, value  uint8
	onHold        bool
}

type modelRecord struct {
	modelLog
	written                 uint8 // This also identifies the record.
	timeline, arrived, owed uint8
	closed                  bool
}

type modelDisk struct {
	modelLog
	phase                     attachment.Phase
	archived, timeline, wrote uint8 // These are as of the last heartbeat.
	covered                   uint8 // The highest value that a restore would skip.
}

type modelProcess struct {
	modelDisk
	up, verified, followed, marked bool
	outdated                       bool // Its disk is a copy, or a restore has replaced it.
	knows                          bool // It has found out.
	at                             int8 // The host that it has chosen, plus one.
	tip, arrived, owed             uint8
}

type modelHost struct {
	up, restarted bool
	timeline      uint8 // 0 for a standby.
	tip           modelRecord
}

type world struct {
	processes        [2]modelProcess
	hosts            [2]modelHost
	backup           modelDisk // A copy of the first disk; zero until it is taken.
	now              uint8
	marks            uint8
	returned         uint16 // Bit n is set once the value n has been returned.
	faults, restarts uint8
	excused          bool
	drill            bool // A drill has restored the archive, and the first process has not appended since.
}

// mistakes are deviations from the design. The model must find the harm of each.
type mistakes struct {
	trustsDisk, usesFirstHost, neverDoubts, forgetsDebt, forgetsSuperseded bool

	// Each of these removes one exception from choice.go.
	trustsAnyAppend, forgetsWriting, readsNoClock, forgetsAbandoned bool
}

type model struct {
	mistakes
	faults, appends uint8    // These limit the world.
	after           []string // The steps with which every trace begins.
}

// These are values of model.after. A drill occurs only there, because it would multiply the number of states.
var (
	aDrill    = []string{"the standby is promoted", drillStep}
	aFailover = []string{
		"the standby is promoted",
		"the first host crashes",
		"the first process reads the archive",
		"the first process appends its log",
	}
)

type step struct {
	world
	what, violation string
}

func originOf(timeline uint8) attachment.Origin {
	return attachment.Origin{System: 1, Timeline: uint64(timeline)}
}

// name returns a letter for a host, a cluster or a mark.
func name(id uint8) string { return "abcdefghijklmnop"[id : id+1] }

// view returns what a survey finds. It fails without a primary.
func (w *world) view() (v view, ok bool) {
	v.copies = make([]candidate, 0, len(w.hosts))
	for i, h := range w.hosts {
		if !h.up {
			v.silent = append(v.silent, name(uint8(i)))
			v.failure = ErrConflict
			continue
		}

		r := h.tip
		c := candidate{
			Place: Place{name(uint8(i)), originOf(h.timeline)}, Age: quietPeriod, Restarted: h.restarted,
			Number:  uint64(r.written),
			archive: "a",
			cluster: name(r.cluster),
			mark:    name(r.mark),
			index:   uint64(r.index),
			stage:   restorable,
			stamp:   stamp{originOf(r.timeline), uint64(r.arrived), uint64(r.owed)},
			written: int64(r.written),
		}

		if r.closed {
			c.stage = closed
			c.mark = ""
		}
		if h.timeline == 0 {
			c.Standby = true
			c.Unwritable = ErrConflict
		}

		v.copies = append(v.copies, c)
	}

	return v, w.hasPrimary()
}

// hasPrimary reports whether a survey succeeds.
func (w *world) hasPrimary() bool {
	return slices.ContainsFunc(w.hosts[:], func(h modelHost) bool { return h.up && h.timeline != 0 })
}

// history returns what a process knows. The parameter "paused" is true if Timeout has passed since its last append. It
// has for an outdated process, because nobody reverts or replaces a cluster so quickly.
func (m model) history(p *modelProcess, paused bool) history {
	h := history{cluster: name(p.cluster), wrote: int64(p.wrote), followed: p.followed, named: true,
		writing: p.followed && !p.outdated && !paused && !m.forgetsWriting,
		State:   attachment.State{Phase: p.phase, ID: "a", Origin: originOf(p.timeline), Archived: uint64(p.archived)}}

	if p.cluster == 1 {
		h.Replaced = name(0)
	}

	for id, end := range p.ends {
		mark := attachment.Mark{ID: name(uint8(id)), End: uint64(end)}
		if uint8(id) == p.mark {
			h.Current = mark
		} else if end != 0 {
			h.Earlier = append(h.Earlier, mark)
		}
	}

	if m.readsNoClock {
		h.wrote = -1
	}
	if m.forgetsAbandoned {
		h.Archived = 0
	}

	return h
}

// explore returns the shortest trace that ends in a violation, if any.
func (m model) explore(t *testing.T) (trace []string) {
	first := modelLog{ends: [8]uint8{1}, index: 1}
	tip := modelRecord{modelLog: first, written: 1, timeline: 1, arrived: 1}
	begin := world{now: 1, hosts: [2]modelHost{{up: true, timeline: 1, tip: tip}, {up: true, tip: tip}}}
	begin.processes[0] = modelProcess{
		modelDisk: modelDisk{first, attachment.Attached, 1, 1, 1, 1},
		up:        true,
		verified:  true,
		followed:  true,
		marked:    true,
		at:        1,
		tip:       1,
		arrived:   1,
	}

	for _, what := range m.after {
		steps := m.next(begin)
		begin = steps[slices.IndexFunc(steps, func(s step) bool { return s.what == what })].world
	}

	parts := func(s *step) (*world, string, string) { return &s.world, s.what, s.violation }
	return explore.Model[world, step]{Next: m.next, Parts: parts}.Explore(t, begin, 20_000_000)
}

func TestModel(t *testing.T) {
	testskip.Sequential(t)
	t.Parallel()

	general := testskip.Size(t, model{faults: 3, appends: 2}, model{faults: 4, appends: 3})
	for _, m := range []model{general, {faults: 5, appends: 3, after: aDrill}} {
		if trace := m.explore(t); trace != nil {
			t.Fatal(strings.Join(slices.Concat(m.after, trace), "\n"))
		}
	}
}

func TestModelFindsMistakes(t *testing.T) {
	testskip.Sequential(t)

	const duplicate, fenced = "is returned again", "is fenced"
	quick := []string{
		"a disk is trusted",
		"the first host is used",
		"a restore never doubts",
		"superseded is not stored",
		"clocks judge a writing leader",
		"no clock is read",
		"any primary will do",
	}
	for name, c := range testskip.NamedCases(t, quick, map[string]struct {
		model
		want string
	}{
		"a disk is trusted":          {model{mistakes{trustsDisk: true}, 1, 1, nil}, duplicate},
		"the first host is used":     {model{mistakes{usesFirstHost: true}, 3, 3, nil}, fenced},
		"a restore never doubts":     {model{mistakes{neverDoubts: true}, 3, 3, nil}, duplicate},
		"one record lifts the doubt": {model{mistakes{forgetsDebt: true}, 3, 4, nil}, duplicate},
		"superseded is not stored":   {model{mistakes{forgetsSuperseded: true}, 5, 1, nil}, "although it knows"},

		"any append is proof":           {model{mistakes{trustsAnyAppend: true}, 3, 2, nil}, duplicate},
		"clocks judge a writing leader": {model{mistakes{forgetsWriting: true}, 2, 1, aDrill}, fenced},
		"no clock is read":              {model{mistakes{readsNoClock: true}, 3, 2, aDrill}, fenced},
		"any primary will do":           {model{mistakes{forgetsAbandoned: true}, 4, 3, aFailover}, fenced},
	}) {
		t.Run(name, func(t *testing.T) {
			trace := c.explore(t)
			t.Log(strings.Join(slices.Concat(c.after, trace), "\n"))
			if trace == nil || !strings.Contains(trace[len(trace)-1], c.want) {
				t.Error("the model has not found the harm")
			}
		})
	}
}
