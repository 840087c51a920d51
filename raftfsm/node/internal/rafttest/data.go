package rafttest

import (
	"bytes"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/codec"
)

// CreateSequence returns the command that creates a sequence with default options.
func CreateSequence(id engine.SequenceID, name string) engine.Command {
	p := sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: sequence.BigInt.Max(), Cache: 1}
	s := engine.Sequence{
		OID:         id.Sequence,
		Schema:      engine.PublicNamespace,
		Name:        name,
		Owner:       engine.BootstrapSuperuser,
		Persistence: engine.Permanent,
		Params:      p,
	}
	return &engine.Commit{
		Database: id.Database,
		Writes:   []engine.Write{&engine.PutSequence{Sequence: s, Position: &sequence.State{LastValue: 1}}},
	}
}

// Entry returns e as the log entry with the given index, appended now.
func Entry(t testing.TB, index uint64, e codec.Entry) *raft.Log {
	t.Helper()
	data, err := codec.EncodeEntry(e)
	if err != nil {
		t.Fatal(err)
	}
	return &raft.Log{Index: index, Term: e.Term, Data: data, AppendedAt: time.Now()}
}

// sink is a raft.SnapshotSink in memory.
type sink struct{ bytes.Buffer }

func (*sink) ID() string    { return "test" }
func (*sink) Close() error  { return nil }
func (*sink) Cancel() error { return nil }

// StateOf returns the entire state of a state machine, encoded as a snapshot.
func StateOf(t testing.TB, fsm raft.FSM) []byte {
	t.Helper()

	var out sink
	s, err := fsm.Snapshot()
	if err == nil {
		err = s.Persist(&out)
	}
	if err != nil {
		t.Fatal(err)
	}

	return out.Bytes()
}
