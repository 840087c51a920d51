package archive

import (
	"reflect"
	"testing"

	"seqd/raftfsm/archive/attachment"
)

func FuzzRecord(f *testing.F) {
	r := record{
		archive:   "a",
		cluster:   "c",
		mark:      "m",
		index:     9,
		stage:     restorable,
		base:      1,
		baseSize:  300,
		growth:    7,
		stamp:     stamp{attachment.Origin{System: 1 << 62, Timeline: 2, Database: 3, Table: 4}, 5, 10},
		snapshot:  2,
		part:      []byte("part"),
		fragments: []fragment{{index: 9, term: 2, offset: 3, rest: 4, data: []byte("entry")}},
	}

	row := r.seal(Link{Number: 2})
	if back, err := decode(row); err != nil || !reflect.DeepEqual(back, r) {
		f.Fatalf("%+v was read as %+v, %v", r, back, err)
	}

	for i := range row.Data {
		f.Add(row.Data[:i+1])
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := decode(Row{linkOf(3, data), data})
		if err != nil {
			return
		}
		if back, err := decode(r.seal(Link{2, r.previous})); err != nil || !reflect.DeepEqual(back, r) {
			t.Errorf("%+v was read as %+v, %v", r, back, err)
		}
	})
}
