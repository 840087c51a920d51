package engine

import (
	"os"
	"regexp"
	"testing"

	"seqd/engine/sequence"
)

// TestMarkersKeepTheirStoredForm pins the number and the text of each marker, as the releases have stored them.
func TestMarkersKeepTheirStoredForm(t *testing.T) {
	s := newScript(t)
	tx := s.begin()
	seq := s.create(tx, "s")
	keys := DumpedKeys{Present: true, Offset: 7}
	s.must(tx.BeginHold("first"))
	s.must(tx.ResumeHeld(seq))
	s.must(tx.SetDumpedKeys(seq, keys))
	s.must(tx.SetIDOffset(seq, 1000))
	s.must(tx.SetDoubts(seq, "no-ids"))
	s.must(tx.SetKeptKeys(seq, DumpedKeys{Suspended: true}))
	s.must(tx.SetUnpositioned(seq, Unpositioned{Loader: Loader{PID: 7, Start: 8}, Suspended: true}))
	s.must(tx.SetRowSecurity(seq, RowSecurityEnabled|RowSecurityForced))

	written := func(column int32) *Comment {
		marker, _ := tx.Get(CommentKey(ClassRelation, seq, column)).(*Comment)
		return marker
	}

	for _, c := range []struct {
		marker *Comment
		class  Class
		column int32
		text   string
	}{
		{RowsMissing(1, DefaultReason), ClassRelation, -1, "rows are missing"},
		{HasChildrenMarker(1), ClassRelation, -2, "has children"},
		{parentsMarker(1, []OID{20, 30}, false), ClassRelation, -3, "child 20 30"},
		{parentsMarker(1, []OID{20}, true), ClassRelation, -3, "partition 20"},
		{HadRowsMarker(1), ClassRelation, -4, "had rows"},
		{NullColumnMarker(1), ClassRelation, -5, "generation expression skipped"},
		{SuspensionMarker(1, KeysNotLoaded), ClassRelation, -6, "keys_not_loaded"},
		{written(columnDumpedKeys), ClassRelation, -7, "keys=present offset=7"},
		{SecretSuppliedMarker(1), ClassRelation, -8, "secret supplied"},
		{LabelSkippedMarker(1), ClassRelation, -9, "label skipped"},
		{SecretUntriedMarker(1, sequence.State{LastValue: 42, IsCalled: true}), ClassRelation, -10, "42 true"},
		{holdMarker("first"), ClassRole, -11, "first"},
		{written(columnResumed), ClassRelation, -12, "first 5"},
		{SecretUsedMarker(1), ClassRelation, -13, "secret used"},
		{KeysSuppliedMarker(1), ClassRelation, -14, "keys supplied"},
		{written(columnIDOffset), ClassRelation, -15, "1000"},
		{written(columnKeptKeys), ClassRelation, -16, "keys=suspended"},
		{written(columnDoubts), ClassRelation, -17, "no-ids"},
		{alteredMarker(1), ClassRelation, -18, "altered"},
		{written(columnUnpositioned), ClassRelation, -19, "true 7 8"},
		{written(columnRowSecurity), ClassRelation, -20, "3"},
	} {
		if c.marker == nil {
			t.Errorf("marker %d was not written", c.column)
			continue
		}

		if c.marker.Class != c.class || c.marker.Column != c.column || c.marker.Text != c.text {
			t.Errorf("got %+v, want class %d, column %d and text %q", *c.marker, c.class, c.column, c.text)
		}
	}
}

// TestMarkersHaveDistinctNumbers reads the declarations, so that it also covers a marker that has just been added.
func TestMarkersHaveDistinctNumbers(t *testing.T) {
	source, err := os.ReadFile("marker.go")
	if err != nil {
		t.Fatal(err)
	}

	names := map[string]string{}
	for _, declaration := range regexp.MustCompile(`(?m)^\t(\w+) += (-\d+)`).FindAllStringSubmatch(string(source), -1) {
		name, number := declaration[1], declaration[2]
		if other, used := names[number]; used {
			t.Errorf("%s reuses the number %s of %s", name, number, other)
		}
		names[number] = name
	}

	if len(names) != 20 {
		t.Errorf("marker.go has %d numbers, want 20; add a new marker to TestMarkersKeepTheirStoredForm", len(names))
	}
}
