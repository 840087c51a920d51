package simcluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"

	"seqd/engine"
	"seqd/engine/sequence"
)

// These tests validate the checks with minimal histories, each of which has one violation.

// script is a handwritten history of sequential requests on one sequence.
type script struct {
	q    *seq
	list []*operation
}

func newScript(cache int64) *script {
	return &script{q: &seq{name: "s", id: engine.SequenceID{Database: 5, Sequence: 77}, params: plain(cache)}}
}

func (t *script) add(o *operation) *operation {
	o.seq = t.q
	o.session = "x"
	o.outcome = done
	o.call = int64(2 * len(t.list))
	o.ret = int64(2*len(t.list) + 1)
	t.list = append(t.list, o)
	return o
}

func (t *script) next(v int64, epoch uint64) *operation {
	return t.add(&operation{kind: next, value: v, block: sequence.Block{First: v, Last: v, Increment: 1}, epoch: epoch})
}

func (t *script) set(v int64, epoch uint64) *operation {
	t.q.sets = true
	return t.add(&operation{kind: set, state: sequence.State{LastValue: v, IsCalled: true}, epoch: epoch})
}

// block adds a swap that has taken the values from first to last.
func (t *script) block(first, last int64, epoch uint64) {
	t.q.compares = true
	t.next(first, epoch).block.Last = last
}

// compare adds a successful comparison that claims the values between two positions. If they are equal, it is a peek.
func (t *script) compare(from, to int64, epoch uint64) *operation {
	t.q.compares = true
	o := t.add(&operation{kind: compare, state: sequence.State{LastValue: to, IsCalled: to > from}, epoch: epoch})
	o.comparison.From = sequence.State{LastValue: from, LogCount: o.call, IsCalled: true}
	if to > from {
		o.block = sequence.Block{First: from + 1, Last: to, Increment: 1}
	}
	return o
}

func (t *script) read(v int64, epoch uint64) *operation {
	return t.add(&operation{kind: read, state: sequence.State{LastValue: v, IsCalled: true}, epoch: epoch})
}

// audit returns the violations that the audit finds, assuming a log that executed every acknowledged request.
func (t *script) audit(change func(*executed)) string {
	x := &executed{
		sets:     map[string]int{},
		reserved: map[rangeKey][]sequence.Block{},
		sessions: map[engine.SequenceID]map[uint64]bool{t.q.id: {2: true}},
	}
	for _, o := range t.list {
		x.reserved[rangeKey{t.q.id, o.epoch}] = []sequence.Block{{First: 1, Last: 1 << 40, Increment: 1}}
		if o.kind == set {
			x.sets[setKey(set, t.q.id, o.state)] = 1
		}
		if o.kind == compare {
			x.sets[comparisonKey(o.comparison)] = 1
		}
	}

	if change != nil {
		change(x)
	}

	var found []string
	a := &audit{
		list: t.list,
		log:  x,
		fail: func(text string, args ...any) { found = append(found, fmt.Sprintf(text, args...)) },
	}
	a.run(&cluster{prelogMax: 50})
	return strings.Join(found, "; ")
}

func (t *script) linear() bool { return checkLinear(t.list, t.q, nil) == porcupine.Ok }

func TestAuditor(t *testing.T) {
	for _, x := range []struct {
		want string // Substring of the expected violation; empty if there is none.
		tell func(*script)
		log  func(*executed)
	}{
		{"", func(t *script) {
			t.next(1, 5)
			t.next(2, 5)
			t.set(1, 9)
			t.next(2, 9)
			t.read(2, 9)
		}, nil},
		{"twice", func(t *script) {
			t.next(1, 5)
			t.next(1, 5)
		}, nil},
		{"out of order", func(t *script) {
			t.next(2, 5)
			t.next(1, 5)
		}, nil},
		{"out of order", func(t *script) {
			t.next(2, 5)
			t.read(1, 5)
		}, nil},
		{"out of order", func(t *script) {
			t.set(7, 9)
			t.read(1, 5)
		}, nil},
		{"void", func(t *script) {
			t.next(1, 5).cached = true
			t.set(9, 9)
			t.next(2, 5).cached = true
		}, nil},
		{"dropped", func(t *script) {
			t.add(&operation{kind: drop})
			t.next(1, 5)
		},
			func(x *executed) { x.sets["drop s"] = 1 }},
		{"out of bounds", func(t *script) {
			t.q.params.Max = 3
			t.next(4, 5)
		}, nil},
		{"not reserved", func(t *script) { t.next(4, 5) }, func(x *executed) { clear(x.reserved) }},
		{"executed 2 times", func(t *script) { t.set(4, 5) }, func(x *executed) {
			for k := range x.sets {
				x.sets[k] = 2
			}
		}},
		{"executed 0 times", func(t *script) { t.set(4, 5) }, func(x *executed) { clear(x.sets) }},
		{"executed 1 times", func(t *script) { t.set(4, 5).outcome = refused }, nil},
		{"", func(t *script) {
			o := t.set(4, 5)
			o.outcome = unknown
			o.ret = forever
		}, nil},
		{"", func(t *script) {
			t.next(1, 5).givenBack = true
			t.compare(1, 1, 6)
			t.block(1, 10, 6)
			t.compare(10, 20, 7)
			t.next(21, 7)
		}, nil},
		{"twice", func(t *script) {
			t.block(1, 10, 5)
			t.next(10, 6)
		}, nil},
		{"twice", func(t *script) {
			t.next(2, 5)
			t.compare(1, 10, 6)
		}, nil},
		{"not reserved", func(t *script) { t.block(1, 1<<41, 5) }, nil},
		{"executed 1 times", func(t *script) { t.compare(1, 10, 6).outcome = refused }, nil},
		{"lost", func(t *script) {
			t.next(1, 5)
			t.next(1000, 5)
		}, nil},
	} {
		story := newScript(1)
		x.tell(story)
		if got := story.audit(x.log); (x.want == "") != (got == "") || !strings.Contains(got, x.want) {
			t.Errorf("want %q, found %q in\n%v", x.want, got, story.list)
		}
	}
}

func TestLinearizability(t *testing.T) {
	for _, x := range []struct {
		want bool
		tell func(*script)
	}{
		{true, func(t *script) {
			t.next(1, 0)
			t.next(5, 0)
			t.set(2, 0)
			t.next(3, 0)
			t.read(3, 0)
		}},
		{true, func(t *script) {
			t.next(1, 0)
			t.read(33, 0)
			t.next(34, 0)
		}}, // Values skipped by a crash.
		{false, func(t *script) {
			t.next(2, 0)
			t.next(1, 0)
		}},
		{false, func(t *script) {
			t.set(100, 0)
			t.next(7, 0)
		}},
		{false, func(t *script) {
			t.next(7, 0)
			t.read(6, 0)
		}},
		{true, func(t *script) {
			t.block(1, 10, 0)
			t.compare(10, 10, 0)
			t.next(10, 0)
			t.compare(1, 5, 0).comparison.Forward = true
		}},
		{false, func(t *script) {
			t.block(1, 10, 0)
			t.next(10, 0)
		}},
		{false, func(t *script) {
			t.next(2, 0)
			t.compare(1, 10, 0)
		}},
		{false, func(t *script) {
			t.next(9, 0)
			t.compare(1, 5, 0).comparison.Forward = true
			t.next(6, 0)
		}},
		// A setval with an unknown outcome may take effect at any later time, or never.
		{true, func(t *script) {
			t.next(9, 0)
			t.lost(1)
			t.next(2, 0)
		}},
		{true, func(t *script) {
			t.next(9, 0)
			t.lost(1)
			t.next(10, 0)
			t.next(2, 0)
		}},
		{true, func(t *script) {
			t.next(9, 0)
			t.lost(1)
			t.next(10, 0)
		}},
		{false, func(t *script) {
			t.next(9, 0)
			t.next(2, 0)
			t.lost(1)
		}},
		{false, func(t *script) {
			t.next(9, 0)
			t.lost(1)
			t.next(2, 0)
			t.next(10, 0)
			t.next(3, 0)
		}},
	} {
		story := newScript(1)
		x.tell(story)
		if got := story.linear(); got != x.want {
			t.Errorf("linearizable: %v, of\n%v", got, story.list)
		}
	}
}

func (t *script) lost(v int64) {
	o := t.set(v, 0)
	o.outcome = unknown
	o.ret = forever
}
