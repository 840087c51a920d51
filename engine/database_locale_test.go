package engine

import "testing"

// Release 1.1.0 stored any LC_COLLATE if ICU_LOCALE was C.
func TestCollateName(t *testing.T) {
	for stored, want := range map[string]string{"": "C", "C.utf8": "C.utf8", "en_US.UTF-8": "C"} {
		if got := (&DatabaseInfo{Collate: stored}).CollateName(); got != want {
			t.Errorf("%q is shown as %q, want %q", stored, got, want)
		}
	}
}
