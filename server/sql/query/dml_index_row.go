package query

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// PostgreSQL stores a row in each index when it writes to the table. It rejects the write if an expression of the index
// fails, or if the index row is too large. seqd has neither limit, but checks both; see Session.Tolerate.

// These sizes in bytes describe PostgreSQL's index rows, with its default page size.
const (
	maxBtreeRow   = 2704
	maxGINRow     = 2712
	maxIndexRow   = 8191 // A larger row gets another message.
	indexRowHead  = 8
	nullBitmap    = 8
	maxShortValue = 126 // A value up to this length has a header of one byte, and is not aligned.
	longValueHead = 4
)

// isString reports whether the size of a type's values is the length of their text.
func isString(t pgtypes.OID) bool {
	return t == pgtypes.Text || t == pgtypes.Varchar || t == pgtypes.BPChar || t == pgtypes.Bytea || pgtypes.IsCitext(t)
}

func isStringArray(t pgtypes.OID) bool { return isString(pgtypes.ElemOf(t)) }

// hasLimits reports whether checkRow can find a fault. It leaves out user-defined functions, which must run only once.
func (k *indexKey) hasLimits() bool {
	includesString := slices.ContainsFunc(k.index.Include, func(n int16) bool {
		return isString(k.rel.columns[k.rel.place(n)].Type)
	})
	hasEntries := k.index.Method == "gin" && slices.ContainsFunc(k.types, isStringArray)
	return k.functions == nil && (k.mayFail || includesString || hasEntries || slices.ContainsFunc(k.types, isString))
}

// checkIndexRows calls checkRow for the row in the table's frame. If that replaces the row old, it skips the indexes
// whose columns are unchanged.
func (t *changedTable) checkIndexRows(old []value) error {
	changed := func(column int16) bool {
		at := t.rel.place(column)
		return !old[at].Same(t.f.row[at])
	}

	for _, k := range t.limited {
		if old != nil && !k.reads(changed) {
			continue
		}
		if err := k.checkRow(t.f); err != nil {
			return err
		}
	}

	return nil
}

// checkRow passes the error to Session.Tolerate with which PostgreSQL would reject the row in f, if that is certain.
func (k *indexKey) checkRow(f *frame) error {
	var buffer [4]value
	values, out, err := k.evaluate(f, buffer[:0])
	switch {
	case err != nil && k.mayFail && isAboutData(err):
		if k.omits(f) {
			return nil
		}
		return f.Tolerate(sqlstate.From(err))
	case err != nil && k.mayFail && !dependsOnLoad(err): // seqd may lack a feature.
		return nil
	case err != nil:
		return err
	case !out && k.index.Method == "gin":
		return k.checkEntries(f, values)
	case out || k.index.Method != "btree":
		return nil
	}

	types := slices.Clip(k.types)
	for _, n := range k.index.Include {
		at := k.rel.place(n)
		values = append(values, f.row[at])
		types = append(types, k.rel.columns[at].Type)
	}

	switch size := oversized(values, types, maxBtreeRow); {
	case size == 0:
		return nil
	case size > maxIndexRow:
		return f.Tolerate(errIndexRowSize(size))
	default:
		err := sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"index row size %d exceeds btree version 4 maximum %d for index \"%s\"", size, maxBtreeRow, k.index.Name)
		return f.Tolerate(err.WithHint("Values larger than 1/3 of a buffer page cannot be indexed.\n" +
			"Consider a function index of an MD5 hash of the value, or use full text indexing."))
	}
}

// checkEntries is the part of checkRow for a GIN index, which has a row for each element of an array.
func (k *indexKey) checkEntries(f *frame, keys []value) error {
	for i, key := range keys {
		if key.IsNull() || !isStringArray(k.types[i]) {
			continue
		}

		for _, element := range key.Array().Elems {
			if len(element.Text()) < maxGINRow/2 {
				continue
			}
			if err := f.Interrupted(); err != nil {
				return err
			}

			values, types := []value{pgtypes.NewInt(int64(i)), element}, []pgtypes.OID{pgtypes.Int2, pgtypes.Text}
			if len(keys) == 1 { // The row then lacks the number of the column.
				values, types = values[1:], types[1:]
			}

			switch size := oversized(values, types, maxGINRow); {
			case size > maxIndexRow:
				return f.Tolerate(errIndexRowSize(size))
			case size > 0:
				return f.Tolerate(sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
					"index row size %d exceeds maximum %d for index \"%s\"", size, maxGINRow, k.index.Name))
			}
		}
	}

	return nil
}

// oversized returns 0 unless an index row is certain to exceed limit with every method of compression. It then returns
// a lower bound for the size with the default method.
func oversized(values []value, types []pgtypes.OID, limit int) int {
	if indexRowSize(values, types, func(text string) int { return len(text) }) <= limit ||
		indexRowSize(values, types, leastCompressed) <= limit {
		return 0
	}
	return indexRowSize(values, types, leastWithPglz)
}

func errIndexRowSize(size int) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
		"index row requires %d bytes, maximum size is %d", size, maxIndexRow)
}

// omits reports whether PostgreSQL leaves the row in f out of a partial index before it reaches an error. Unlike the
// operator AND, it stops at the first condition that is NULL (ExecQual).
func (k *indexKey) omits(f *frame) bool {
	if k.where == nil {
		return false
	}

	included, err := evaluatesTo(f, k.where, true)
	return !included && err == nil
}

// evaluatesTo reports whether a condition has the value want. It stops at the first operand that rules this out.
func evaluatesTo(f *frame, e expr, want bool) (bool, error) {
	if n, ok := e.(*notExpr); ok {
		return evaluatesTo(f, n.arg, !want)
	}

	if b, ok := e.(*boolExpr); ok && b.or != want {
		for _, arg := range b.args {
			if ok, err := evaluatesTo(f, arg, want); !ok || err != nil {
				return false, err
			}
		}
		return true, nil
	}

	v, err := e.eval(f)
	return !v.IsNull() && v.Bool() == want, err
}

// isAboutData reports whether an error is a data exception or a violated constraint.
func isAboutData(err error) bool {
	class := sqlstate.CodeOf(err)[:2]
	return class == "22" || class == "23"
}

// CheckIndexRows applies the limits of PostgreSQL to the existing rows, for a new index that seqd need not build.
func CheckIndexRows(s Session, t *engine.Table, index *engine.Index) error {
	k, err := analyzeKey(s, newHeapRelation(s.Database(), t), index)
	if err != nil || !k.hasLimits() {
		return nil // An index with an expression that seqd does not support is never used.
	}

	now, err := s.Newest(t.OID)
	if err != nil {
		return err
	}

	return k.eachRow(s, now.Rows, func(f *frame, _ engine.Row) error { return k.checkRow(f) })
}

// indexRowSize returns a lower bound for the size of an index row. It is exact if stored is, and if the row has only
// strings and values of a fixed size. The function stored returns the size of a string.
func indexRowSize(values []value, types []pgtypes.OID, stored func(string) int) int {
	size := indexRowHead
	if slices.ContainsFunc(values, value.IsNull) {
		size += nullBitmap
	}

	for i, v := range values {
		t, builtIn := pgtypes.TypeByOID(types[i])
		switch {
		case v.IsNull():
		case isString(types[i]) && len(v.Text()) <= maxShortValue:
			size += 1 + stored(v.Text())
		case isString(types[i]):
			size = alignUp(size, 4) + longValueHead + stored(v.Text())
		case builtIn && t.ByVal:
			size = alignUp(size, int(t.Len)) + int(t.Len)
		case builtIn && t.Len > 0 && types[i] != pgtypes.Name: // An index stores a name without its padding.
			size += int(t.Len)
		}
	}

	return alignUp(size, 8)
}

func alignUp(size, unit int) int { return (size + unit - 1) / unit * unit }
