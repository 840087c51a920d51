package node

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/raftfsm/codec"
)

// TestRecoverWithUnconfirmedOfflineChange recovers a node whose log ends with a reduction of the offline period. The
// operator must wait for the old period, and the new cluster must not.
func TestRecoverWithUnconfirmedOfflineChange(t *testing.T) {
	path, id, _ := survivor(t, Config{})
	s, err := OpenSurvivor(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, seconds := range []uint32{600, 2} { // A running leader would confirm the reduction at once.
		old, _, _ := s.state.Sequence(id)
		put := &engine.PutSequence{Sequence: *old, Expect: old.Version, Move: engine.MoveNone}
		put.Sequence.Order, put.Sequence.Options = engine.OrderNode, &engine.LabelOptions{Offline: seconds}
		data, err := codec.EncodeEntry(codec.Entry{Term: s.Term, Command: &engine.Commit{Database: id.Database, Writes: []engine.Write{put}}})
		if err != nil {
			t.Fatal(err)
		}
		s.Index++
		s.state.Apply(&raft.Log{Index: s.Index, Term: s.Term, Data: data})
	}
	founded, err := s.Recover(nil)
	s.Close()
	if err != nil {
		t.Fatal(err)
	}
	if text := founded.Summary(); !strings.Contains(text, "down for at least 10min") {
		t.Errorf("unexpected summary:\n%s", text)
	}
	if n := openAt(t, path); n.fsm.Offline().Latest != 0 || len(n.fsm.OfflineSequences()) != 1 {
		t.Errorf("the new cluster has the changes %+v and the offline sequences %v", n.fsm.Offline(), n.fsm.OfflineSequences())
	}
}
