package query

import (
	"slices"

	"seqd/server/sql/budget"
	"seqd/server/sql/function"
	"seqd/server/sql/pgtypes"
)

// group is the state of one group during aggregation.
type group struct {
	slots []value // The group's first row.
	set   int
	keys  []value
	accs  []function.Accumulator
	aggs  []value
}

// groupRows collects the groups, then yields them in the order of their keys.
type groupRows struct {
	in     tableIterator
	q      *query
	f      *frame
	groups []*group
	byKey  map[string]*group
	key    []byte
	share  budget.Share
	read   bool
	at     int
}

func newGroupRows(in tableIterator, q *query, f *frame) *groupRows {
	return &groupRows{in: in, q: q, f: f, share: f.memory.Share()}
}

func (it *groupRows) next() (bool, error) {
	if !it.read {
		it.read = true
		if err := it.fill(); err != nil {
			return false, err
		}
	}

	for it.at < len(it.groups) {
		g := it.groups[it.at]
		it.groups[it.at] = nil
		it.at++
		copy(it.f.row, g.slots)
		it.f.groups = g.keys
		it.f.aggs = g.aggs

		if it.q.group.having != nil {
			v, err := it.q.group.having.eval(it.f)
			if err != nil {
				return false, err
			}
			if !v.Bool() {
				continue
			}
		}

		return true, nil
	}

	return false, nil
}

func (it *groupRows) fill() error {
	gr := it.q.group
	it.byKey = map[string]*group{}
	for i, set := range gr.sets {
		if len(set) == 0 { // one group, even over no rows
			g, err := it.newGroup(i, make([]value, len(gr.keys)))
			if err != nil {
				return err
			}
			clear(g.slots)
			it.byKey[string([]byte{byte(i), byte(i >> 8)})] = g
			it.groups = append(it.groups, g)
		}
	}

	for {
		ok, err := it.in.next()
		if err != nil {
			return err
		}
		if !ok {
			break
		}

		keys := make([]value, len(gr.keys))
		for i, k := range gr.keys {
			if keys[i], err = k.eval(it.f); err != nil {
				return err
			}
		}

		for i := range gr.sets {
			g, err := it.groupFor(i, keys)
			if err == nil {
				err = it.accumulate(g)
			}
			if err != nil {
				return err
			}
		}

		if err := it.f.tick(); err != nil {
			return err
		}
	}

	it.in.close()
	return it.finish()
}

// groupFor returns the group of the current row in one grouping set.
func (it *groupRows) groupFor(set int, all []value) (*group, error) {
	gr := it.q.group
	it.key = append(it.key[:0], byte(set), byte(set>>8))
	for _, k := range gr.sets[set] {
		if k < len(gr.keys)-gr.determined {
			it.key = it.f.appendHashKey(it.key, gr.keys[k].typ(), all[k])
		}
	}

	g := it.byKey[string(it.key)]
	if g == nil {
		keys := all
		if len(gr.sets) > 1 { // Keys outside the grouping set are NULL.
			keys = make([]value, len(all))
			for _, k := range gr.sets[set] {
				keys[k] = all[k]
			}
		}

		var err error
		if g, err = it.newGroup(set, keys); err != nil {
			return nil, err
		}

		if len(it.key) >= budget.Long { // Only the keys of small values are included in the size of a group.
			if err := it.share.Take(len(it.key)); err != nil {
				return nil, err
			}
		}

		it.byKey[string(it.key)] = g
		it.groups = append(it.groups, g)
	}

	return g, nil
}

// newGroup starts a group. It appends the number of the grouping set to the group's keys.
func (it *groupRows) newGroup(set int, keys []value) (*group, error) {
	g := &group{set: set, keys: append(slices.Clip(keys), pgtypes.NewInt(int64(set)))}
	var err error
	if g.slots, err = keep(&it.share, it.f.row); err != nil {
		return nil, err
	}

	// Subqueries and direct arguments read grouped columns from the row, so keys outside the grouping set must be NULL
	// there too.
	row := it.f.row
	defer func() { it.f.row = row }()

	it.f.row = g.slots
	for i, k := range slices.Backward(it.q.group.keys) {
		if c, ok := k.(*columnExpr); ok && c.level == 0 {
			g.slots[c.slot] = keys[i]
		}
	}

	for _, a := range it.q.group.aggs {
		g.accs = append(g.accs, a.newAccumulator(it.f, &it.share))
	}

	return g, it.share.Take(groupSize + accumulatorSize*len(g.accs) + 2*budget.Bytes(g.keys))
}

// groupSize is the approximate size in bytes of a group without its values. accumulatorSize is the approximate initial
// size of each of its aggregates.
const (
	groupSize       = 192
	accumulatorSize = 160
)

func (it *groupRows) accumulate(g *group) error {
	for i, a := range it.q.group.aggs {
		if a.filter != nil {
			v, err := a.filter.eval(it.f)
			if err != nil {
				return err
			}
			if !v.Bool() {
				continue
			}
		}

		if err := a.feed(it.f, g.accs[i]); err != nil {
			return err
		}
	}

	return nil
}

// finish computes the results and orders the groups by key, as a sorted
// aggregation gives them.
func (it *groupRows) finish() error {
	for _, g := range it.groups {
		if err := it.f.tick(); err != nil {
			return err
		}

		g.aggs = make([]value, len(g.accs))
		for i, acc := range g.accs {
			v, err := it.f.result(acc)
			if err != nil {
				return err
			}
			g.aggs[i] = v
		}

		g.accs = nil
	}

	keys := it.q.group.keys
	return sortKept(it.f.execution, it.groups, func(a, b *group) int {
		if a.set != b.set {
			return a.set - b.set
		}

		for i, e := range keys {
			k := sortKey{typ: e.typ()}
			if c := k.compareMetered(it.f.Meter(), a.keys[i], b.keys[i]); c != 0 {
				return c
			}
		}

		return 0
	})
}

func (it *groupRows) close() {
	it.in.close()
	it.share.Free()
}
