package query

import (
	"slices"

	"seqd/server/sql/budget"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// joinSource joins two FROM items. Unless the right side depends on the left row, it is read once and buffered, in a
// hash table if the join has keys.
type joinSource struct {
	left, right source
	kind        parser.JoinType
	on          expr
	merged      []usingColumn
	// keys are the equality conditions between the two sides that a hash table evaluates. on holds the remaining
	// conditions.
	keys   []joinKey
	origin []expr // The original conditions from which the keys came.
	// lateral is set if the right side depends on the left row, and so is reopened for each left row.
	lateral bool
	// probes reports that the keys are also conditions inside the right side (see probeExpr). The join starts with
	// one lookup for each left row, and switches to a hash table if the lookups cost too much.
	probes bool
	// planned points to the join itself if the planner has made it. It differs in a copy that rechecks a row.
	planned *joinSource
}

// joinKey is an equality between an expression over the left side and one over
// the right side. Both are hashed as typ.
type joinKey struct {
	left, right expr
	typ         pgtypes.OID
}

// usingColumn is a column that USING merged.
type usingColumn struct {
	slot        int
	left, right expr // in their common type
	e           expr // one of them, or the first that is not NULL
}

func (src *joinSource) walk(visit func(*expr), sub func(*query)) {
	src.left.walk(visit, sub)
	src.right.walk(visit, sub)
	if src.on != nil {
		visit(&src.on)
	}

	for i := range src.keys {
		visit(&src.keys[i].left)
		visit(&src.keys[i].right)
	}

	for i := range src.merged {
		visit(&src.merged[i].e)
	}
}

func (src *joinSource) span(add func(slot, n int)) {
	src.left.span(add)
	src.right.span(add)
	for _, m := range src.merged {
		add(m.slot, 1)
	}
}

// spans lists the slots of a source, so that they can be saved, restored or set to NULL.
type spans []struct{ slot, n int }

func spansOf(src source) spans {
	var s spans
	src.span(func(slot, n int) { s = append(s, struct{ slot, n int }{slot, n}) })
	return s
}

func (s spans) save(row []value) []value {
	n := 0
	for _, p := range s {
		n += p.n
	}

	out := make([]value, 0, n)
	for _, p := range s {
		out = append(out, row[p.slot:p.slot+p.n]...)
	}

	return out
}

func (s spans) restore(row, saved []value) {
	for _, p := range s {
		copy(row[p.slot:p.slot+p.n], saved[:p.n])
		saved = saved[p.n:]
	}
}

func (s spans) clear(row []value) {
	for _, p := range s {
		clear(row[p.slot : p.slot+p.n])
	}
}

// keptRows is the right side of a join that is read once.
type keptRows struct {
	in    tableIterator
	rows  [][]value
	all   bool
	hit   []bool             // For RIGHT and FULL joins: which rows have matched.
	byKey map[string][]int32 // The hash table, if the join has keys.
	share budget.Share
}

type joinIterator struct {
	src         *joinSource
	f           *frame
	left        tableIterator
	rightS      spans         // set when the first row is kept or cleared
	right       tableIterator // The current pass over the right side, if again is set.
	kept        *keptRows     // &own, or rows that an earlier run of the join has kept
	own         keptRows
	state       *joinState // Set only if the join has keys.
	at          int        // how many right rows the left row has seen
	partners    []int32    // with keys: the rows that the left row may match
	buf         []byte
	again       bool // the right side is opened for each left row
	onLeft      bool // a left row is in place
	matched     bool
	leftS       spans // set before the pass over unmatched right rows
	unmatchedAt int   // Position in the pass over unmatched right rows, or -1 before that pass.
}

func (src *joinSource) open(f *frame) (tableIterator, error) {
	it := &joinIterator{src: src, f: f, unmatchedAt: -1, again: src.lateral || src.probes || src.streams()}
	it.kept, it.own.share = &it.own, f.memory.Share()
	if src.keys != nil {
		it.resume()
	}

	var err error
	if it.left, err = src.left.open(f); err != nil {
		return nil, err
	}

	return it, nil
}

// rightSlots returns the slots of the right side.
func (it *joinIterator) rightSlots() spans {
	if it.rightS == nil {
		it.rightS = spansOf(it.src.right)
	}
	return it.rightS
}

// streams reports whether recomputing the right side for each left row is as fast as buffering it.
func (src *joinSource) streams() bool {
	if src.keys != nil || src.kind == parser.JoinRight || src.kind == parser.JoinFull {
		return false
	}

	fn, ok := src.right.(*functionSource)
	if !ok || len(fn.funcs) != 1 || !isSeries(fn.funcs[0].call) {
		return false
	}

	return !slices.ContainsFunc(fn.funcs[0].call.args, func(e expr) bool { return !isConst(e) })
}

func (it *joinIterator) next() (bool, error) {
	outerLeft := it.src.kind == parser.JoinLeft || it.src.kind == parser.JoinFull
	for it.unmatchedAt < 0 {
		if !it.onLeft {
			ok, err := it.nextLeft()
			if err != nil {
				return false, err
			}
			if !ok {
				it.unmatchedAt = 0
				break
			}
		}

		ok, err := it.nextRight()
		if err != nil {
			return false, err
		}

		if !ok {
			it.onLeft = false
			if outerLeft && !it.matched {
				it.rightSlots().clear(it.f.row)
				return true, it.merge()
			}
			continue
		}

		if it.src.on != nil {
			if ok, err := holds(it.f, it.src.on); err != nil {
				return false, err
			} else if !ok {
				continue
			}
		}

		it.matched = true
		it.markHit()
		return true, it.merge()
	}

	return it.unmatched()
}

// nextLeft advances to the next left row, and starts a pass over the right side for it.
func (it *joinIterator) nextLeft() (bool, error) {
	ok, err := it.left.next()
	if !ok || err != nil {
		return false, err
	}

	it.onLeft = true
	it.matched = false
	it.at = 0
	if it.src.probes && it.again {
		if err := it.hashIfCheaper(); err != nil {
			return false, err
		}
	}

	switch {
	case it.again:
		err = it.reopenRight()
	case it.src.keys != nil:
		err = it.probe()
	}

	return true, err
}

// reopenRight starts a pass over the right side for the current left row.
func (it *joinIterator) reopenRight() (err error) {
	if r, ok := it.right.(restarter); ok {
		return r.restart()
	}
	it.closeRight()
	it.right, err = it.src.right.open(it.f)
	return err
}

func (it *joinIterator) closeRight() {
	if it.right != nil {
		it.right.close()
		it.right = nil
	}
}

// probe finds the rows that match the left row's keys; a NULL matches none.
func (it *joinIterator) probe() error {
	if err := it.keepAll(); err != nil {
		return err
	}

	it.partners = nil
	if len(it.kept.rows) == 0 {
		return nil
	}

	key, ok, err := it.key(func(k *joinKey) expr { return k.left })
	if err == nil && ok {
		it.partners = it.kept.byKey[string(key)]
	}

	return err
}

// key returns the hash key of one side's row. ok is false if there is a NULL in it.
func (it *joinIterator) key(side func(*joinKey) expr) ([]byte, bool, error) {
	it.buf = it.buf[:0]
	for i := range it.src.keys {
		k := &it.src.keys[i]
		v, err := side(k).eval(it.f)
		if err != nil || v.IsNull() {
			return nil, false, err
		}
		it.buf = it.f.appendHashKey(it.buf, k.typ, v)
	}

	return it.buf, true, nil
}

// nextRight moves to the next row of the right side for the current left row.
func (it *joinIterator) nextRight() (bool, error) {
	if err := it.f.tick(); err != nil {
		return false, err
	}
	if it.again && it.src.probes {
		return it.state.lookups.next(&it.f.joins, it.right)
	}

	it.f.joins.visited++
	if it.again {
		return it.right.next()
	}

	if it.src.keys != nil {
		if it.at == len(it.partners) {
			return false, nil
		}
		it.rightSlots().restore(it.f.row, it.kept.rows[it.partners[it.at]])
		it.at++
		return true, nil
	}

	if it.at < len(it.kept.rows) {
		it.rightSlots().restore(it.f.row, it.kept.rows[it.at])
		it.at++
		return true, nil
	}

	ok, err := it.keepNext()
	if ok {
		it.at++
	}

	return ok, err
}

// keepNext reads one more row of the right side into the frame, and buffers it.
func (it *joinIterator) keepNext() (bool, error) {
	k := it.kept
	if k.all {
		return false, nil
	}

	if k.in == nil {
		var err error
		if k.in, err = it.src.right.open(it.f); err != nil {
			return false, err
		}
	}

	ok, err := k.in.next()
	if err != nil {
		return false, err
	}
	if !ok {
		k.all = true
		return false, nil
	}

	row := it.rightSlots().save(it.f.row)
	if err := k.share.Row(row); err != nil {
		return false, err
	}

	k.rows = append(k.rows, row)
	if it.src.kind == parser.JoinRight || it.src.kind == parser.JoinFull {
		k.hit = append(k.hit, false)
	}

	return true, it.f.tick()
}

// keepAll buffers the rest of the right side, and adds the rows to the hash table if the join has keys.
func (it *joinIterator) keepAll() error {
	k := it.kept
	if k.all {
		return nil
	}
	if it.src.keys != nil {
		k.byKey = map[string][]int32{}
	}

	for {
		ok, err := it.keepNext()
		if err != nil {
			return err
		}
		if !ok {
			it.retain()
			return nil
		}
		if it.src.keys == nil {
			continue
		}

		key, ok, err := it.key(func(k *joinKey) expr { return k.right })
		if err != nil {
			return err
		}
		if !ok {
			continue
		}
		if err := k.share.Take(keySize + len(key)); err != nil {
			return err
		}

		k.byKey[string(key)] = append(k.byKey[string(key)], int32(len(k.rows)-1))
	}
}

// markHit records that the current right row has matched.
func (it *joinIterator) markHit() {
	switch {
	case it.kept.hit == nil:
	case it.src.keys != nil:
		it.kept.hit[it.partners[it.at-1]] = true
	default:
		it.kept.hit[it.at-1] = true
	}
}

// unmatched yields the right rows without a partner, for RIGHT and FULL joins.
func (it *joinIterator) unmatched() (bool, error) {
	if it.src.kind != parser.JoinRight && it.src.kind != parser.JoinFull {
		return false, nil
	}
	if err := it.keepAll(); err != nil { // If there was no left row, the right side is still unread.
		return false, err
	}
	if it.leftS == nil {
		it.leftS = spansOf(it.src.left)
	}

	for it.unmatchedAt < len(it.kept.rows) {
		i := it.unmatchedAt
		it.unmatchedAt++
		if !it.kept.hit[i] {
			it.leftS.clear(it.f.row)
			it.rightSlots().restore(it.f.row, it.kept.rows[i])
			return true, it.merge()
		}
	}

	return false, nil
}

// merge computes the columns that USING merged.
func (it *joinIterator) merge() error {
	for _, m := range it.src.merged {
		v, err := m.e.eval(it.f)
		if err != nil {
			return err
		}
		it.f.row[m.slot] = v
	}

	return nil
}

func (it *joinIterator) close() {
	it.left.close()
	for _, in := range []tableIterator{it.right, it.own.in} {
		if in != nil {
			in.close()
		}
	}

	it.own.share.Free()
}
