// Package tuple turns the values of a table's row into the text that the engine keeps, and back.
//
// A row is written into logs, snapshots and backups, so its form never changes. It has, for each
// column in the order of their numbers, dropped ones too:
//
//	0                        if the value is NULL
//	length + 1 (uvarint)     and then the value as PostgreSQL's protocol sends it in binary
//
// NULLs at the end are left out. So a row is still right when its table gets another column.
package tuple

import (
	"encoding/binary"
	"errors"

	"seqd/engine/sql/pgtypes"
)

// ErrDamaged says that a text is no row. It can't happen unless the text comes from elsewhere.
var ErrDamaged = errors.New("stored row is corrupt")

// Encode returns the text of a row. types are those of the columns, 0 for a dropped one.
func Encode(types []pgtypes.OID, row []pgtypes.Value) (string, error) {
	var b []byte
	nulls := 0
	for i, v := range row {
		if v.IsNull() || types[i] == 0 {
			nulls++
			continue
		}
		for ; nulls > 0; nulls-- {
			b = append(b, 0)
		}
		start := len(b)
		b = append(b, 0) // the length fits in one byte, usually
		var err error
		if b, err = pgtypes.AppendBinary(b, types[i], v); err != nil {
			return "", err
		}
		length := uint64(len(b)-start-1) + 1
		if length < 1<<7 {
			b[start] = byte(length)
			continue
		}
		var head [binary.MaxVarintLen64]byte
		n := binary.PutUvarint(head[:], length)
		b = append(b, head[:n-1]...)
		copy(b[start+n:], b[start+1:len(b)-n+1])
		copy(b[start:], head[:n])
	}
	return string(b), nil
}

// Decode reads a row into row, which has a place for each column. If used is not nil, it reads only
// the columns that are set in it.
func Decode(text string, types []pgtypes.OID, used []bool, row []pgtypes.Value) error {
	for i := range types {
		value, rest, null, err := next(text)
		if err != nil {
			return err
		}
		text = rest
		if null || types[i] == 0 || used != nil && !used[i] {
			row[i] = pgtypes.Null()
			continue
		}
		if row[i], err = pgtypes.ParseBinary(types[i], []byte(value)); err != nil {
			return err
		}
	}
	return nil
}

// next returns the first value of a text, and what follows it. Behind the end all values are NULL.
func next(text string) (value, rest string, null bool, err error) {
	if text == "" {
		return "", "", true, nil
	}
	length, n := uint64(text[0]), 1
	if length >= 1<<7 {
		head := []byte(text[:min(len(text), binary.MaxVarintLen64)])
		length, n = binary.Uvarint(head)
	}
	switch {
	case n <= 0 || length > uint64(len(text)-n)+1:
		return "", "", false, ErrDamaged
	case length == 0:
		return "", text[n:], true, nil
	}
	end := n + int(length-1)
	return text[n:end], text[end:], false, nil
}
