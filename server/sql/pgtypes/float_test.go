package pgtypes

import "testing"

// TestFloats compares with PostgreSQL 15's output for floats whose shortest text lies exactly halfway to a neighboring
// float.
func TestFloats(t *testing.T) {
	for f, want := range map[float64]string{
		47342657607658656:  "4.7342657607658656e+16",
		9007199254740996:   "9.007199254740996e+15",
		1e23:               "9.999999999999999e+22",
		-47342657607658656: "-4.7342657607658656e+16",
	} {
		if got := appendFloat(nil, f, 64); string(got) != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
