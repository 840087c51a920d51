package engine

// RowsView holds a transaction's changes to rows as of one moment. Later changes and rollbacks do not affect it.
// The zero RowsView has no changes.
type RowsView struct{ rows dense[*txRows] }

// RowsView returns the current state of the transaction's changes to rows. t may be nil.
func (t *Tx) RowsView() RowsView {
	if t == nil {
		return RowsView{}
	}
	return RowsView{t.savedRows()}
}

// Over is like Tx.Over. The changes to a temporary or rewritten table replace the committed rows.
func (v RowsView) Over(table OID, committed *Rows) (*Rows, error) {
	r, changed := denseGet(v.rows, table)
	switch {
	case !changed:
		return committed, nil
	case r.rewritten || IsTemporary(table):
		return r.now, nil
	}
	rows, ok := r.over(table, committed)
	if !ok {
		return nil, errConcurrentUpdate()
	}
	return rows, nil
}
