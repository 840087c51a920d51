package tuple

import (
	"seqd/server/sql/budget"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// Session is charged for the work and the memory that a large row needs. A row is large if it has at least budget.Long
// bytes.
type Session interface {
	Budget() *budget.SessionAccount
	TimeSlice() *budget.TimeSlice
}

// shortValue is the length in bytes below which decodeLarge copies a value without charging for it. A short value
// then does not keep its row alive.
const shortValue = 256

// decodeLarge decodes a large row, which many sessions may read at once. Strings point into text instead of being
// copied. Other values are charged before they are allocated, and stay charged until they are garbage collected.
func decodeLarge(s Session, text string, types []pgtypes.OID, row []pgtypes.Value) (err error) {
	s.TimeSlice().BeforeCopy(len(text))
	m := s.TimeSlice().Meter()
	account := s.Budget().Open()
	defer account.Close()
	defer m.Finish(m.Enter(account), &err)

	budget.ShareRow(text)
	for i, typ := range types {
		value, rest, null, err := next(text)
		if err != nil {
			return err
		}

		text = rest
		if null || typ == 0 {
			row[i] = pgtypes.Null()
		} else if row[i], err = decodeValue(m, account, typ, value); err != nil {
			return err
		}
	}

	return nil
}

func decodeValue(m *meter.Meter, account *budget.Account, typ pgtypes.OID, stored string) (v pgtypes.Value, err error) {
	switch {
	case len(stored) < shortValue:
		return pgtypes.ParseStored(nil, typ, []byte(stored))
	case typ == pgtypes.JSONB && stored[0] == 1: // The first byte is the version of the format.
		return pgtypes.NewText(stored[1:]), nil
	case storedVerbatim(typ):
		return pgtypes.NewText(stored), nil
	}

	if refused := account.Parse(pgtypes.ParsedSize(typ, meter.Bytes(stored)), func() pgtypes.Value {
		v, err = pgtypes.ParseStored(m, typ, meter.Bytes(stored))
		return v
	}); refused != nil {
		return v, refused
	}

	return v, err
}

// storedVerbatim reports whether the stored form of a type's values equals their form in memory.
func storedVerbatim(typ pgtypes.OID) bool {
	switch typ {
	case pgtypes.Text, pgtypes.Varchar, pgtypes.BPChar, pgtypes.Bytea, pgtypes.JSON, pgtypes.XML:
		return true
	}
	return pgtypes.IsCitext(typ)
}

// encodeLarge encodes a large row of about the given size.
func encodeLarge(s Session, size int, types []pgtypes.OID, row []pgtypes.Value) (_ string, err error) {
	s.TimeSlice().BeforeCopy(size)
	m := s.TimeSlice().Meter()
	account := s.Budget().Open()
	defer account.Close()
	defer m.Finish(m.Enter(account), &err)

	m.Grow(size)
	b, err := appendRow(m, make([]byte, 0, size), types, row)
	if cap(b)-len(b) > len(b)/64 { // The table would keep the unused part of the buffer alive.
		b = meter.Concat(m, b)
	}

	return meter.String(b), err
}
