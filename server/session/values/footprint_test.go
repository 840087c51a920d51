package values

import (
	"testing"
	"unsafe"
)

func TestEntryKeepsItsSizeClass(t *testing.T) {
	if size := unsafe.Sizeof(entry{}); size > 128 {
		t.Errorf("an entry has %d bytes, want at most 128; measure with make bench BENCH=idle", size)
	}
}
