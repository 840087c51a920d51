package engine

// Peek is like Tx.Rows, but the result is valid only until the transaction next changes the table. That change can
// then modify the rows in place instead of copying them.
func (t *Tx) Peek(table OID) *Rows {
	if r := t.rows[table]; r != nil {
		return r.now
	}
	rows, _ := t.temp.Rows(table)
	return rows
}
