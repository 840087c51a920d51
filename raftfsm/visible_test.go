package raftfsm

import (
	"testing"

	"seqd/engine"
)

func TestChangesCatalog(t *testing.T) {
	worker := (&engine.WorkerID{Pool: "p"}).Object()
	for _, tt := range []struct {
		name   string
		writes []engine.Write
		want   bool
	}{
		{"only rows", nil, false},
		{"CREATE SEQUENCE", []engine.Write{&engine.PutSequence{}}, true},
		{"DROP SCHEMA", []engine.Write{&engine.Drop{Key: engine.Key{Class: engine.ClassSchema}}}, true},
		{"CREATE EXTENSION",
			[]engine.Write{&engine.Put{Object: &engine.SecurityLabel{Class: engine.ClassExtension}}}, true},
		{"worker IDs", []engine.Write{&engine.Put{Object: worker}, &engine.Drop{Key: worker.Key()}}, false},
	} {
		if got := ChangesCatalog(&engine.Commit{Writes: tt.writes}); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}
