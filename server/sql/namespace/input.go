package namespace

import (
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// IsInputError reports whether an error means that a value is invalid for its type. Such errors include violations
// of a domain's constraints, and names of unknown objects in types such as regclass. COPY's ON_ERROR and
// pg_input_is_valid handle only these errors.
func IsInputError(err error) bool {
	code := sqlstate.CodeOf(err)
	return slices.Contains([]sqlstate.Code{"22", "23", "3F", "42"}, code[:min(2, len(code))]) &&
		code != sqlstate.InsufficientPrivilege && code != sqlstate.DivisionByZero
}

// InputText parses text as the input function of typ does. It uses the catalog for regclass and the other reg…
// types, and the session's settings for dates.
func InputText(s Session, typ pgtypes.OID, text string) (value, error) {
	if b := bindingsOf(s); b != nil && changeable(typ) {
		v, err := b.input(s, typ, text)
		if err == nil {
			b.useNamed(s, typ, v)
		}
		return v, err
	}
	if len(text) > meter.MaxUnmetered && (pgtypes.IsReg(typ) || pgtypes.IsEnum(typ) || typ == pgtypes.AclItem) {
		return s.Style().ParseText(typ, text) // It rejects the text as too long.
	}
	if pgtypes.IsReg(typ) {
		return InputReg(s, typ, text)
	}
	if pgtypes.IsEnum(typ) {
		return inputEnum(s, typ, text)
	}
	if pgtypes.IsTableRow(typ) {
		return inputRow(s, typ, text)
	}

	if typ == pgtypes.AclItem {
		return inputACLItem(s, text)
	}
	if e := pgtypes.ElemOf(typ); e != 0 && typ != pgtypes.Int2Vector && typ != pgtypes.OidVector {
		return s.Style().ParseArray(e, text, func(t string) (value, error) {
			if b := bindingsOf(s); b != nil && changeable(e) {
				return b.input(s, e, t)
			}
			return InputText(s, e, t)
		})
	}

	return s.Style().ParseText(typ, text)
}
