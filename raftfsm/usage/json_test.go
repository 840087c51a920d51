package usage

import (
	"encoding/json"
	"reflect"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

// TestCopyIsPlainJSON compares the two functions with encoding/json, which earlier releases use.
func TestCopyIsPlainJSON(t *testing.T) {
	rows := []*row{{At: 5, Values: 7}, {Serial: 9}}
	for _, want := range []Copy{{Life: 1}, {
		Cluster: "c",
		Serial:  9,
		Rows:    rows,
		Reports: map[uint64]uint64{1: 2},
		Who:     []uint32{3},
	}} {
		var got Copy
		b, err := want.Encode()
		must.OK(t, err)
		must.OK(t, json.Unmarshal(b, &got))

		if len(got.Rows) == 0 {
			got.Rows = nil
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("encoded as %s", b)
		}

		b, err = json.Marshal(want)
		if want.Rows == nil {
			b = append([]byte(`{"Rows":null,"Unknown":[1],`), b[1:]...)
		}

		must.OK(t, err)
		if got, err := DecodeCopy(b); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s was decoded as %+v, %v", b, got, err)
		}

		for n := range len(b) {
			if _, err := DecodeCopy(b[:n]); err == nil {
				t.Errorf("%s was accepted", b[:n])
			}
		}
	}
}
