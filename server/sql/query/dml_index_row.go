package query

import (
	"encoding/binary"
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
	maxIndexRow   = 8191 // A larger row gets another message.
	indexRowHead  = 8
	nullBitmap    = 8
	maxShortValue = 126 // A value up to this length has a header of one byte, and is not aligned.
	longValueHead = 4
	minCompressed = 510 // An index compresses a value only if it is larger than this, including its header.
)

// isString reports whether the size of a type's values is the length of their text.
func isString(t pgtypes.OID) bool {
	return t == pgtypes.Text || t == pgtypes.Varchar || t == pgtypes.BPChar || t == pgtypes.Bytea || pgtypes.IsCitext(t)
}

// hasLimits reports whether checkRow can find a fault. It leaves out user-defined functions, which must run only once.
func (k *indexKey) hasLimits() bool {
	includesString := slices.ContainsFunc(k.index.Include, func(n int16) bool {
		return isString(k.rel.columns[k.rel.place(n)].Type)
	})
	return k.functions == nil && (k.mayFail || includesString || slices.ContainsFunc(k.types, isString))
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
	case out || k.index.Method != "btree":
		return nil
	}

	types := slices.Clip(k.types)
	for _, n := range k.index.Include {
		at := k.rel.place(n)
		values = append(values, f.row[at])
		types = append(types, k.rel.columns[at].Type)
	}

	if indexRowSize(values, types, func(text string) int { return len(text) }) <= maxBtreeRow {
		return nil
	}

	// The message has the size with the default method. No other compression must make the row fit either.
	switch size := indexRowSize(values, types, leastWithPglz); {
	case indexRowSize(values, types, leastCompressed) <= maxBtreeRow:
		return nil
	case size > maxIndexRow:
		return f.Tolerate(sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"index row requires %d bytes, maximum size is %d", size, maxIndexRow))
	default:
		err := sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"index row size %d exceeds btree version 4 maximum %d for index \"%s\"", size, maxBtreeRow, k.index.Name)
		return f.Tolerate(err.WithHint("Values larger than 1/3 of a buffer page cannot be indexed.\n" +
			"Consider a function index of an MD5 hash of the value, or use full text indexing."))
	}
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

// leastWithPglz returns a lower bound for the size of a string after an index has compressed it with the
// default method.
func leastWithPglz(text string) int {
	if longValueHead+len(text) <= minCompressed {
		return len(text)
	}

	literals, _ := repetitions(text)
	return pglzSize(len(text), literals)
}

// leastCompressed returns a lower bound for the size of a string with either method. It applies to short strings too,
// because an index keeps the compression that a value has in a table. In lz4, a repetition costs three bytes, and the
// header four.
func leastCompressed(text string) int {
	literals, runs := repetitions(text)
	return min(pglzSize(len(text), literals), literals+3*runs+4)
}

// pglzSize returns a lower bound for the size of a string with the given length and number of literal bytes. Each
// literal costs nine bits, and the string is stored unchanged unless it shrinks by a quarter.
func pglzSize(length, literals int) int {
	if least := literals * 9 / 8; least < length*3/4 {
		return least
	}
	return length
}

// repetitions divides a string into runs that a compression could replace, and literal bytes. Both of PostgreSQL's
// methods replace only four or more bytes that have occurred before. A collision of hashes, or an unexamined end, only
// lowers the bounds that follow from the result.
func repetitions(text string) (literals, runs int) {
	const least, examined, hashBits = 4, 16 << 10, 19
	var seen [1 << hashBits / 64]uint64
	repeatedUntil := -1
	for i := 0; i+least <= min(len(text), examined); i++ {
		hash := binary.LittleEndian.Uint32([]byte(text[i:i+least])) * 2654435761 >> (32 - hashBits)
		if seen[hash/64]>>(hash%64)&1 == 1 {
			if i > repeatedUntil {
				runs++
			}
			repeatedUntil = i + least
		}

		seen[hash/64] |= 1 << (hash % 64)
		if i >= repeatedUntil {
			literals++
		}
	}

	return literals, runs
}
