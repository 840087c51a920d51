// Package transfer passes the leadership to another voter, and tracks which voters are staying to take it.
//
// seqd does not use the LeadershipTransfer method of hashicorp/raft, because that method may never return if the
// target node hangs. The process would then reject all proposals whenever it is the leader again (hashicorp/raft
// issue 696).
//
// [Manager.Transfer] takes the same three steps as that method. It keeps new entries out of the log, waits until the
// target has the entire log, and sends the TimeoutNow request, which makes the target start an election.
package transfer

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/node/transport"
	"seqd/raftfsm/peer"
)

// Config connects a Manager to its node.
type Config struct {
	Node     string
	Election time.Duration   // The election timeout, from which all waits are derived.
	Down     <-chan struct{} // Closed when Raft shuts down.

	Servers    func() []raft.Server
	Leads      func(term uint64) bool
	LastIndex  func() uint64
	Progress   func(term uint64, id raft.ServerID) transport.Progress
	TimeoutNow func(raft.Server) error // Makes a voter start an election.

	Differs func(id string) bool // Reports whether a voter has the wrong data, so that it must not lead.
	IsSlow  func(id string) bool // Reports whether a voter has a slow disk.
}

// Manager runs the leadership transfers of one node. It starts a goroutine only for a TimeoutNow request.
type Manager struct {
	config Config

	transfers atomic.Int32 // Number of calls of Transfer in progress.
	appends   atomic.Int32 // Number of calls of Append in progress.

	mu        sync.Mutex
	avoided   []string                    // See Avoid.
	departed  map[raft.ServerID]time.Time // When each node last announced its shutdown.
	successor raft.ServerAddress          // See Successor.

	stopped      chan struct{} // Closed by Stopped.
	hasSuccessor bool          // Set before stopped is closed.
}

// New returns a Manager.
func New(c Config) *Manager {
	return &Manager{config: c, departed: map[raft.ServerID]time.Time{}, stopped: make(chan struct{})}
}

// poll is the interval at which the progress of a transfer is checked.
const poll = time.Millisecond

// Avoid names the voters that Target chooses only if there is no other. It replaces the previous list.
func (m *Manager) Avoid(ids []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.avoided = ids
}

func (m *Manager) avoids(id string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Contains(m.avoided, id)
}

// Target returns the voter with the given ID, if it can take over. If the ID is empty, the target is the reachable
// voter with the longest log, preferably one that is neither slow nor avoided.
func (m *Manager) Target(term uint64, to string) (target raft.Server, err error) {
	err = errors.New("no other voter is reachable")
	if to != "" {
		err = fmt.Errorf("node %s is unreachable", m.name(raft.ServerID(to)))
	}

	found := false
	var bestRank uint64
	for _, x := range m.config.Servers() {
		id := string(x.ID)
		isOtherVoter := x.Suffrage == raft.Voter && id != m.config.Node
		wanted := to == "" || id == to
		if !isOtherVoter || !wanted {
			continue
		}

		if m.config.Differs(id) {
			if !found {
				err = sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
					"the data of node %s differs from the leader's", m.name(x.ID))
			}
			continue
		}

		rank := m.config.Progress(term, x.ID).Index
		if m.config.IsSlow(id) || m.avoids(id) {
			rank = 0
		}
		if !m.Stays(term, x.ID) {
			continue
		}

		if !found || rank > bestRank {
			target = x
			bestRank = rank
			found = true
		}
	}

	if !found {
		return raft.Server{}, err
	}
	return target, nil
}

// AwaitTarget waits briefly until Target succeeds. A recently elected leader may not have heard from all voters yet.
func (m *Manager) AwaitTarget(term uint64, to string) {
	deadline := time.Now().Add(m.config.Election / 2)
	for m.config.Leads(term) && time.Now().Before(deadline) {
		if _, err := m.Target(term, to); err == nil {
			return
		}
		time.Sleep(poll)
	}
}

// Append calls a function that appends an entry and waits for it, or returns raft.ErrLeadershipTransferInProgress
// during a transfer. Every proposal must pass through Append, because the successor would lose its election if another
// voter had a later entry.
func (m *Manager) Append(appendEntry func() error) error {
	m.appends.Add(1)
	defer m.appends.Add(-1)

	if m.transfers.Load() > 0 {
		return raft.ErrLeadershipTransferInProgress
	}

	return appendEntry()
}

// Transfer makes the result of Target start an election, and returns nil when this node no longer leads in the given
// term. It does not check that the target has won. After an error, this node may still lead, or may still lose the
// leadership. The node must not be serving.
func (m *Manager) Transfer(term uint64, to string) error {
	m.transfers.Add(1)
	defer m.transfers.Add(-1)

	// Wait for earlier appends only briefly, because the disk may hang.
	deadline := time.Now().Add(m.config.Election / 10)
	for m.appends.Load() > 0 && time.Now().Before(deadline) {
		time.Sleep(poll)
	}

	target, err := m.Target(term, to)
	if err == nil {
		err = m.awaitLog(term, target.ID)
	}
	if err == nil {
		err = m.elect(term, target)
	}
	if err != nil {
		return fmt.Errorf("could not transfer leadership: %w", err)
	}

	m.setSuccessor(target.Address)
	return nil
}

// awaitLog waits until the target has this node's entire log, without which it could not win the election. It fails
// after two election timeouts, or if the leadership ends first.
func (m *Manager) awaitLog(term uint64, id raft.ServerID) error {
	deadline := time.Now().Add(2 * m.config.Election)
	for m.config.Progress(term, id).Index < m.config.LastIndex() {
		if !m.config.Leads(term) || time.Now().After(deadline) {
			return fmt.Errorf("node %s has not caught up with the leader's Raft log", m.name(id))
		}
		time.Sleep(poll)
	}

	return nil
}

// elect makes the target start an election immediately, and waits until this node is no longer the leader. It fails if
// the request fails, if Raft shuts down, or after two election timeouts.
func (m *Manager) elect(term uint64, target raft.Server) error {
	sent := make(chan error, 1)
	go func() { sent <- m.config.TimeoutNow(target) }()

	deadline := time.Now().Add(2 * m.config.Election)
	for m.config.Leads(term) {
		select {
		case err := <-sent:
			if err != nil {
				return err
			}
		case <-time.After(poll):
		case <-m.config.Down:
			return raft.ErrRaftShutdown
		}

		if time.Now().After(deadline) {
			return fmt.Errorf("node %s was not elected leader in time", m.name(target.ID))
		}
	}

	return nil
}

// Successor returns the address of the node to which the leadership was last transferred, or "".
func (m *Manager) Successor() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return string(m.successor)
}

// ForgetSuccessor makes Successor report only later transfers.
func (m *Manager) ForgetSuccessor() { m.setSuccessor("") }

func (m *Manager) setSuccessor(addr raft.ServerAddress) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.successor = addr
}

// name returns the name and the address of a member, for use in a message.
func (m *Manager) name(id raft.ServerID) string {
	for _, x := range m.config.Servers() {
		if x.ID == id {
			return peer.Name(string(id), string(x.Address))
		}
	}
	return peer.Name(string(id), "")
}
