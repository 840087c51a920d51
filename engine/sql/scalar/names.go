package scalar

import (
	"strconv"

	"seqd/engine/sql/pgtypes"
)

func init() {
	add(map[string]Func{
		// nameconcatoid makes a name unique by appending an OID.
		"nameconcatoid": func(a []Value) (Value, error) {
			suffix := "_" + strconv.FormatUint(uint64(a[1].OID()), 10)
			return text(pgtypes.ClipName(a[0].Text()[:min(len(a[0].Text()), 63-len(suffix))]) + suffix)
		},
	})
}
