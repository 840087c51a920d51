package query

import (
	"slices"

	"seqd/engine"
	"seqd/engine/sql/pgtypes"
	"seqd/engine/sql/tuple"
)

// heapRelation is a declared table with its rows.
type heapRelation struct {
	t       *engine.Table
	columns []RelationColumn
	types   []pgtypes.OID // by the columns' numbers, dropped ones too: 0
	// keys has, for columns that have an index to themselves, that index.
	keys map[int]*indexKey
	// keyColumns are the columns of unique indexes that a foreign key could refer to.
	keyColumns []int16
	// enums has the enums among the columns' types, by the index in types. Rows hold the OIDs of their
	// labels.
	enums map[int]*engine.Type
}

func newHeapRelation(d *engine.Database, t *engine.Table) *heapRelation {
	r := &heapRelation{t: t, types: make([]pgtypes.OID, len(t.Columns))}
	for i, c := range t.Columns {
		if !c.Dropped {
			r.types[i] = r.stored(d, i, pgtypes.OID(c.Type))
			r.columns = append(r.columns, RelationColumn{c.Name, pgtypes.OID(c.Type), c.Typmod, int16(i + 1)})
		}
	}
	d.IndexesOf(t.OID, func(i *engine.Index) bool {
		// An index may be on a column that ALTER TABLE adds, and that this definition does not have yet.
		if at := r.place(i.Columns[0].Number); len(i.Columns) == 1 && at >= 0 && i.Predicate == "" {
			if r.keys == nil {
				r.keys = map[int]*indexKey{}
			}
			r.keys[at] = r.plainKey(i)
		}
		if i.Unique && i.Predicate == "" && !slices.ContainsFunc(i.Columns, func(c engine.IndexColumn) bool { return r.place(c.Number) < 0 }) {
			for _, c := range i.Columns {
				r.keyColumns = append(r.keyColumns, c.Number)
			}
		}
		return true
	})
	return r
}

// place returns the index in columns of the column with a number.
func (r *heapRelation) place(number int16) int {
	for i := range r.columns {
		if r.columns[i].Attnum == number {
			return i
		}
	}
	return -1
}

// OID implements Relation.
func (r *heapRelation) OID() engine.OID { return r.t.OID }

// Schema implements Relation.
func (r *heapRelation) Schema() engine.OID { return r.t.Schema }

// Columns implements Relation.
func (r *heapRelation) Columns() []RelationColumn { return r.columns }

// RowType implements Relation.
func (r *heapRelation) RowType() pgtypes.OID { return 0 }

// Size implements Relation.
func (r *heapRelation) Size(s Session) int { return s.Rows(r.t.OID).Len() }

// Indexed implements Relation.
func (r *heapRelation) Indexed(column int) bool { return r.keys[column] != nil }

// Scan implements Relation.
func (r *heapRelation) Scan(s Session) (Scan, error) {
	_, reads := s.Repeatable()
	reads.note(r.t.OID, nil, nil)
	return &heapScan{r: r, rows: s.Rows(r.t.OID)}, nil
}

// Lookup implements Relation.
func (r *heapRelation) Lookup(s Session, column int, v pgtypes.Value) (Scan, error) {
	rows := s.Rows(r.t.OID)
	k := r.keys[column]
	key := appendIndexKey(nil, k.types[0], v)
	_, reads := s.Repeatable()
	reads.note(r.t.OID, k, key)
	found, err := s.Indexes().find(s, k, rows, key)
	return &heapScan{r: r, rows: rows, found: func() (number uint32, ok bool) {
		if ok = len(found) > 0; ok {
			number, found = found[0], found[1:]
		}
		return number, ok
	}}, err
}

// decode reads a row. into has a place for each of the relation's columns.
func (r *heapRelation) decode(row engine.Row, into []value) error {
	if len(r.columns) == len(r.types) {
		err := tuple.Decode(row.Values, r.types, nil, into)
		r.showEnums(into)
		return err
	}
	whole := make([]value, len(r.types))
	if err := tuple.Decode(row.Values, r.types, nil, whole); err != nil {
		return err
	}
	r.showEnums(whole)
	for i := range r.columns {
		into[i] = whole[r.columns[i].Attnum-1]
	}
	return nil
}

// encode is the reverse of decode.
func (r *heapRelation) encode(s Session, row []value) (string, error) {
	if err := r.checkFormat(s, row); err != nil {
		return "", err
	}
	if len(r.columns) == len(r.types) {
		return tuple.Encode(r.types, r.storeEnums(row))
	}
	whole := make([]value, len(r.types))
	for i := range r.columns {
		whole[r.columns[i].Attnum-1] = row[i]
	}
	return tuple.Encode(r.types, r.storeEnums(whole))
}

// heapScan reads all rows of a table, or those that an index has found.
type heapScan struct {
	r      *heapRelation
	rows   *engine.Rows
	batch  []engine.Row
	next   uint32
	found  func() (uint32, bool) // the number of the next row; nil: no index is used
	number uint32                // of the last row
}

// Next implements Scan.
func (sc *heapScan) Next(row []value) (bool, error) {
	if sc.found != nil {
		number, ok := sc.found()
		if !ok {
			return false, nil
		}
		x, _ := sc.rows.Get(number)
		sc.number = number
		return true, sc.r.decode(x, row)
	}
	if len(sc.batch) == 0 {
		if sc.batch = sc.rows.Batch(sc.next); len(sc.batch) == 0 {
			return false, nil
		}
		sc.next = sc.batch[len(sc.batch)-1].Number + 1
	}
	x := sc.batch[0]
	sc.batch, sc.number = sc.batch[1:], x.Number
	return true, sc.r.decode(x, row)
}

// rowsPerPage is how many rows a page has, if one believes ctid. Tables have no pages here.
const rowsPerPage = 256

// placed sets the system columns that differ from row to row. xmin stands for the transaction that
// wrote the row, and programs compare it to see whether a row has changed. So does the row's number.
func placed(system []value, number uint32) {
	system[4] = pgtypes.NewInt(int64(number))
	system[5] = placeOf(number)
}

// placeOf returns the ctid of a row.
func placeOf(number uint32) value {
	return pgtypes.NewTID((number-1)/rowsPerPage, uint16((number-1)%rowsPerPage+1))
}
