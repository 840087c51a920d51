package randomsql

import (
	"fmt"

	"seqd/engine/sql/pgtypes"
)

// large returns a short expression whose value is a large value of a type. For a type of fixed size that is not an
// integer, it returns an ordinary literal.
func (m *Maker) large(info *pgtypes.Type) string {
	n := max(1, m.Large>>m.IntN(8))
	if elem, ok := pgtypes.TypeByOID(pgtypes.ElemOf(info.OID)); ok {
		return fmt.Sprintf("array_fill(%s::%s, ARRAY[%d])", quoted(m.text(elem)), elem.Format, 1+n/16)
	}
	repeated := func(text string) string { return fmt.Sprintf("repeat(%s, %d)", quoted(text), 1+n/max(1, len(text))) }
	switch info.Name {
	case "int4", "int8":
		return fmt.Sprintf("%d::%s", n, info.Format)
	case "numeric":
		return fmt.Sprintf("repeat('9', %d)::numeric", min(n, 100_000))
	case "json", "jsonb":
		return fmt.Sprintf("('[' || %s || '0]')::%s", repeated(`{"a":[1]},`), info.Format)
	case "text", "varchar", "bytea":
		return repeated(pick(m, []string{"x", "a,b ", "%s", m.text(info)})) + "::" + info.Format
	}
	return quoted(m.text(info)) + "::" + info.Format
}
