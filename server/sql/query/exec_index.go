package query

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/tidwall/btree"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// heapOrderRows is the size up to which an unordered index scan returns rows in table order, as a full scan does.
// A larger result is streamed in index order, so that LIMIT and EXISTS can stop early.
const heapOrderRows = 32

// indexIterator reads a table through an indexAccess.
type indexIterator struct {
	relationIterator
	access  *indexAccess
	heap    heapScan
	pending []*indexScan // Scans that have not started yet.
	current *indexScan   // It is nil between two scans.
	cursor  indexCursor
	ahead   []uint32        // Row numbers that were read from the cursor but not yet returned.
	seen    map[uint32]bool // Rows that a union has returned.
	share   budget.Share
	// wanted is the number of rows that LIMIT and OFFSET still need. last holds the sorted columns of the last one.
	wanted int64
	last   []value
	// index is the index that the last scan has read, and indexOf is the scan's key.
	index   *tableIndex
	indexOf *indexKey
	// These buffers let the search for one short key run without further allocations.
	keyBuf    [2 * shortColumn]byte
	prefixBuf [1]string
	aheadBuf  [4]uint32
}

func (a *indexAccess) open(src *relationSource, f *frame) (tableIterator, error) {
	rel := src.rel.(*heapRelation)
	it := &indexIterator{access: a, share: f.memory.Share()}
	it.heap = heapScan{s: f.execution, r: rel, rows: f.Rows(rel.t.OID), indexed: true}
	for _, sc := range a.scans {
		if !sc.key.mayFail {
			continue
		}

		index, err := f.Indexes().of(f.Session, sc.key, it.heap.rows)
		if err != nil {
			return nil, err
		}
		if index.incomplete() {
			return src.withoutKey(src.filter).open(f)
		}
	}

	it.relationIterator = relationIterator{src: src, f: f, scan: &it.heap, whole: src.scratchRow(f)}
	if err := it.restart(); err != nil {
		return nil, err
	}

	return it, nil
}

func (it *indexIterator) restart() error {
	a := it.access
	it.share.Free()
	it.pending = a.scans
	it.current = nil
	it.seen = nil
	it.wanted = math.MaxInt64
	it.last = nil
	if len(a.scans) > 1 && !a.extremes {
		it.seen = map[uint32]bool{}
	}
	if a.limited == nil {
		return nil
	}

	skip, count, err := a.limited.bounds(it.f)
	if count >= 0 && skip+count > 0 {
		it.wanted = skip + count
	}

	return err
}

func (it *indexIterator) next() (bool, error) {
	if it.access.tableOrder && len(it.pending) > 0 {
		if err := it.readAllAhead(); err != nil {
			return false, err
		}
	}

	for {
		ok, err := it.advance()
		if !ok || err != nil {
			return false, err
		}
		if it.seen[it.heap.number] {
			continue
		}

		it.f.joins.visited++
		if _, err := it.read(); err != nil {
			return false, err
		}
		if ok, err = passes(it.f, it.current.filter); err != nil {
			return false, err
		}

		switch {
		case !ok:
			continue
		case it.access.extremes:
			it.current = nil
		case it.seen != nil:
			it.seen[it.heap.number] = true
			err = it.share.Take(16)
		case it.access.limited != nil:
			return it.withinLimit()
		}

		return err == nil, err
	}
}

// readAllAhead runs all scans to their end, and sorts the row numbers that they find.
func (it *indexIterator) readAllAhead() error {
	const batch, bytesPerRow = 1024, 8 // The list may have spare capacity.
	var all []uint32
	for {
		ok, err := it.advance()
		if err != nil {
			return err
		}
		if !ok {
			break
		}

		all = append(all, it.heap.number)
		if len(all)%batch == 0 {
			if err := it.share.Take(batch * bytesPerRow); err != nil {
				return err
			}
		}
	}

	err := sortBy(it.f.execution, slices.SortFunc[[]uint32], all, cmp.Compare[uint32])
	it.current, it.ahead, it.seen = it.access.scans[0], slices.Compact(all), nil
	if len(it.access.scans) > 1 { // It is no longer known which scan has found a row.
		it.current = &indexScan{filter: it.src.filter}
	}

	return err
}

// withinLimit reports whether the current row can be among the first rows of the query. After enough rows, that is
// true only for rows that tie with the last one in the columns that the index has sorted.
func (it *indexIterator) withinLimit() (bool, error) {
	it.wanted--
	if it.wanted > 0 {
		return true, nil
	}

	q := it.access.limited
	for i := range it.current.sorted {
		v, err := q.targets[q.sort[i].target].eval(it.f)
		switch {
		case err != nil:
			return false, err
		case it.wanted == 0:
			it.last = append(it.last, v)
		case q.sort[i].compare(v, it.last[i]) != 0:
			it.current = nil
			return false, nil
		}
	}

	return true, nil
}

// advance moves the heap scan to the next row that an index scan finds.
func (it *indexIterator) advance() (bool, error) {
	for {
		if err := it.f.tick(); err != nil {
			return false, err
		}

		if it.current == nil {
			if len(it.pending) == 0 {
				return false, nil
			}
			if err := it.start(); err != nil {
				return false, err
			}
		}

		if len(it.ahead) > 0 {
			it.heap.number = it.ahead[0]
			it.ahead = it.ahead[1:]
			return true, nil
		}

		number, err := it.cursor.next(it.f.execution)
		it.heap.number = number
		if number != 0 || err != nil {
			return err == nil, err
		}

		it.current = nil
	}
}

// start begins the next scan.
func (it *indexIterator) start() (err error) {
	f := it.f
	sc := it.pending[0]
	it.current = sc
	it.pending = it.pending[1:]
	it.ahead = it.aheadBuf[:0]
	it.cursor = indexCursor{backward: sc.backward}

	c := &it.cursor
	if c.prefixes, err = it.prefixes(sc); len(c.prefixes) == 0 || err != nil {
		return err
	}
	if c.from, c.to, err = sc.span(f); c.from >= c.to || err != nil {
		c.prefixes = nil
		return err
	}

	sc.noteReads(f, c.prefixes)
	if it.indexOf != sc.key {
		if it.index, err = f.Indexes().of(f.Session, sc.key, it.heap.rows); err != nil {
			return err
		}
		it.indexOf = sc.key
	}

	if sc.sorted == 0 && len(c.prefixes) == 1 && it.readFew() {
		return nil
	}

	c.entries = new(it.index.tree.Iter())
	for sc.sorted == 0 && len(it.ahead) <= heapOrderRows {
		number, err := c.next(f.execution)
		if number == 0 || err != nil {
			slices.Sort(it.ahead)
			return err
		}
		it.ahead = append(it.ahead, number)
	}

	return nil
}

// readFew reads all entries of a scan with one prefix ahead, without the cost of setting up an iterator. It returns
// false and has no effect if there are more than heapOrderRows entries.
func (it *indexIterator) readFew() bool {
	c := &it.cursor
	found := it.ahead
	prefix := c.prefixes[0]
	it.index.tree.Ascend(prefix+c.from, func(entry string) bool {
		rest, ok := strings.CutPrefix(entry, prefix)
		ok = ok && rest < c.to
		if ok {
			found = append(found, numberOf(rest))
		}
		return ok && len(found) <= heapOrderRows
	})

	if len(found) > heapOrderRows {
		return false
	}

	slices.Sort(found)
	it.ahead = found
	c.prefixes = nil
	return true
}

func (it *indexIterator) close() { it.share.Free() }

// noteReads adds the scan to the read set of a serializable transaction. A range counts as the whole table.
func (sc *indexScan) noteReads(f *frame, prefixes []string) {
	_, reads := f.Repeatable()
	if reads == nil {
		return
	}

	table := sc.key.rel.t.OID
	if !sc.complete() {
		reads.note(table, nil, nil)
		return
	}

	for _, key := range prefixes {
		reads.note(table, sc.key, []byte(key))
	}
}

// prefixes returns the distinct values of the leading columns that the scan searches for, encoded and in index order.
// The result is valid until the next call.
func (it *indexIterator) prefixes(sc *indexScan) ([]string, error) {
	f := it.f
	share := &it.share
	key := it.keyBuf[:0]
	var list []value
	listColumn := -1
	listAt := 0
	for i, t := range sc.equal {
		var v value
		if t.op != opIsNull {
			var err error
			if v, err = t.value.eval(f); err != nil || v.IsNull() {
				return nil, err
			}
		}

		if t.list {
			list = v.Array().Elems
			listColumn = i
			listAt = len(key)
			continue
		}

		var err error
		if key, err = f.appendIndexColumn(key, sc.key, i, v); err != nil {
			return nil, err
		}
	}

	if listColumn < 0 {
		return append(it.prefixBuf[:0], meter.String(key)), nil
	}

	var prefixes []string
	var prefix []byte
	for _, v := range list {
		if v.IsNull() {
			continue
		}

		head, err := f.appendIndexColumn(append(prefix[:0], key[:listAt]...), sc.key, listColumn, v)
		if err != nil {
			return nil, err
		}

		prefix = append(head, key[listAt:]...)
		if err := share.Take(2*stringSize + len(prefix)); err != nil {
			return nil, err
		}
		if err := f.tick(); err != nil {
			return nil, err
		}

		prefixes = append(prefixes, string(prefix))
	}

	err := sortBy(f.execution, slices.SortFunc[[]string], prefixes, strings.Compare)
	return slices.Compact(prefixes), err
}

// stringSize is the size of a string header in bytes.
const stringSize = 16

// span returns the range that the rest of an entry, after the prefix, must be in: from <= rest < to.
func (sc *indexScan) span(f *frame) (from, to string, err error) {
	if len(sc.bounds) == 0 {
		return "", afterPrefix, nil
	}

	from, to = tagValue, tagNullLast
	column := len(sc.equal)
	for _, t := range sc.bounds {
		if t.op == opNotNull {
			continue
		}

		key, inclusive, err := sc.bound(f, t)
		switch {
		case strings.HasPrefix(string(sqlstate.CodeOf(err)), "22"):
			// Leave a data exception to the filter, in which an earlier condition may guard against it.
			continue
		case key == "" || err != nil:
			return "", "", err
		}

		ends := t.isUpper() != sc.key.index.Columns[column].Desc
		if ends == inclusive {
			key += afterPrefix
			if err := f.Made(pgtypes.NewText(key)); err != nil {
				return "", "", err
			}
		}

		if ends {
			to = min(to, key)
		} else {
			from = max(from, key)
		}
	}

	return from, to, nil
}

// bound encodes the value of a bound. It returns an empty key if the value is NULL, which no row can match.
func (sc *indexScan) bound(f *frame, t *indexTerm) (key string, inclusive bool, err error) {
	var b []byte
	for column := len(sc.equal); t != nil; column, t = column+1, t.next {
		v, err := t.value.eval(f)
		if err != nil {
			return "", false, err
		}
		if v.IsNull() {
			break // In a row comparison, the earlier fields still limit the range.
		}

		switch {
		case t.margin == 0:
		case t.isUpper():
			v = pgtypes.NewInt(min(v.Int(), math.MaxInt64-t.margin) + t.margin)
		default:
			v = pgtypes.NewInt(max(v.Int(), math.MinInt64+t.margin) - t.margin)
		}

		if b, err = f.appendIndexColumn(b, sc.key, column, v); err != nil {
			return "", false, err
		}

		inclusive = strings.HasSuffix(t.op, "=")
	}

	return meter.String(b), inclusive, nil
}

// indexCursor iterates over the index entries that consist of one of the prefixes, followed by bytes in the range
// from <= rest < to.
type indexCursor struct {
	entries  *btree.SetIter[string]
	prefixes []string // The remaining prefixes, in ascending order.
	from, to string
	backward bool
	within   bool // The iterator is positioned within the current prefix.
}

// next returns the next row number, or 0 at the end.
func (c *indexCursor) next(r *execution) (uint32, error) {
	for len(c.prefixes) > 0 {
		prefix := c.prefixes[0]
		others := c.prefixes[1:]
		if c.backward {
			prefix = c.prefixes[len(others)]
			others = c.prefixes[:len(others)]
		}

		if c.step(prefix) {
			if rest, ok := strings.CutPrefix(c.entries.Key(), prefix); ok && c.from <= rest && rest < c.to {
				c.within = true
				return numberOf(rest), nil
			}
		}

		c.prefixes = others
		c.within = false
		if err := r.tick(); err != nil {
			return 0, err
		}
	}

	return 0, nil
}

func (c *indexCursor) step(prefix string) bool {
	switch {
	case c.within && c.backward:
		return c.entries.Prev()
	case c.within:
		return c.entries.Next()
	case !c.backward:
		return c.entries.Seek(prefix + c.from)
	case c.entries.Seek(prefix + c.to):
		return c.entries.Prev()
	}

	return c.entries.Last()
}
