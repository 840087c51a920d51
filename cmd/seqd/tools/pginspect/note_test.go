package pginspect

import (
	"math"
	"testing"
)

func TestSplitComment(t *testing.T) {
	note := &Note{First: 1, Last: 9, Key: `public."seqd feed: {"`, Previous: &Block{First: -5, Last: 0}}
	const comment = "order numbers\n" +
		`seqd feed: {"first":1,"last":9,"key":"public.\"seqd feed: \u007b\"","previous":{"first":-5,"last":0}}`

	text, got, err := SplitComment(comment + " (appended later)")
	if err != nil || text != "order numbers (appended later)" || got.Key != note.Key ||
		got.Block != note.Block || *got.Previous != *note.Previous {
		t.Errorf("%q has the text %q and the note %+v: %v", comment, text, got, err)
	}
}

func TestUnfed(t *testing.T) {
	for _, c := range []struct {
		name     string
		now      Type
		noteType string
		noteMax  int64
		blockMax int64
		want     int64
	}{
		{"unchanged", Integer, "integer", math.MaxInt32, 900, math.MaxInt32},
		{"widened to bigint", BigInt, "integer", math.MaxInt32, 900, math.MaxInt64},
		{"widened, with a note of version 1", BigInt, "", math.MaxInt32, 900, math.MaxInt64},
		{"widened, with an explicit limit", BigInt, "integer", 5000, 900, 5000},
		{"bigint with an explicit limit of 2^31-1", BigInt, "bigint", math.MaxInt32, 900, math.MaxInt32},
		{"narrowed", Integer, "bigint", math.MaxInt64, 900, math.MaxInt32},
		{"limit raised while fed", Integer, "integer", 5000, 7000, 7000},
	} {
		s := &Sequence{
			Type:      c.now,
			Increment: 1,
			Min:       100,
			Max:       c.blockMax,
			Note:      &Note{Start: 1, Min: 1, Max: c.noteMax, Type: c.noteType},
		}
		if u := s.Unfed(); u.Min != 1 || u.Start != 1 || u.Max != c.want {
			t.Errorf("%s: START %d MINVALUE %d MAXVALUE %d, want MAXVALUE %d", c.name, u.Start, u.Min, u.Max, c.want)
		}
	}
}
