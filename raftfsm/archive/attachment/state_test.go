package attachment

import "testing"

// A copy of a data directory can log entries before it has a mark. They must not pass for the original's.
func TestHistoryEndsWithTheTerm(t *testing.T) {
	var s State
	s.Apply(5, 2, &Note{Kind: NoteBegin, Mark: "a"})
	s.Logged(6, 2, 0)
	s.Logged(8, 3, 0)
	s.Apply(9, 3, &Note{Kind: NoteMark, Mark: "b"})
	if !s.Contains("a", 6) || s.Contains("a", 7) || !s.Contains("b", 9) || s.Contains("c", 1) {
		t.Errorf("wrong history: %+v", s)
	}
}

func TestFenceIsFinal(t *testing.T) {
	for kind := NoteBegin; kind <= NoteFence; kind++ {
		s := State{Phase: Fenced}
		if s.Apply(1, 1, &Note{Kind: kind}); s.Phase != Fenced {
			t.Errorf("note %d leads to phase %d", kind, s.Phase)
		}
	}
}
