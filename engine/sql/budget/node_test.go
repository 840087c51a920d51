package budget

import (
	"runtime"
	"runtime/debug"
	"testing"
	"unsafe"
)

// Reading the weak pointer of a value during a collection keeps the value alive, so forget must read it only after
// a collection has finished.
func TestLargeValuesAreExaminedOncePerCollection(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	n := NewNode(8*mib, 8*mib, 2)
	a, live := n.Open(), make([]byte, mib)
	if err := a.Copy(mib, func() unsafe.Pointer { return unsafe.Pointer(&live[0]) }); err != nil {
		t.Fatal(err)
	}
	n.forget()
	n.track(nil, mib, a.long, a.session) // This value looks freed as soon as it is examined.
	if n.forget(); len(n.long) != 2 {
		t.Error("the values were examined again without a collection")
	}
	runtime.GC()
	if n.forget(); len(n.long) != 1 {
		t.Errorf("%d values are tracked after a collection, want 1", len(n.long))
	}
	runtime.KeepAlive(live)
}

// A request that arrives during a forced collection must not queue another one directly after it.
func TestForcedCollectionCountsAsRest(t *testing.T) {
	n := NewNode(mib, mib, 2)
	resting := false
	n.runGC = func() { resting = n.resting() }
	n.collect(func() bool { return false })
	if !resting {
		t.Error("a collection could be forced while another one was running")
	}
	if n.restUntil.Store(nil); n.resting() {
		t.Error("the pause does not end")
	}
}
