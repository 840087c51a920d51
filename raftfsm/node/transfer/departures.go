package transfer

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/peer"
)

// Departing records that another node has announced its shutdown.
func (m *Manager) Departing(id raft.ServerID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.departed[id] = time.Now()
}

func (m *Manager) departure(id raft.ServerID) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.departed[id]
}

// Stays reports whether the given node can be expected to keep running. The node must be responding, and must not
// have announced a shutdown since it last started.
func (m *Manager) Stays(term uint64, id raft.ServerID) bool {
	p := m.config.Progress(term, id)
	return time.Since(p.Heard) < m.config.Election && p.Since.After(m.departure(id))
}

// QuorumWithout reports whether the cluster keeps a quorum if the given nodes stop. Of the others, it counts only this
// node and the voters that stay.
func (m *Manager) QuorumWithout(term uint64, gone ...raft.ServerID) bool {
	var voters, staying int
	for _, x := range m.config.Servers() {
		if x.Suffrage != raft.Voter {
			continue
		}

		voters++
		if !slices.Contains(gone, x.ID) && (string(x.ID) == m.config.Node || m.Stays(term, x.ID)) {
			staying++
		}
	}

	return staying >= peer.Quorum(voters)
}

// OthersStay reports whether the other voters form a quorum without this node. A recently elected leader may not
// have heard from all voters yet, so it waits briefly for their responses.
func (m *Manager) OthersStay(term uint64) bool {
	silent := func(x raft.Server) bool {
		return string(x.ID) != m.config.Node && !m.Stays(term, x.ID) && m.departure(x.ID).IsZero()
	}

	for end := time.Now().Add(m.config.Election / 2); m.config.Leads(term); time.Sleep(poll) {
		if m.QuorumWithout(term, raft.ServerID(m.config.Node)) {
			return true
		}
		if time.Now().After(end) || !slices.ContainsFunc(m.config.Servers(), silent) {
			break
		}
	}

	return false
}

// Stopped records that this node, which is shutting down, has nothing left to commit as leader. The argument is true if
// another node leads or takes over. It must be called at most once.
func (m *Manager) Stopped(hasSuccessor bool) {
	m.hasSuccessor = hasSuccessor
	close(m.stopped)
}

// AwaitStopped waits for the call of Stopped, and reports whether the whole cluster is stopping. The other nodes then
// need no further permission to stop. The result is false if ctx is done or Raft shuts down first.
func (m *Manager) AwaitStopped(ctx context.Context) (allStop bool) {
	select {
	case <-m.stopped:
		return !m.hasSuccessor
	case <-ctx.Done():
	case <-m.config.Down:
	}

	return false
}
