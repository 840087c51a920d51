package query

import (
	"seqd/server/sql/budget"
	"seqd/server/sql/parser"
)

// setOpRows is UNION, INTERSECT and EXCEPT over two queries; it fills the slots
// that ORDER BY and the result read.
type setOpRows struct {
	q           *query
	f           *frame
	left, right rowIterator
	cols        []Column
	onRight     bool
	counts      map[string]int // rows of the right side; of both for UNION
	key         []byte
	share       budget.Share
}

func (q *query) openSetOp(f *frame) (tableIterator, error) {
	left, err := q.left.open(f.execution, f, nil)
	if err != nil {
		return nil, err
	}
	if q.recursive != nil {
		return &recursiveRows{
			q:      q,
			f:      f,
			cols:   q.ownCols(),
			left:   left,
			right:  emptyRows{},
			counts: map[string]int{},
			share:  f.memory.Share(),
			rounds: f.memory.Share(),
		}, nil
	}

	right, err := q.right.open(f.execution, f, nil)
	if err != nil {
		left.close()
		return nil, err
	}

	return &setOpRows{q: q, f: f, cols: q.ownCols(), left: left, right: right, share: f.memory.Share()}, nil
}

func (it *setOpRows) keyOf(row []value) string {
	it.key = it.f.rowKey(it.key[:0], it.cols, row)
	return string(it.key)
}

// count sets the count for a key, and charges the memory of a new key.
func (it *setOpRows) count(key string, n int) error {
	before := len(it.counts)
	it.counts[key] = n
	if len(it.counts) == before {
		return nil
	}
	return it.share.Take(keySize + len(key))
}

func (it *setOpRows) emit(row []value) (bool, error) {
	copy(it.f.row, row[:len(it.cols)])
	return true, it.f.tick()
}

func (it *setOpRows) next() (bool, error) {
	if it.q.op == parser.SetOpUnion {
		return it.union()
	}

	if it.counts == nil {
		it.counts = map[string]int{}
		for {
			row, err := it.right.next()
			if err != nil {
				return false, err
			}
			if row == nil {
				break
			}

			k := it.keyOf(row)
			if err := it.count(k, it.counts[k]+1); err != nil {
				return false, err
			}
			if err := it.f.tick(); err != nil {
				return false, err
			}
		}
	}

	intersect := it.q.op == parser.SetOpIntersect
	for {
		row, err := it.left.next()
		if row == nil || err != nil {
			return false, err
		}

		k := it.keyOf(row)
		n := it.counts[k]
		switch {
		case n > 0 && it.q.all:
			it.counts[k] = n - 1
		case n > 0 && intersect:
			it.counts[k] = 0 // once only
		case n == 0 && !it.q.all && !intersect:
			err = it.count(k, 1) // once only
		}

		if err != nil {
			return false, err
		}
		if n > 0 == intersect {
			return it.emit(row)
		}
		if err := it.f.tick(); err != nil {
			return false, err
		}
	}
}

func (it *setOpRows) union() (bool, error) {
	if it.counts == nil {
		it.counts = map[string]int{}
	}

	for {
		in := it.left
		if it.onRight {
			in = it.right
		}

		row, err := in.next()
		if err != nil {
			return false, err
		}

		if row == nil {
			if it.onRight {
				return false, nil
			}
			it.onRight = true
			continue
		}

		if !it.q.all {
			if again, err := it.seen(row); err != nil {
				return false, err
			} else if again {
				continue
			}
		}

		return it.emit(row)
	}
}

// seen reports whether a UNION has already returned the row.
func (it *setOpRows) seen(row []value) (bool, error) {
	if err := it.f.tick(); err != nil {
		return false, err
	}

	k := it.keyOf(row)
	if it.counts[k] > 0 {
		return true, nil
	}

	return false, it.count(k, 1)
}

func (it *setOpRows) close() {
	it.left.close()
	it.right.close()
	it.share.Free()
}

// recursiveRows executes WITH RECURSIVE. It yields the rows of the non-recursive term, and then runs the recursive term
// on the previous round's rows until a round produces none.
type recursiveRows struct {
	setOpRows
	round  [][]value    // rows of this round
	rounds budget.Share // Memory of the rows of this round and the previous one.
	taken  int          // The part of rounds that belongs to the previous round.
}

func (it *recursiveRows) next() (bool, error) {
	for {
		in := it.left
		if it.onRight {
			in = it.right
		}

		row, err := in.next()
		if err != nil {
			return false, err
		}

		if row == nil {
			if more, err := it.nextRound(); !more || err != nil {
				return false, err
			}
			continue
		}

		if t := it.q.recursive.trail; t != nil {
			if row, err = t.extend(it.f, row, len(it.q.left.cols), it.onRight); err != nil {
				return false, err
			}
		}

		if !it.q.all {
			if again, err := it.seen(row); err != nil {
				return false, err
			} else if again {
				continue
			}
		}

		kept, err := keep(&it.rounds, row[:len(it.cols)])
		if err != nil {
			return false, err
		}

		it.round = append(it.round, kept)
		return it.emit(row)
	}
}

// nextRound starts the recursive term on the rows of the round that has just ended.
func (it *recursiveRows) nextRound() (bool, error) {
	if len(it.round) == 0 {
		return false, nil
	}

	def := it.f.outer // The level that defines the WITH item.
	if def.working == nil {
		def.working = map[int][][]value{}
	}

	it.rounds.Release(it.taken)
	it.taken = 0
	for _, row := range it.round {
		it.taken += budget.RowBytes(row)
	}

	def.working[it.q.recursive.index] = it.round
	it.round = nil
	it.onRight = true
	it.right.close()

	right, err := it.q.right.open(it.f.execution, it.f, nil)
	if err != nil {
		return false, err
	}

	it.right = right
	return true, nil
}

func (it *recursiveRows) close() {
	it.setOpRows.close()
	it.rounds.Free()
}
