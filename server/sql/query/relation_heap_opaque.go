package query

import (
	"errors"
	"slices"

	"seqd/server/sql/pgtypes"
)

// Stored rows can contain text that an opaque type would now normalize or reject (see pgtypes.Style.Verbatim). This
// file keeps the unique indexes of such rows working. A row has the key that it would have if it were written again,
// so that a new row with the same input conflicts with it. Text that a cast rejects is its own key.

// usesOpaque reports whether a key reads or computes a value of an opaque type.
func (k *indexKey) usesOpaque() bool {
	uses := func(e expr) bool {
		return e != nil && anyExpr(e, func(e expr) bool { return pgtypes.OpaqueIn(e.typ()) != 0 })
	}
	return slices.ContainsFunc(k.exprs, uses) || uses(k.where)
}

// evaluateOpaque implements evaluate for a key whose field opaque is set.
func (k *indexKey) evaluateOpaque(f *frame, values []value) (_ []value, out bool, err error) {
	normal, err := k.normalized(f)
	if err != nil {
		return nil, false, err
	}
	if normal != nil {
		defer func(row []value) { f.row = row }(f.row)
		f.row = normal
	}

	key, out, err := k.evaluateIn(portableSession{f.Session}, f, values)
	if errors.Is(err, pgtypes.ErrOpaqueInput) {
		return k.evaluateIn(verbatimSession{portableSession{f.Session}}, f, values)
	}

	return key, out, err
}

// normalized returns a copy of the row in f in which the key's opaque columns are normalized, or nil if they already
// are. Queries see the row as it is stored, so they cannot search for it in the index.
func (k *indexKey) normalized(f *frame) (row []value, err error) {
	if !k.opaque {
		return nil, nil
	}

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
