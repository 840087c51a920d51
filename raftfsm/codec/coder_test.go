package codec

import (
	"reflect"
	"strings"
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
)

// TestDecodingFollowsTheInput covers the inputs that seqd does not write, and that therefore need several passes over
// a description. Each input is a Release command with one item.
func TestDecodingFollowsTheInput(t *testing.T) {
	want := engine.ReleaseItem{
		ID:    engine.SequenceID{Database: 5, Sequence: 6},
		State: sequence.State{LastValue: 1, IsCalled: true},
	}
	for _, tt := range []struct {
		name, item string
		err        string // empty if the item must decode to want
	}{
		{"in order", "\x08\x05\x10\x06\x22\x04\x08\x02\x18\x01", ""},
		{"in reverse order", "\x22\x04\x18\x01\x08\x02\x10\x06\x08\x05", ""},
		{"the last value wins", "\x08\x09\x08\x05\x10\x06\x22\x04\x08\x02\x18\x01", ""},
		{"embedded messages are merged", "\x22\x02\x08\x02\x08\x05\x10\x06\x22\x02\x18\x01", ""},
		{"skippable field", "\x08\x05\xc0\x3e\x07\x10\x06\x22\x04\x08\x02\x18\x01\xc2\x3e\x00", ""},
		{"check after the last pass", "\x22\x04\x18\x01\x10\x01",
			"field 1: field 4: sequence has a negative log_cnt (-1)"},
		{"unknown field between known ones", "\x08\x05\x78\x01\x10\x06", "field 1: field 15: unknown field"},
		{"number too large", "\x08\x80\x80\x80\x80\x10", "field 1: field 1: number 4294967296 is too large"},
		{"bool above 1", "\x22\x02\x18\x02", "field 3: number 2 is too large"},
		{"bytes for a number", "\x0a\x00", "field 1: field 1: malformed"},
		{"number for a message", "\x20\x00", "field 1: field 4: malformed"},
		{"field longer than its message", "\x22\x01\x08\x08\x05", "field 4: malformed"},
	} {
		payload := append([]byte{0x0a, byte(len(tt.item))}, tt.item...)
		e, err := DecodeEntry(seal(append([]byte{1, typeRelease, 0x1a, byte(len(payload))}, payload...)...))
		switch {
		case tt.err == "" &&
			(err != nil || !reflect.DeepEqual(e.Command, &engine.Release{Items: []engine.ReleaseItem{want}})):
			t.Errorf("%s: decoded as %+v, %v", tt.name, e.Command, err)
		case tt.err != "" && (err == nil || !strings.Contains(err.Error(), tt.err)):
			t.Errorf("%s: got error %v, want %q", tt.name, err, tt.err)
		}
	}
}

func TestOneOfHasExactlyOneField(t *testing.T) {
	const drop = "\x12\x02\x08\x07"
	for input, valid := range map[string]bool{
		drop: true, "": false, drop + drop: false, drop + "\x22\x00": false, "\x2a\x00": false,
	} {
		var w engine.Write
		c := decoder([]byte(input))
		if err := c.decode(func() { c.write(&w) }); (err == nil) != valid {
			t.Errorf("%x: decoded as %+v, %v", input, w, err)
		}
	}
}
