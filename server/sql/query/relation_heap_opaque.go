package query

import (
	"bytes"
	"errors"
	"slices"

	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

// Stored rows can contain text that an opaque type would now normalize or reject (see pgtypes.Style.Verbatim). This
// file keeps the unique indexes of such rows working:
//
//   - Text that a cast rejects is its own key.
//   - A row that is not normalized also occupies the key that it would have if it were written again, so that a new row
//     with the same input conflicts with it. These keys form a second index, which queries never use.

// usesOpaque reports whether a key reads or computes a value of an opaque type.
func (k *indexKey) usesOpaque() bool {
	uses := func(e expr) bool {
		return e != nil && anyExpr(e, func(e expr) bool { return pgtypes.OpaqueIn(e.typ()) != 0 })
	}
	return slices.ContainsFunc(k.exprs, uses) || uses(k.where)
}

// evaluateOpaque implements evaluate for a key whose field opaque is set.
func (k *indexKey) evaluateOpaque(f *frame, values []value) (_ []value, out bool, err error) {
	if !k.verbatim {
		key, out, err := k.evaluateIn(portableSession{f.Session}, f, values)
		if !errors.Is(err, pgtypes.ErrOpaqueInput) {
			return key, out, err
		}
	}

	return k.evaluateIn(verbatimSession{portableSession{f.Session}}, f, values)
}

// findNormalized searches the second index of k.
func (x *Indexes) findNormalized(s Session, k *indexKey, rows *engine.Rows, key []byte) ([]uint32, error) {
	second := *k
	second.normalizing = true
	t, err := x.borrow(s, &second, rows)
	if err != nil {
		return nil, err
	}
	return t.find(key), nil
}

// normalizedKey returns the key under which the second index has the row in f, or nil if it omits the row.
func (k *indexKey) normalizedKey(f *frame) ([]byte, error) {
	normal, err := k.normalized(f)
	if normal == nil {
		return nil, err
	}

	own, _, _, err := k.of(f)
	if err != nil {
		return nil, err
	}

	key, _, out, err := k.of(&frame{execution: f.execution, row: normal})
	if err != nil && dependsOnLoad(err) {
		return nil, err
	}
	if err != nil || out || bytes.Equal(key, own) { // After an error, the same input cannot be written again.
		return nil, nil
	}

	return key, nil
}

// normalized returns a copy of the row in f in which the key's opaque columns are normalized, or nil if they already
// are.
func (k *indexKey) normalized(f *frame) (row []value, err error) {
	style := portableSession{f.Session}.Style()
	for at, c := range k.rel.columns {
		isColumn := func(n int16) bool { return n == c.Attnum }
		if !pgtypes.HasOtherSpellings(c.Type) || f.row[at].IsNull() || !k.reads(isColumn) {
			continue
		}

		v, err := style.ParseText(c.Type, style.TextOf(c.Type, f.row[at]))
		if err != nil && !pgtypes.IsRejectedInput(err) {
			return nil, err
		}
		if err == nil && !v.Same(f.row[at]) {
			if row == nil {
				row = slices.Clone(f.row)
			}
			row[at] = v
		}
	}

	return row, nil
}

// checkCasts returns the error of a cast that rejects text in the row in f. It allows the text that an update of the
// row old leaves unchanged, and the text that a session loads verbatim.
func (k *indexKey) checkCasts(f *frame, old []value) error {
	if !k.opaque || f.Style().Verbatim || (old != nil && !k.reads(k.rel.changed(old, f.row))) {
		return nil
	}

	_, _, err := k.evaluateIn(portableSession{f.Session}, f, nil)
	if errors.Is(err, pgtypes.ErrOpaqueInput) {
		return err
	}

	return nil
}

// changed returns a function that reports whether a column differs between two versions of a row.
func (r *heapRelation) changed(old, row []value) func(column int16) bool {
	return func(column int16) bool {
		at := r.place(column)
		return !old[at].Same(row[at])
	}
}
