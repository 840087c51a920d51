package budget

import (
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"unsafe"
	"weak"

	"seqd/server/sql/pgtypes"
)

// Reading the weak pointer of a value during a collection keeps the value alive, so forget must read it only after
// a collection has finished.
func TestLargeValuesAreExaminedOncePerCollection(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))

	n := NewNode(8*mib, 8*mib, 2)
	a := n.Open()
	live := make([]byte, mib)
	if err := a.Copy(mib, func() unsafe.Pointer { return unsafe.Pointer(&live[0]) }); err != nil {
		t.Fatal(err)
	}

	n.forget()
	n.track(nil, mib, a.long, a.session) // This value looks freed as soon as it is examined.
	n.forget()

	if len(n.long) != 2 {
		t.Error("the values were examined again without a collection")
	}

	runtime.GC()
	n.forget()
	if len(n.long) != 1 {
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

	n.restUntil.Store(nil)
	if n.resting() {
		t.Error("the pause does not end")
	}
}

// keeper is the Owner of a session that keeps a value.
type keeper struct {
	Owner
	value pgtypes.Value
}

func TestChargeDoesNotKeepSessionAlive(t *testing.T) {
	n := NewNode(8*mib, 8*mib, 2)
	owner := &keeper{value: pgtypes.NewText(strings.Repeat("x", mib))}
	s := n.OpenSession(owner, 1)
	session := weak.Make(owner)
	if err := s.Open().Made(owner.value); err != nil {
		t.Fatal(err)
	}

	s.Close()
	runtime.GC()
	if session.Value() != nil || n.Used() != 0 {
		t.Errorf("session %p is in memory, and %d bytes are charged", session.Value(), n.Used())
	}
}

// A function can return a string from the catalog, which outlives the session.
func TestStoredValueIsChargedOnceAndUntilClose(t *testing.T) {
	n := NewNode(8*mib, 8*mib, 2)
	stored := strings.Repeat("x", mib)
	s := n.OpenSession(&keeper{}, 1)
	for _, size := range []int{mib / 2, mib, mib, mib / 4} {
		if err := s.Open().Made(pgtypes.NewText(stored[:size])); err != nil {
			t.Fatal(err)
		}
	}

	runtime.GC()
	if n.Used() != mib || s.Used() != mib {
		t.Errorf("the node is charged %d bytes and the session %d, want %d", n.Used(), s.Used(), mib)
	}
	if n.CheckReleased() == nil {
		t.Error("CheckReleased ignores an open session")
	}

	s.Close()
	runtime.GC()
	if n.Used() != 0 || n.CheckReleased() != nil {
		t.Errorf("%d bytes are charged after Close: %v", n.Used(), n.CheckReleased())
	}

	runtime.KeepAlive(stored)
	runtime.KeepAlive(s)
}
