package namespace

import "seqd/engine/sql/pgtypes"

// InputText parses text as the input function of typ does. It uses the catalog for regclass and the other reg…
// types, and the session's settings for dates.
func InputText(s Session, typ pgtypes.OID, text string) (value, error) {
	if b := bindingsOf(s); b != nil && changeable(typ) {
		return b.input(s, typ, text)
	}
	if pgtypes.IsReg(typ) {
		return InputReg(s, typ, text)
	}
	if pgtypes.IsEnum(typ) {
		return inputEnum(s, typ, text)
	}
	if typ == pgtypes.AclItem {
		return inputACLItem(s, text)
	}
	if e := pgtypes.ElemOf(typ); e != 0 && typ != pgtypes.Int2Vector && typ != pgtypes.OidVector {
		return pgtypes.ParseArrayWith(e, text, func(t string) (value, error) { return InputText(s, e, t) })
	}
	return s.Style().ParseText(typ, text)
}
