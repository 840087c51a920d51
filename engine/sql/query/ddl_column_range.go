package query

import "seqd/engine"

// ColumnHasValueBetween reports whether an integer column contains a value from low to high, inclusive. It stops at
// the first such row. The caller must hold a lock on the table.
func ColumnHasValueBetween(s Session, table *engine.Table, column int16, low, high int64) (bool, error) {
	seen, err := s.Peek(table.OID)
	if err != nil {
		return false, err
	}
	r := newExecution(s)
	defer r.memory.Close()
	rel := newHeapRelation(s.Database(), table)
	scan, row, at := &heapScan{s: s, r: rel, rows: seen.Rows}, make([]value, len(rel.columns)), rel.place(column)
	for {
		if ok, err := scan.Next(row); !ok || err != nil {
			return false, err
		}
		if v := row[at]; !v.IsNull() && low <= v.Int() && v.Int() <= high {
			return true, nil
		}
		if err := r.tick(); err != nil {
			return false, err
		}
	}
}
