package initdb

import (
	"strings"
	"testing"

	_ "seqd/cmd/e2e/harness/testenv"
)

func TestOrder(t *testing.T) {
	for names, fails := range map[string]bool{
		"V01__a V10__a V2__a": true,
		"V1.10__a V1.2__a":    true,
		"V1.1__a V1__a":       true,
		"V1_1__a V1__a":       true,
		"V100000000000000000000__a V1_notes V9__a": true,

		"V1__a V2__a V9__a":     false,
		"V02.0__a V10.1__a":     false,
		"V09__a V10__a":         false,
		"V1.0__a V1__b V2_1__a": false,
		"V0__a V1__2__a V1__a":  false,
		"10_a 1_a 2_a":          false,
		"V10_a V2_a":            false,
		"v10__a v2__a":          false,
	} {
		if err := checkOrder("db", strings.Fields(names)); (err != nil) != fails {
			t.Errorf("%s: got %v, want an error: %t", names, err, fails)
		}
		if err := checkOrder(imageDir+"/", strings.Fields(names)); err != nil {
			t.Errorf("%s in the image's directory: %v", names, err)
		}
	}
}
