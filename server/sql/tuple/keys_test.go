package tuple

import (
	"strings"
	"testing"

	"seqd/server/sql/pgtypes"
)

// TestStoredKeys fixes the format of stored keys, and checks that they never appear as the value of a column.
func TestStoredKeys(t *testing.T) {
	keys := Keys("").With(7, []byte("old")).With(1<<24, nil).With(7, []byte("k"))
	if want := Keys("\x80\x00" + "\x00\x00\x00\x07\x01k" + "\x01\x00\x00\x00\x00"); keys != want {
		t.Fatalf("the keys are encoded as %q, want %q", keys, want)
	}

	for index, want := range map[uint32]string{7: "k", 1 << 24: ""} {
		if key, ok := keys.Get(index); !ok || key != want {
			t.Errorf("index %d has the key %q (%v), want %q", index, key, ok, want)
		}
	}

	if key, ok := keys.Get(8); ok {
		t.Errorf("an unknown index has the key %q", key)
	}

	// The length of the second value starts with the same byte as the mark, and the third value contains the mark.
	for _, value := range []string{"", strings.Repeat("x", 127), keysMark} {
		columns, err := Encode(nil, []pgtypes.OID{pgtypes.Bytea}, []pgtypes.Value{pgtypes.NewText(value)})
		if err != nil {
			t.Fatal(err)
		}
		if c, k := Split(columns + string(keys)); c != columns || k != keys || KeysOf(columns) != "" {
			t.Errorf("the row with %q splits into %q and %q", value, c, k)
		}

		row := make([]pgtypes.Value, 3) // Two columns were added later.
		err = Decode(nil, columns+string(keys), []pgtypes.OID{pgtypes.Bytea, pgtypes.Text, pgtypes.Text}, row)
		if err != nil || row[0].Text() != value || !row[1].IsNull() || !row[2].IsNull() {
			t.Errorf("the row with %q decodes as %v, %v", value, row, err)
		}
	}
}
