package node

import (
	"sync/atomic"
	"testing"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/internal/seams"
)

// TestAbandonedProposalIsNotOvertaken abandons an ALTER SEQUENCE before it has reached Raft. If a reservation overtook
// it, its position would move the sequence back.
func TestAbandonedProposalIsNotOvertaken(t *testing.T) {
	t.Parallel()

	var hold atomic.Bool
	held := make(chan struct{})
	proceed := make(chan struct{})
	n := open(t, Config{
		Ephemeral: true,
		PrelogMax: DefaultPrelogMax,
		Seams: seams.Node{Proposing: func() {
			if hold.CompareAndSwap(true, false) {
				close(held)
				<-proceed
			}
		}},
	})

	id := create(t, n, "s", nil)
	next(t, n.Sequence(id))
	def, _, _ := n.fsm.Sequence(id)
	hold.Store(true)

	go func() {
		<-held
		n.stall.setHung(true)
	}()

	_, err := n.Commit(t.Context(), me, &engine.Commit{
		Database: id.Database,
		Writes:   []engine.Write{&engine.PutSequence{Sequence: *def, Expect: def.Version, Move: engine.MoveNone}},
	})
	wantCode(t, err, sqlstate.StatementCompletionUnknown)
	n.stall.setHung(false)

	time.AfterFunc(100*time.Millisecond, func() { close(proceed) }) // A reservation that does not wait is faster.
	first := next(t, n.Sequence(id))

	if now, _, _ := n.fsm.Sequence(id); now.Version == def.Version {
		t.Error("a reservation has overtaken the commit")
	}
	if pos, _ := n.Replicated(id); pos.State.LastValue < first {
		t.Errorf("the sequence has returned %d, and is now at %d", first, pos.State.LastValue)
	}
}

// TestUnsafeCommandsAreRejected checks that the leader makes the state machine check them.
func TestUnsafeCommandsAreRejected(t *testing.T) {
	t.Parallel()

	n := open(t, Config{Ephemeral: true})
	id := create(t, n, "s", nil)
	def, read, _ := n.fsm.Sequence(id)
	next(t, n.Sequence(id))
	larger := *def
	larger.Params.Increment = 2

	for name, c := range map[string]engine.Command{
		"no epoch": &engine.Commit{
			Database: id.Database,
			Writes:   []engine.Write{&engine.PutSequence{Sequence: larger, Expect: def.Version}},
		},
		"outdated read": &engine.SetVal{ID: id, State: read.State, Seen: read.Serial},
	} {
		r, err := n.Propose(t.Context(), c)
		if err != nil || r.Err == nil || r.Err.Code != sqlstate.SerializationFailure {
			t.Errorf("%s: got %v, %v", name, r.Err, err)
		}
	}

	// A retry gets the result of its first attempt, although its read is outdated by then.
	read, _ = n.Replicated(id)
	advance := &engine.SetVal{ID: id, State: sequence.State{LastValue: 100, IsCalled: true}, Seen: read.Serial}
	for want := int64(101); want <= 102; want++ {
		r, err := n.Execute(t.Context(), codec.Request{Gateway: 1, Counter: 1}, allocator.Locks{}, advance)
		if got := next(t, n.Sequence(id)); err != nil || r.Err != nil || got != want {
			t.Errorf("got %v, %v, and then the value %d, want %d", r.Err, err, got, want)
		}
	}
}
