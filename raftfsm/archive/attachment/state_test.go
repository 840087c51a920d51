package attachment

import (
	"testing"

	"seqd/engine"
)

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
	for kind := NoteBegin; kind <= NoteOverrule; kind++ {
		s := State{Phase: Fenced}
		s.Apply(1, 1, &Note{Kind: kind})
		if s.Phase != Fenced {
			t.Errorf("note %d leads to phase %d", kind, s.Phase)
		}
	}
}

func TestOnlyTheOperatorEndsSuperseded(t *testing.T) {
	for kind := NoteBegin; kind <= NoteOverrule; kind++ {
		s := State{Phase: Detached}
		s.Apply(1, 1, &Note{Kind: NoteSupersede})
		s.Apply(2, 1, &Note{Kind: kind})
		if (s.Phase == Superseded) == (kind == NoteOverrule) || !s.Detached() {
			t.Errorf("note %d leads to phase %d", kind, s.Phase)
		}
	}
}

// A restore skips a margin of reserved values, but has no margin for keys or for a new position.
func TestOnlyChangesWaitForTheArchive(t *testing.T) {
	for _, c := range []struct {
		command engine.Command
		change  bool
	}{
		{&engine.Allocate{}, true}, {&engine.SetVal{}, true}, {&engine.Commit{}, true},
		{&engine.CreateDatabase{}, true}, {&engine.DropDatabase{}, true},
		{&engine.Reserve{}, false}, {&engine.Release{}, false}, {&engine.Tick{}, false}, {&engine.Recheck{}, false},
	} {
		s := State{Phase: Attached}
		s.Executed(7, c.command, false, engine.Result{})
		if IsChange(c.command) != c.change || (s.Changed == 7) != c.change {
			t.Errorf("%T in entry 7: IsChange is %t, want %t; the last change is entry %d",
				c.command, IsChange(c.command), c.change, s.Changed)
		}
	}
}
