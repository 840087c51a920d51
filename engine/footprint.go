package engine

// This file measures the memory that a session keeps alive through this package.

// writeBytes returns the approximate memory use of a pending write in bytes.
func writeBytes(w Write) int64 {
	const pending = 220 // The Write itself, and its entries in the indexes of the Tx.
	if _, o, _ := splitWrite(w); o != nil {
		return pending + Footprint(o)
	}
	return pending
}

// WriteCount returns the number of catalog writes that the transaction has made, including discarded ones.
func (t *Tx) WriteCount() int { return len(t.writes) }

// WriteBytes returns the approximate memory use of the pending catalog writes, except for the given number of
// oldest ones. If that number is 0, the result includes the discarded writes that savepoints keep alive.
func (t *Tx) WriteBytes(skip int) (bytes int64) {
	const slot = 16
	for _, w := range t.writes[skip:] {
		bytes += slot
		if w != nil {
			bytes += writeBytes(w)
		}
	}

	if skip == 0 {
		for _, step := range t.undo.steps {
			if step.write != nil {
				bytes += writeBytes(step.write)
			}
		}
	}

	return bytes
}

// SavepointBytes returns the approximate memory use of the savepoint that the transaction has just created.
func (t *Tx) SavepointBytes() int64 {
	const catalogVersion, perTable = 3 << 10, 128
	return int64(catalogVersion + perTable*t.lastSaved)
}

// EachTable calls f with the rows of each table in each database.
func (c *Contents) EachTable(f func(database OID, rows *Rows)) {
	denseAll(c.rows, func(database OID, tables dense[*Rows]) bool {
		denseAll(tables, func(_ OID, r *Rows) bool {
			f(database, r)
			return true
		})
		return true
	})
}
