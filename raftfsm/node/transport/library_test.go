package transport

import (
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/raftfsm/node/internal/rafttest"
)

// The library detects pre-voting by a type assertion, and silently does without it.
var _ raft.WithPreVote = (*Transport)(nil)

// scripted is a network whose outgoing requests call functions.
type scripted struct {
	Network
	entries func(*raft.AppendEntriesRequest)
	vote    func() error
}

func (s scripted) AppendEntries(
	_ raft.ServerID, _ raft.ServerAddress, a *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse,
) error {
	s.entries(a)
	return nil
}

func (s scripted) RequestVote(
	raft.ServerID, raft.ServerAddress, *raft.RequestVoteRequest, *raft.RequestVoteResponse,
) error {
	return s.vote()
}

func (s scripted) RequestPreVote(
	raft.ServerID, raft.ServerAddress, *raft.RequestPreVoteRequest, *raft.RequestPreVoteResponse,
) error {
	return s.vote()
}

// soleVoter starts Raft as the only member of a cluster.
func soleVoter(t *testing.T, w *Transport) *raft.Raft {
	c := raft.DefaultConfig()
	store := raft.NewInmemStore()
	snapshots := raft.NewInmemSnapshotStore()
	c.LocalID = "near"
	c.LogOutput = io.Discard
	must.OK(t, raft.BootstrapCluster(c, store, store, snapshots, w,
		raft.Configuration{Servers: []raft.Server{{ID: "near", Address: "near"}}}))
	r, err := raft.NewRaft(c, &rafttest.Recorder{}, store, store, snapshots, w)
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, r.Shutdown().Error()) })

	w.Attach(r)
	return r
}

// TestRequestsAreCutToSize also checks that the caller's request is cut, because the library reads from it which
// entries the follower has stored.
func TestRequestsAreCutToSize(t *testing.T) {
	for size, want := range map[int]int{1: 4, maxMessageBytes / 2: 2, 2 * maxMessageBytes: 1} {
		sent := 0
		w := New(scripted{
			Network: Loopback("near"),
			entries: func(a *raft.AppendEntriesRequest) { sent = len(a.Entries) },
		}, Config{})
		request := &raft.AppendEntriesRequest{
			Term:         1,
			PrevLogEntry: 4,
			PrevLogTerm:  1,
			Entries:      rafttest.Noops(5, 8, 1),
		}
		for _, e := range request.Entries {
			e.Data = make([]byte, size)
		}

		must.OK(t, errors.Join(w.AppendEntries("far", "far", request, &raft.AppendEntriesResponse{}), w.Close()))
		if sent != want || len(request.Entries) != want {
			t.Errorf("entries of %d bytes: %d were sent, and the library counts %d; want %d",
				size, sent, len(request.Entries), want)
		}
	}
}

func TestVoteRequestsOutlastClosedConnections(t *testing.T) {
	for name, c := range map[string]struct {
		failures int
		each     time.Duration // Duration of a failure.
		attempts int
	}{
		"every pooled connection is closed": {raftPool, 0, raftPool + 1},
		"the node is down":                  {100, 0, raftPool + 1},
		"the request times out":             {100, raftTimeout, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			attempts := 0
			w := New(scripted{
				Network: Loopback("near"),
				vote: func() error {
					attempts++
					if attempts > c.failures {
						return nil
					}
					time.Sleep(c.each)
					return io.EOF
				},
			}, Config{})
			defer w.Close()

			for kind, send := range map[string]func() error{
				"vote":     func() error { return w.RequestVote("far", "far", &raft.RequestVoteRequest{}, nil) },
				"pre-vote": func() error { return w.RequestPreVote("far", "far", &raft.RequestPreVoteRequest{}, nil) },
			} {
				attempts = 0
				if err := send(); attempts != c.attempts || (err == nil) != (attempts > c.failures) {
					t.Errorf("%s: the %s returned %v after %d attempts, want %d attempts",
						name, kind, err, attempts, c.attempts)
				}
			}
		})
	}
}

// unreachable is a stream layer without connections.
type unreachable struct{ closed chan struct{} }

func (u unreachable) Accept() (net.Conn, error) {
	<-u.closed
	return nil, net.ErrClosed
}

func (u unreachable) Close() error {
	close(u.closed)
	return nil
}

func (u unreachable) Addr() net.Addr { return &net.TCPAddr{} }

func (u unreachable) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	return nil, net.ErrClosed
}

// TestRequestsAreNotPipelined matters for safety too, because a pipeline would bypass Transport.AppendEntries.
func TestRequestsAreNotPipelined(t *testing.T) {
	w := New(Over(unreachable{make(chan struct{})}, hclog.NewNullLogger()), Config{})
	defer w.Close()
	if _, err := w.AppendEntriesPipeline("far", "far"); !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		t.Errorf("opening a pipeline returned %v", err)
	}
}

func TestElectionStartsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := New(Loopback("near"), Config{})
		r := soleVoter(t, w)
		w.ElectAtOnce("near", "near")
		synctest.Wait()
		if r.State() != raft.Leader {
			t.Errorf("the only voter is a %v until its election timeout", r.State())
		}
	})
}

func TestSilentRemovedNodeGetsNoRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := New(scripted{
			Network: Loopback("near"),
			entries: func(*raft.AppendEntriesRequest) { t.Error("a request was sent") },
		}, Config{})
		r := soleVoter(t, w)
		time.Sleep(time.Minute)
		err := w.AppendEntries("far", "far", &raft.AppendEntriesRequest{Term: r.CurrentTerm()},
			&raft.AppendEntriesResponse{})
		if err != errNotMember {
			t.Errorf("a heartbeat returned %v", err)
		}
	})
}
