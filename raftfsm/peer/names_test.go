package peer

import (
	"strings"
	"testing"
)

func TestNameOf(t *testing.T) {
	for _, name := range []string{
		"a", "~", "db~1", "db~0123456789abcdef", "db~loadbalancer", "a@b", strings.Repeat("x", 64),
	} {
		id := NewID(name)
		if NameOf(name) != name || NameOf(id) != name || id == NewID(name) || NameOf(NewID(id)) != name {
			t.Errorf("name %q: the ID is %q, and its name is %q", name, id, NameOf(id))
		}
		if Slot(id) != Slot(name) {
			t.Errorf("%q and %q have different slots", id, name)
		}
		if got, want := WithNames("{"+id+" "+name+"} "+id), "{"+name+" "+name+"} "+name; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	// Data directories store IDs, so this one must be recognized by every later release.
	if got := NameOf("D~bb91199a6f33c951"); got != "D" {
		t.Errorf("got %q, want D", got)
	}
}

func TestResolve(t *testing.T) {
	a := NewID("a")
	b := NewID("b")
	b2 := NewID("b")
	c := NewID("c")
	ids := []string{a, b, b2, c, "c"}
	for name, want := range map[string]string{"a": a, a: a, "b": "", b2: b2, "c": "c", "d": "d"} {
		if got, err := Resolve(name, ids); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, want)
		}
	}
}
