package archive_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/raftfsm"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/archive/memstore"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/internal/bubble"
	"seqd/raftfsm/wallclock"
)

// scriptedLog is a Raft log whose terms the test chooses.
type scriptedLog struct {
	mu      sync.Mutex
	fsm     *raftfsm.FSM
	entries []raft.Log
}

func (l *scriptedLog) commit(e codec.Entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	n := len(l.entries)
	data, err := codec.EncodeEntry(e)
	if err != nil || (n > 0 && e.Term < l.entries[n-1].Term) {
		return raft.ErrNotLeader
	}

	l.entries = append(l.entries, raft.Log{Index: uint64(n + 1), Term: e.Term, Data: data})
	l.fsm.Apply(&l.entries[n])
	return nil
}

func (l *scriptedLog) entry(index uint64, into *raft.Log) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	*into = l.entries[index-1]
	return nil
}

// A node can apply its successor's entries before it notices that it no longer leads.
func TestDeposedLeaderCausesNoFence(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := &scriptedLog{fsm: raftfsm.New("c")}
		began := time.Now()
		now := func() time.Duration { return time.Since(began) }
		a := archive.New(archive.Config{
			Store:   memstore.New("here"),
			Cluster: "c",
			FSM:     l.fsm,
			Logger:  slog.New(slog.DiscardHandler),
			Now:     now,
			Wall:    time.Now,
			Clock: wallclock.New(wallclock.Config{
				Wall:      time.Now,
				Monotonic: now,
				Voters:    func() []wallclock.Voter { return nil },
			}),
			Entry:         l.entry,
			Followed:      func() bool { return true },
			NonVoter:      func() bool { return false },
			Advanced:      func() {},
			Decided:       func() {},
			RevertedVoter: func(context.Context) (string, bool) { return "", true },
			CheckVoters:   func(context.Context, string) error { return nil },
			Commit: func(_ context.Context, term uint64, n attachment.Note) error {
				return l.commit(codec.Entry{Term: term, Archive: &n})
			},
		})
		defer a.Stop()

		for term := uint64(1); term <= 2; term++ {
			if err := l.commit(codec.Entry{Term: term, Format: engine.NewestFormat}); err != nil {
				t.Fatal(err)
			}

			time.Sleep(archive.Timeout)
			a.Lead(term)
			time.Sleep(archive.Timeout)

			if s := l.fsm.Archive(); s.Phase != attachment.Attached || s.Current.Term != term {
				t.Fatalf("term %d: %+v", term, s)
			}
		}
	})
}

// A starting node passes through the attached state while it applies a log that ends with a detach.
func TestMissingOptionIsJudgedOnlyByALeader(t *testing.T) {
	l := &scriptedLog{fsm: raftfsm.New("c")}
	a := archive.New(archive.Config{
		FSM:      l.fsm,
		Now:      func() time.Duration { return 0 },
		Followed: func() bool { return false },
		Decided:  func() {},
	})
	defer a.Stop()

	for _, kind := range []attachment.Kind{attachment.NoteBegin, attachment.NoteAttach} {
		if err := l.commit(codec.Entry{Term: 1, Archive: &attachment.Note{Kind: kind, Target: "here"}}); err != nil {
			t.Fatal(err)
		}
	}

	starting := a.MayServe()
	a.Lead(1)
	if leading := a.MayServe(); starting != archive.ErrUndecided || leading == nil || leading == starting {
		t.Errorf("while starting: %v; as leader: %v", starting, leading)
	}
}
