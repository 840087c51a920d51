package codec

import (
	"slices"
	"strconv"
	"testing"

	"seqd/engine"
)

// TestDecodingAnArrayAllocatesLittle checks that the number of heap allocations does not depend on the number of keys.
func TestDecodingAnArrayAllocatesLittle(t *testing.T) {
	call := engine.KeyCall{Keys: []string{""}}
	for i := range engine.MaxAllocate - 1 {
		call.Keys = append(call.Keys, strconv.Itoa(i))
	}
	b := appendKeyCall(nil, &call)
	var got engine.KeyCall
	n := testing.AllocsPerRun(5, func() {
		got = engine.KeyCall{}
		if err := decodeKeyCall(b, &got); err != nil {
			t.Fatal(err)
		}
	})
	if n > 4 || !slices.Equal(got.Keys, call.Keys) {
		t.Errorf("decoding made %v heap allocations and returned %d keys", n, len(got.Keys))
	}
}
