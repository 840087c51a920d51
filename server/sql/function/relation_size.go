package function

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
)

// These functions report the sizes that PostgreSQL's files would have. For a table's rows the size is an estimate,
// because seqd stores rows differently.

// pageSize is PostgreSQL's page size in bytes. In PostgreSQL a sequence takes one page, and an unlogged sequence takes
// a second page for its initial state.
const pageSize = 8192

// indexPages maps each access method to the number of pages in an empty index. For a hash index, the true number
// depends on the width of the rows.
var indexPages = map[string]int64{"btree": 1, "hash": 6, "gist": 1, "gin": 2, "spgist": 3, "brin": 1}

// sizeOf implements pg_relation_size for one fork, or for all forks if fork is "".
func sizeOf(s Session, oid uint32, fork string) (Value, error) {
	switch fork {
	case "", "main", "init", "fsm", "vm":
	default:
		return Value{}, sqlstate.New(sqlstate.InvalidParameterValue, "invalid fork name").
			WithHint(`Valid fork names are "main", "fsm", "vm", and "init".`)
	}

	found, ok := s.Database().RelationByOID(engine.OID(oid))
	if !ok {
		if _, _, known := namespace.RelationByOID(s, engine.OID(oid)); !known {
			return Value{}, nil
		}
		return pgtypes.NewInt(0), nil
	}

	main := int64(0)
	initial := int64(0)
	switch r := found.(type) {
	case *engine.Table:
		defer s.IgnoreReads()()
		if rows := s.Rows(r.OID); rows.Len() > 0 {
			main = (rows.Bytes/pageSize + 1) * pageSize
		}
	case *engine.Sequence:
		main = pageSize
		initial = initialSize(r.Persistence, pageSize)
	case *engine.Index:
		main = indexPages[r.Method] * pageSize
		if t, ok := s.Database().TableByOID(r.Table); ok {
			initial = initialSize(t.Persistence, pageSize)
		}
	}

	size := int64(0)
	if fork == "" || fork == "main" {
		size += main
	}
	if fork == "" || fork == "init" {
		size += initial
	}

	return pgtypes.NewInt(size), nil
}

func initialSize(p engine.Persistence, size int64) int64 {
	if p == engine.Unlogged {
		return size
	}
	return 0
}

// tableSize implements pg_table_size, and pg_total_relation_size if indexes is set. The size includes the TOAST table,
// whose index takes one page.
func tableSize(s Session, oid uint32, indexes bool) (Value, error) {
	size, err := sizeOf(s, oid, "")
	if t, ok := s.Database().TableByOID(engine.OID(oid)); ok && err == nil {
		n := size.Int()
		if t.View == nil && needsToast(t) {
			n += pageSize + initialSize(t.Persistence, pageSize)
		}
		if indexes {
			n += indexesSize(s, oid)
		}
		size = pgtypes.NewInt(n)
	}

	return size, err
}

func indexesSize(s Session, oid uint32) (n int64) {
	s.Database().IndexesOf(engine.OID(oid), func(ix *engine.Index) bool {
		if size, err := sizeOf(s, uint32(ix.OID), ""); err == nil {
			n += size.Int()
		}
		return true
	})

	return n
}

// toastThreshold is TOAST_TUPLE_THRESHOLD: rows that can't be larger need no TOAST table.
const toastThreshold = 2032

// needsToast reports whether PostgreSQL would make a TOAST table for a table (needs_toast_table).
func needsToast(t *engine.Table) bool {
	size := int64(0)
	toastable := false
	for i := range t.Columns {
		c := &t.Columns[i]
		typ, ok := pgtypes.TypeByOID(pgtypes.OID(c.Type))
		if c.Dropped || !ok {
			continue
		}

		align := map[byte]int64{'c': 1, 's': 2, 'i': 4, 'd': 8}[typ.Align]
		size = (size + align - 1) / align * align
		if typ.Len > 0 {
			size += int64(typ.Len)
			continue
		}

		longest := longestValue(pgtypes.OID(c.Type), c.Typmod)
		if typ.Storage != 'p' {
			toastable = true
			if longest < 0 {
				return true
			}
		}

		size += max(longest, 0)
	}

	header := int64(23 + (len(t.Columns)+7)/8)
	return toastable && (header+7)/8*8+(size+7)/8*8 > toastThreshold
}

// longestValue returns the maximum size of a value of a type, or -1 if there is no limit (type_maximum_size).
func longestValue(typ pgtypes.OID, typmod int32) int64 {
	if typmod < 0 {
		return -1
	}

	const header = 4
	switch typ {
	case pgtypes.BPChar, pgtypes.Varchar: // The limit is in characters, of up to four bytes each.
		return int64(typmod-header)*4 + header
	case pgtypes.Numeric:
		precision := int64(typmod-header) >> 16 & 0xffff
		return 2*header + 2*((precision+6)/4)
	case pgtypes.Bit, pgtypes.Varbit:
		return int64(typmod+7)/8 + 2*header
	}

	return -1
}
