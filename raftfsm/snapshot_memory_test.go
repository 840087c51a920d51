package raftfsm

import (
	"runtime"
	"strconv"
	"strings"
	"testing"

	"seqd/engine"
	"seqd/raftfsm/codec"
)

// measuringSink discards a snapshot. It measures the live heap after each megabyte.
type measuringSink struct {
	sink
	written int
	live    []int
}

func (s *measuringSink) Write(b []byte) (int, error) {
	if s.written>>20 == len(s.live) {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		s.live = append(s.live, int(m.HeapAlloc))
	}

	s.written += len(b)
	return len(b), nil
}

// TestSnapshotFreesWrittenKeys changes all keys after a snapshot was captured, so that only the snapshot refers to the
// originals. Their memory must become free while it is written, or a busy node would hold two whole copies.
func TestSnapshotFreesWrittenKeys(t *testing.T) {
	k := newKeyed(t)
	changeAll := func() {
		for batch := range 40 {
			call := engine.KeyCall{ID: engine.SequenceID{Database: engine.PostgresDatabase, Sequence: 20000}}
			for i := range 1000 {
				call.Keys = append(call.Keys, strconv.Itoa(batch*1000+i)+strings.Repeat("k", 200))
			}

			k.apply(codec.Entry{Command: &engine.Allocate{Room: 1 << 30, Calls: []engine.KeyCall{call}}})
		}
	}

	changeAll()
	snapshot := capture(t, k.FSM)
	changeAll()

	var out measuringSink
	if err := snapshot.Persist(&out); err != nil {
		t.Fatal(err)
	}

	if freed := out.live[0] - out.live[len(out.live)-1]; out.written < 8<<20 || freed < out.written/2 {
		t.Errorf("writing %d bytes freed %d; the live heap was %v", out.written, freed, out.live)
	}

	snapshot.Release()
	runtime.KeepAlive(k)
}
