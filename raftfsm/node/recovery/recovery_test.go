package recovery

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ramdisk"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/node/internal/rafttest"
	"seqd/raftfsm/node/storage"
)

func TestMain(m *testing.M) {
	ramdisk.UseForData()
	m.Run()
}

var id = engine.SequenceID{Database: engine.PostgresDatabase, Sequence: 20000}

// restore restores a backup whose only sequence has returned the value 100, and skips 1000 values.
func restore(t *testing.T, path string) (Founded, error) {
	t.Helper()
	s := engine.NewStore()
	h := codec.Header{Index: 2, Term: 3, Cluster: "old"}
	s.Apply(1, rafttest.CreateSequence(id, "s"))
	s.Apply(2, &engine.SetVal{ID: id, State: sequence.State{LastValue: 100, IsCalled: true}})
	return Restore(path, "a", codec.BackupInfo{}, h, s, &codec.Cluster{}, Options{Skip: new(uint64(1000))})
}

// survivor opens a data directory, and closes it when the test ends.
func survivor(t *testing.T, path string) *Survivor {
	t.Helper()
	s, err := OpenSurvivor(path)
	must.OK(t, err)
	t.Cleanup(s.Close)
	return s
}

func (s *Survivor) lastValue() int64 {
	_, at, _ := s.state.Sequence(id)
	return at.State.LastValue
}

func TestRestore(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "data")
	f, err := restore(t, path)
	must.OK(t, err)

	if _, err := restore(t, path); err == nil || !strings.Contains(err.Error(), "not empty") {
		t.Errorf("Restore into an existing data directory returned %v, want an error that it is not empty", err)
	}

	s := survivor(t, path)
	if s.lastValue() != 1100 || s.Cluster != f.Cluster || s.Cluster == "old" || s.Index != 3 || len(s.Members) != 1 {
		t.Errorf("the sequence is at %d in %+v", s.lastValue(), s)
	}

	foreign := t.TempDir()
	must.OK(t, os.WriteFile(filepath.Join(foreign, "thesis.txt"), nil, 0o600))
	if _, err := restore(t, foreign); err == nil {
		t.Error("Restore into a directory with unrelated files succeeded, want an error")
	}
}

// A hold settles a weak estimate, so only the checklist mentions it.
func TestHoldOmitsWeakEstimates(t *testing.T) {
	for keyword, rates := range map[string][]engine.SequenceRate{
		"no_rate":       nil,
		"short_history": {{ID: id, Observed: 60}},
	} {
		s := engine.NewStore()
		s.Apply(1, rafttest.CreateSequence(id, "s"))
		f := PreviewRestore(codec.BackupInfo{Rates: rates}, codec.Header{Index: 1}, s, &codec.Cluster{}, Options{})

		var checklist strings.Builder
		must.OK(t, f.PrintChecklist(&checklist))

		if strings.Contains(f.Summary(), "CHECK MANUALLY") || !strings.Contains(checklist.String(), keyword) {
			t.Errorf("%s:\n%s%s", keyword, f.Summary(), &checklist)
		}
	}
}

func TestAlwaysOnHold(t *testing.T) {
	for _, o := range []Options{{}, {Skip: new(uint64(1 << 40))}} {
		path := t.TempDir()
		_, err := Restore(path, "", codec.BackupInfo{}, codec.Header{Index: 1}, engine.NewStore(), &codec.Cluster{}, o)
		must.OK(t, err)
		if !survivor(t, path).state.Catalog().OnHold() {
			t.Errorf("a restore with %+v has no hold", o)
		}
	}
}

// TestRecoverStartsFromTheLastEntry recovers a node that cannot know whether its last entry was committed.
func TestRecoverStartsFromTheLastEntry(t *testing.T) {
	path := t.TempDir()
	old, err := restore(t, path)
	must.OK(t, err)
	store, err := storage.Open(path, storage.Config{})
	must.OK(t, err)
	log, err := store.Log()
	must.OK(t, err)
	last := rafttest.Entry(t, 4, codec.Entry{
		Term:    3,
		Command: &engine.SetVal{ID: id, State: sequence.State{LastValue: 5000, IsCalled: true}},
	})
	must.OK(t, errors.Join(log.Entries.StoreLog(last), store.Close()))

	s := survivor(t, path)
	steps := new(uint64(10))
	p := s.Preview(Options{Skip: steps})
	if !p.Skipped.Preview || p.Skipped.Most != 10 || s.Index != 4 || !s.Written.Equal(last.AppendedAt) {
		t.Errorf("the preview of %+v is %+v", s, p.Skipped)
	}

	f, err := s.Recover(Options{Skip: steps})
	must.OK(t, err)
	s.Close()

	s = survivor(t, path)
	if s.lastValue() != 5010 || s.Node != "a" || s.Cluster != f.Cluster || s.Cluster == old.Cluster {
		t.Errorf("the sequence is at %d in %+v", s.lastValue(), s)
	}
	if s.state.Lease().Holder == "" {
		t.Error("nothing shows that the cluster once had other members")
	}
}

// TestRecoverWithUnconfirmedOfflineChange recovers a node whose log ends with a reduction of the offline period. The
// operator must wait for the old period, and the new cluster must not.
func TestRecoverWithUnconfirmedOfflineChange(t *testing.T) {
	path := t.TempDir()
	_, err := restore(t, path)
	must.OK(t, err)
	s := survivor(t, path)
	for _, seconds := range []uint32{600, 2} { // A running leader would confirm the reduction at once.
		old, _, _ := s.state.Sequence(id)
		put := &engine.PutSequence{Sequence: *old, Expect: old.Version, Move: engine.MoveNone}
		put.Sequence.Order = engine.OrderNode
		put.Sequence.Options = &engine.LabelOptions{Offline: seconds}
		s.Index++
		s.state.Apply(rafttest.Entry(t, s.Index, codec.Entry{
			Term:    s.Term,
			Command: &engine.Commit{Database: id.Database, Writes: []engine.Write{put}},
		}))
	}

	founded, err := s.Recover(Options{})
	must.OK(t, err)
	s.Close()

	if text := founded.Summary(); !strings.Contains(text, "down for at least 10min") {
		t.Errorf("unexpected summary:\n%s", text)
	}
	if fsm := survivor(t, path).state; fsm.Offline().Latest != 0 || len(fsm.OfflineSequences()) != 1 {
		t.Errorf("the new cluster has the changes %+v and the offline sequences %v",
			fsm.Offline(), fsm.OfflineSequences())
	}
}

func TestLatestLogIsMergedLast(t *testing.T) {
	node := func(name string, term, index uint64) *Survivor {
		return &Survivor{Node: name, Term: term, Index: index}
	}

	s := node("own", 3, 10)
	s.others = []*Survivor{node("d", 4, 9), node("b", 2, 99), node("c", 3, 11), node("a", 3, 10)}

	var order string
	for _, x := range s.mergeOrder() {
		order += x.Node
	}

	if order != "abcd" {
		t.Errorf("the nodes are merged in the order %s", order)
	}
}
