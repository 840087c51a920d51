package query

import (
	"slices"
	"sort"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/function"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// windowRow is a row with what was computed for it so far.
type windowRow struct {
	slots, aggs, groups, out []value
	partition, order         []value
}

// windowRows reads all rows and computes the window functions, with one pass for each distinct ordering. It yields the
// rows in the order of the last pass.
type windowRows struct {
	in    tableIterator
	q     *query
	f     *frame
	rows  []*windowRow
	share budget.Share
	read  bool
	at    int
	// filled lists the slots that are kept for each row. Columns that the query does not read are left out.
	filled spans
	// waiting holds the volatile calls of the last pass. Each row computes them just before its targets, so that
	// nextval runs in PostgreSQL's order.
	waiting []*windowPartition
}

func (it *windowRows) next() (bool, error) {
	if !it.read {
		it.read = true
		if err := it.fill(); err != nil {
			return false, err
		}
	}

	if it.at == len(it.rows) {
		return false, nil
	}

	for _, p := range it.waiting {
		if err := p.compute(it.at); err != nil {
			return false, err
		}
	}

	it.show(it.rows[it.at])
	it.f.windows = it.rows[it.at].out
	if it.waiting == nil {
		it.rows[it.at] = nil
	}

	it.at++
	return true, nil
}

// show puts a row into the frame.
func (it *windowRows) show(r *windowRow) {
	it.filled.restore(it.f.row, r.slots)
	it.f.aggs = r.aggs
	it.f.groups = r.groups
}

func (it *windowRows) close() {
	it.in.close()
	it.share.Free()
}

func (it *windowRows) fill() error {
	width := it.width()
	it.filled = (spans{{0, len(it.f.row)}})
	if it.q.from != nil && it.q.srfs == nil {
		it.filled = spansOf(it.q.from)
	}

	for {
		ok, err := it.in.next()
		if err != nil {
			return err
		}
		if !ok {
			break
		}

		slots := it.filled.save(it.f.row)
		if err = it.share.Row(slots); err == nil {
			// Charge for the results, the keys and the per-row state of compute.
			err = it.share.Take(windowRowSize + width)
		}
		if err != nil {
			return err
		}

		it.rows = append(it.rows, &windowRow{
			slots:  slots,
			aggs:   it.f.aggs,
			groups: it.f.groups,
			out:    make([]value, len(it.q.windows)),
		})
		if err := it.f.tick(); err != nil {
			return err
		}
	}

	it.in.close()
	return it.passes()
}

// passes computes the window functions, except for those that it leaves in it.waiting.
func (it *windowRows) passes() error {
	done := make([]bool, len(it.q.windows))
	for i, w := range it.q.windows {
		if done[i] {
			continue
		}
		if err := it.computeAll(it.waiting...); err != nil {
			return err
		}

		it.waiting = nil
		if err := it.order(w.spec); err != nil {
			return err
		}

		for k := i; k < len(it.q.windows); k++ {
			o := it.q.windows[k]
			if done[k] || !o.spec.sameOrder(w.spec) {
				continue
			}

			done[k] = true
			if p := (&windowPartition{it: it, call: o, volatile: o.volatile()}); p.volatile {
				it.waiting = append(it.waiting, p)
			} else if err := it.computeAll(p); err != nil {
				return err
			}
		}
	}

	return nil
}

// volatile reports whether the call's arguments or its filter can differ in each evaluation.
func (c *windowCall) volatile() bool {
	return slices.ContainsFunc(c.args, isVolatile) || (c.filter != nil && isVolatile(c.filter))
}

// windowRowSize is the approximate size in bytes of a row without its values.
const windowRowSize = 256

// width returns how many bytes the window functions add to a row: results, arguments and keys.
func (it *windowRows) width() int {
	n := len(it.q.windows)
	widest := 0
	for _, w := range it.q.windows {
		widest = max(widest, len(w.spec.partition)+len(w.spec.order)+len(w.args))
		if w.volatile() {
			n++ // The peers of all waiting calls exist at the same time.
		}
	}

	return (n + widest) * budget.ValueSize
}

// order sorts the rows by partition, and then by the window's ORDER BY.
func (it *windowRows) order(w *windowSpec) error {
	for _, r := range it.rows {
		if err := it.f.tick(); err != nil {
			return err
		}

		it.show(r)
		r.partition = make([]value, len(w.partition))
		r.order = make([]value, len(w.order))
		var err error
		for i, e := range w.partition {
			if r.partition[i], err = e.eval(it.f); err != nil {
				return err
			}
		}

		for i, k := range w.order {
			if r.order[i], err = k.e.eval(it.f); err != nil {
				return err
			}
		}
	}

	return sortKept(it.f.execution, it.rows, func(a, b *windowRow) int {
		if c := w.comparePartition(it.f.Meter(), a, b); c != 0 {
			return c
		}
		return w.compareOrder(it.f.Meter(), a, b)
	})
}

func (w *windowSpec) comparePartition(m *meter.Meter, a, b *windowRow) int {
	for i, e := range w.partition {
		k := sortKey{typ: e.typ()}
		if c := k.compareMetered(m, a.partition[i], b.partition[i]); c != 0 {
			return c
		}
	}

	return 0
}

func (w *windowSpec) compareOrder(m *meter.Meter, a, b *windowRow) int {
	for i := range w.order {
		if c := w.order[i].compareMetered(m, a.order[i], b.order[i]); c != 0 {
			return c
		}
	}
	return 0
}

// computeAll runs functions over all rows.
func (it *windowRows) computeAll(calls ...*windowPartition) error {
	for at := range it.rows {
		for _, p := range calls {
			if err := p.compute(at); err != nil {
				return err
			}
		}
	}

	return nil
}

// compute runs the function for one of all rows. It must be called for each row in order.
func (p *windowPartition) compute(at int) (err error) {
	it := p.it
	call := p.call
	if at == p.first+len(p.rows) {
		to := at + 1
		for to < len(it.rows) && call.spec.comparePartition(it.f.Meter(), it.rows[at], it.rows[to]) == 0 {
			to++
		}
		*p = windowPartition{it: it, call: call, volatile: p.volatile, first: at, rows: it.rows[at:to]}
		if err := p.prepare(); err != nil {
			return err
		}
	}

	i := at - p.first
	if err := p.findFrame(i); err != nil {
		return err
	}

	if call.agg != nil {
		p.rows[i].out[call.slot], err = p.aggregate(i)
	} else {
		p.rows[i].out[call.slot], err = windowFunctions[call.fn.Source](p, i)
	}

	if err != nil {
		return err
	}

	return it.f.tick()
}

// windowPartition is the rows of the current partition for one function.
type windowPartition struct {
	it   *windowRows
	call *windowCall
	// volatile is set if the arguments are evaluated whenever the function reads them, as in PostgreSQL. Otherwise
	// they are evaluated once for each row, into args and skip.
	volatile bool
	first    int // The index of the partition's first row among all rows.
	rows     []*windowRow
	args     [][]value // by row
	skip     []bool    // by row: FILTER leaves it out
	// Rows with equal sort keys are peers. The peers of row i are in the range [peerFrom[i], peerTo[i]).
	peerFrom, peerTo []int
	group            []int // number of the row's peer group
	startBy, endBy   value
	buckets          value // The argument of ntile.
	// from and to are the frame of the current row: its first row, and the one past its last.
	from, to int

	// acc has accumulated the rows in the range [accFrom, accTo), and result is its result.
	acc            function.Accumulator
	accFrom, accTo int
	result         value
}

// prepare evaluates the arguments and finds the peers.
func (p *windowPartition) prepare() error {
	n := len(p.rows)
	w := p.call.spec
	if !p.volatile {
		p.args = make([][]value, n)
		p.skip = make([]bool, n)
	}

	p.peerFrom = make([]int, n)
	p.peerTo = make([]int, n)
	p.group = make([]int, n)
	for i, r := range p.rows {
		if err := p.it.f.tick(); err != nil {
			return err
		}

		if !p.volatile {
			var err error
			if p.args[i], p.skip[i], err = p.evaluate(i); err != nil {
				return err
			}
		}

		if i > 0 && w.compareOrder(p.it.f.Meter(), p.rows[i-1], r) == 0 {
			p.peerFrom[i], p.group[i] = p.peerFrom[i-1], p.group[i-1]
		} else {
			p.peerFrom[i] = i
			if i > 0 {
				p.group[i] = p.group[i-1] + 1
			}
		}
	}

	for i := n - 1; i >= 0; i-- {
		p.peerTo[i] = i + 1
		if i+1 < n && p.peerFrom[i+1] == p.peerFrom[i] {
			p.peerTo[i] = p.peerTo[i+1]
		}
	}

	return p.offsets()
}

// offsets evaluates the frame's offsets.
func (p *windowPartition) offsets() error {
	w := p.call.spec
	for _, b := range []struct {
		bound *windowBound
		to    *value
		name  string
	}{{&w.start, &p.startBy, "starting"}, {&w.end, &p.endBy, "ending"}} {
		if b.bound.offset == nil {
			continue
		}

		v, err := b.bound.offset.eval(p.it.f)
		if err != nil {
			return err
		}
		if v.IsNull() {
			return sqlstate.Errorf(sqlstate.NullValueNotAllowed, "frame %s offset must not be null", b.name)
		}
		if w.mode != "RANGE" && v.Int() < 0 {
			return sqlstate.Errorf(sqlstate.InvalidPrecedingOrFollowing, "frame %s offset must not be negative", b.name)
		}

		*b.to = v
	}

	return nil
}

// findFrame computes the window frame of row i.
func (p *windowPartition) findFrame(i int) error {
	w := p.call.spec
	n := len(p.rows)
	from, err := p.edge(i, &w.start, p.startBy, false)
	if err != nil {
		return err
	}

	to, err := p.edge(i, &w.end, p.endBy, true)
	p.from = min(max(from, 0), n)
	p.to = max(min(to, n), p.from)
	return err
}

// edge returns the first row of a frame. If past is true, it returns the row after the frame's last row.
func (p *windowPartition) edge(i int, b *windowBound, offset value, past bool) (int, error) {
	n := len(p.rows)
	by := 0
	switch {
	case b.unbounded && b.following:
		return n, nil
	case b.unbounded:
		return 0, nil
	case b.inRange == nil:
		by = int(min(offset.Int(), int64(n)+1))
	case !p.rows[i].order[0].IsNull(): // The range around a NULL contains only its peers.
		return p.rangeEdge(i, b, offset, past)
	}

	if !b.following {
		by = -by
	}
	if past {
		by++
	}
	if p.call.spec.mode == "ROWS" {
		return i + by, nil
	}

	return sort.SearchInts(p.group, p.group[i]+by), nil
}

// rangeEdge is edge for an offset that is a distance between values.
func (p *windowPartition) rangeEdge(i int, b *windowBound, offset value, past bool) (at int, err error) {
	key := &p.call.spec.order[0]
	args := []value{
		{}, p.rows[i].order[0], offset, pgtypes.NewBool(key.desc == b.following), pgtypes.NewBool(key.desc != past),
	}
	at = sort.Search(len(p.rows), func(k int) bool {
		args[0] = p.rows[k].order[0]
		if args[0].IsNull() || err != nil {
			return !key.nullsFirst
		}
		var inside value
		inside, err = b.inRange.apply(p.it.f, args)
		return inside.Bool() != past
	})

	return at, err
}

// nth returns the index of one row of the frame, or -1. The function which receives the number of rows in the frame,
// and returns the position of the wanted row.
func (p *windowPartition) nth(i int, which func(n int) int) int {
	seen := p.seen(i)
	n := 0
	for _, r := range seen {
		n += r.to - r.from
	}

	k := which(n)
	for _, r := range seen {
		if k >= 0 && r.from+k < r.to {
			return r.from + k
		}
		k -= r.to - r.from
	}

	return -1
}

// rowRange is the half-open range [from, to) of a partition's rows.
type rowRange struct{ from, to int }

// seen returns the parts of a row's frame that remain after EXCLUDE.
func (p *windowPartition) seen(i int) [3]rowRange {
	within := func(from, to int) rowRange {
		from = max(from, p.from)
		return rowRange{from, max(from, min(to, p.to))}
	}
	switch p.call.spec.exclude {
	case "CURRENT ROW":
		return [3]rowRange{within(0, i), within(i+1, p.to)}
	case "GROUP":
		return [3]rowRange{within(0, p.peerFrom[i]), within(p.peerTo[i], p.to)}
	case "TIES":
		return [3]rowRange{within(0, p.peerFrom[i]), within(i, i+1), within(p.peerTo[i], p.to)}
	}

	return [3]rowRange{{p.from, p.to}}
}

// aggregate computes an aggregate over the frame of a row. If the frame has only grown at its end, it reuses the
// accumulator of the previous row.
func (p *windowPartition) aggregate(i int) (_ value, err error) {
	more := [3]rowRange{{p.accTo, p.to}}
	switch {
	case p.acc == nil || p.call.spec.exclude != "" || p.from != p.accFrom || p.to < p.accTo:
		p.acc, more = p.call.agg.newAccumulator(p.it.f, &p.it.share), p.seen(i)
	case p.to == p.accTo:
		return p.result, nil
	}

	p.accFrom = p.from
	p.accTo = p.to
	for _, r := range more {
		for k := r.from; k < r.to; k++ {
			if err = p.it.f.tick(); err == nil {
				err = p.accumulate(k)
			}
			if err != nil {
				return value{}, err
			}
		}
	}

	p.result, err = p.it.f.result(p.acc)
	return p.result, err
}
