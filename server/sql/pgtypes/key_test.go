package pgtypes

import (
	"encoding/binary"
	"strings"
	"testing"
)

// Nodes of earlier releases derive the lock on a unique key from these bytes.
func TestKeysKeepTheirEncoding(t *testing.T) {
	large := `\x` + strings.Repeat("ab", 100_000)
	for _, test := range []struct {
		typ        OID
		text, want string
	}{
		{Bytea, `\x00ff`, `\x00ff`},
		{Bytea, large, large},
		{Numeric, "100.00", "100"},
		{Numeric, "-0.50", "-0.5"},
		{Numeric, "0.000", "0"},
		{BPChar, "a b  ", "a b"},
		{Citext, "Ab", "ab"},
		{JSONB, `{"b":[1.50,10,"\n"],"a":0.0}`, `{"a": 0, "b": [1.5, 10, "\n"]}`},
	} {
		v, err := ParseText(test.typ, test.text)
		if err != nil {
			t.Fatal(err)
		}
		want := string(binary.BigEndian.AppendUint32([]byte{1}, uint32(len(test.want)))) + test.want
		if got := string(AppendKey(nil, test.typ, v)); got != want {
			t.Errorf("%s %.40s: got %.60q, want %.60q", Format(test.typ), test.text, got, want)
		}
	}
}
