package node

import (
	"runtime"
	"testing"
	"weak"

	"github.com/hashicorp/raft"
)

// TestLogDoesNotRetainResults stores an entry that is part of a larger object, as the entries of a leader are.
func TestLogDoesNotRetainResults(t *testing.T) {
	type future struct {
		log    raft.Log
		result []int64
	}
	f := &future{raft.Log{Index: 1, Data: []byte("entry")}, make([]int64, 4096)}
	b, result := newBoundedLog(raft.NewInmemStore(), logBudget, 0, nil), weak.Make(&f.result[0])
	if err := b.StoreLog(&f.log); err != nil {
		t.Fatal(err)
	}
	if runtime.GC(); result.Value() != nil {
		t.Error("the log keeps the result of its entry in memory")
	}
	var l raft.Log
	if err := b.GetLog(1, &l); err != nil || string(l.Data) != "entry" {
		t.Errorf("GetLog returned %q, %v", l.Data, err)
	}
}
