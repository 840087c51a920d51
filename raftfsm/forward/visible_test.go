package forward

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/internal/seams"
)

// TestReplyCoversEntryBeingApplied stops the leader after it has made a DROP visible, but before it has advanced its
// applied index. A follower that gets a reply in that interval must wait for the DROP.
func TestReplyCoversEntryBeingApplied(t *testing.T) {
	for name, ask := range map[string]func(*testing.T, *Sequence){
		"CatchUp": func(t *testing.T, s *Sequence) {
			if err := s.b.CatchUp(t.Context()); err != nil {
				t.Fatal(err)
			}
		},
		"Lock": func(t *testing.T, s *Sequence) {
			_, err := s.b.Lock(t.Context(), 7, s.id)
			wantCode(t, err, sqlstate.UndefinedTable)
		},
		"Next": func(t *testing.T, s *Sequence) {
			_, _, err := s.Next(t.Context(), 7)
			wantCode(t, err, sqlstate.UndefinedTable)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 2, nil)
				c.lead(0)
				leader := c.nodes[0]
				follower := c.nodes[1]
				s := leader.create(t, "s", nil).at(t, follower)
				def, _, _ := leader.fsm.Sequence(s.id)

				if _, err := leader.backend.Lock(t.Context(), 1, s.id); err != nil {
					t.Fatal(err)
				}

				synctest.Wait()

				resume := make(chan struct{})
				defer close(resume)

				leader.fsm.Observe(stoppingObserver{fakeObserver{leader.allocator, leader}, resume})
				follower.fsm.Simulate(seams.Node{Applying: func(*raft.Log) { time.Sleep(lagMax / 2) }})
				drop := &engine.Commit{
					Database: s.id.Database,
					Writes:   []engine.Write{&engine.DropSequence{OID: def.OID, Expect: def.Version}},
				}
				go func() { _, _ = leader.backend.Commit(t.Context(), 1, drop) }()
				synctest.Wait()

				if _, _, exists := leader.fsm.Sequence(s.id); exists {
					t.Fatal("the leader has not dropped the sequence")
				}

				ask(t, s)
				if _, _, exists := follower.fsm.Sequence(s.id); exists {
					t.Error("the follower still has the sequence that the leader has dropped")
				}
			})
		})
	}
}

// stoppingObserver does not return from Applied until the channel resume is closed.
type stoppingObserver struct {
	fakeObserver
	resume chan struct{}
}

func (o stoppingObserver) Applied(index, term uint64, c engine.Command, r engine.Result) {
	o.fakeObserver.Applied(index, term, c, r)
	<-o.resume
}
