package tuple

import (
	"encoding/binary"

	"seqd/engine/sql/budget"
	"seqd/engine/sql/meter"
	"seqd/engine/sql/pgtypes"
)

// shortValue is the length in bytes below which DecodeLarge copies a value without charging for it. A short value
// then does not keep its row alive.
const shortValue = 256

// DecodeLarge is like Decode, for a row of at least budget.Long bytes that many sessions may read at once. Strings
// point into text instead of being copied. Other values are charged to the account before they are allocated.
func DecodeLarge(account *budget.Account, text string, types []pgtypes.OID, row []pgtypes.Value) error {
	budget.ShareRow(text)
	for i, typ := range types {
		value, rest, null, err := next(text)
		if err != nil {
			return err
		}
		if text = rest; null || typ == 0 {
			row[i] = pgtypes.Null()
		} else if row[i], err = decodeValue(account, typ, value); err != nil {
			return err
		}
	}
	return nil
}

func decodeValue(account *budget.Account, typ pgtypes.OID, stored string) (v pgtypes.Value, err error) {
	switch {
	case len(stored) < shortValue:
		return pgtypes.ParseStored(typ, []byte(stored))
	case typ == pgtypes.JSONB && stored[0] == 1: // The first byte is the version of the format.
		return pgtypes.NewText(stored[1:]), nil
	case storedVerbatim(typ):
		return pgtypes.NewText(stored), nil
	}
	if refused := account.Parse(decodedSize(typ, stored), func() pgtypes.Value {
		v, err = pgtypes.ParseStored(typ, meter.Bytes(stored))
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

// decodedSize returns the approximate size in bytes that a stored value has in memory. The value must not be short.
func decodedSize(typ pgtypes.OID, stored string) int {
	if typ == pgtypes.Bit || typ == pgtypes.Varbit {
		return 8 * len(stored)
	}
	if pgtypes.ElemOf(typ) == 0 {
		return len(stored)
	}
	// An array has a header of 12 bytes, followed by the length and the lower bound of each dimension.
	b, elements := meter.Bytes(stored), 1
	for i := range min(binary.BigEndian.Uint32(b), pgtypes.MaxDims) {
		elements = min(elements*int(binary.BigEndian.Uint32(b[12+8*i:])), len(b)/4)
	}
	return len(b) - 4*elements + elements*budget.ValueSize
}

// Size returns the approximate size in bytes of a row's encoding.
func Size(row []pgtypes.Value) int {
	const fixed = 24 // Room for the length, and for a value of fixed size.
	return fixed*len(row) + budget.EncodedSize(row)
}
