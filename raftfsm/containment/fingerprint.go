package containment

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"seqd/raftfsm"
	"seqd/raftfsm/peer"
)

// This file computes a node's fingerprint while Raft keeps changing the log, the snapshots and the members.
// Nothing here holds Raft still, so the order of the reads matters. A function returns false if it cannot
// be sure of its result.

// leaderFingerprint returns the fingerprint at an entry that this leader has applied. Unlike hashAt, it never reads
// commands from the log. If the state machine had skipped a command, reading it from the log would hide that fault.
func (g *Guard) leaderFingerprint(at EntryID) (f peer.Fingerprint, ok bool) {
	history, hashKnown := g.config.FSM.History(at.Index)
	members, membersKnown := g.membersAt(at)
	return peer.Fingerprint{Hash: history.Hash, Members: members}, hashKnown && membersKnown
}

// followerFingerprint returns the fingerprint at a committed entry of the current leader's term.
func (g *Guard) followerFingerprint(ctx context.Context, at EntryID) (f peer.Fingerprint, ok bool) {
	f.Hash, ok = g.hashAt(ctx, at)
	if ok {
		f.Members, ok = g.membersAt(at)
	}
	return f, ok
}

// hashAt returns the hash of all commands up to the given entry. It adds the stored commands to those that the state
// machine has received. A follower that replays a long log thus answers in milliseconds instead of seconds.
func (g *Guard) hashAt(ctx context.Context, at EntryID) (hash uint64, ok bool) {
	r := g.config.Replica

	// Until the leader's entry has arrived, the earlier ones can still be replaced.
	var entry raft.Log
	arrived := r.Entry(at.Index, &entry) == nil && entry.Term == at.Term

	// A snapshot can end with entries that are not commands, and that the log no longer has. Raft records its index
	// only after the state machine has loaded it.
	_, snapshot := r.Handled()
	history, known := g.config.FSM.History(at.Index)
	if !known {
		return 0, false
	}

	for index := max(history.Index, snapshot) + 1; index <= at.Index; index++ {
		if !arrived || ctx.Err() != nil {
			return 0, false
		}
		if err := r.Entry(index, &entry); err != nil {
			return 0, false
		}

		if entry.Type != raft.LogCommand {
			continue
		}
		if !history.Started {
			return 0, false // The command may raise the format, which only the state machine finds out.
		}
		history = history.Add(&entry)
	}

	return history.Hash, true
}

// membersAt returns the list of members that Raft uses. The result ok is true only if that list can be compared as of
// the given entry: no later change of the members is stored, Raft is not about to switch lists, and the node is still
// in the entry's term. The node must have that entry, in its log or in a snapshot.
func (g *Guard) membersAt(at EntryID) (members string, ok bool) {
	r := g.config.Replica

	// Raft stores a change before it uses it, and uses it before it counts the entry as handled.
	last, _ := r.Handled()
	used := describe(r.Servers())
	stored, known := g.stored.read(r, g.config.FSM)
	if !known || stored.Index > at.Index {
		return used, false
	}

	entryHandled := last.Term == at.Term && last.Index >= at.Index
	if !entryHandled && used != describe(stored.Servers) {
		return used, false // Raft may be about to use the stored list.
	}

	// Within one term, no entry is removed from the end of the log.
	return used, r.Term() == at.Term
}

// usesOtherMembers reports whether Raft's list of members is not the one that it would load after a restart. That is
// also true for a moment while Raft handles a change, so the caller may only delay something because of it.
func (g *Guard) usesOtherMembers() bool {
	stored, known := g.stored.read(g.config.Replica, g.config.FSM)
	return known && describe(stored.Servers) != describe(g.config.Replica.Servers())
}

// describe returns the form in which lists of members are compared. Nodes send it to each other, so it must
// never change.
func describe(servers []raft.Server) string {
	list := make([]string, len(servers))
	for i, x := range servers {
		list[i] = fmt.Sprintf("%q:%d", x.ID, x.Suffrage)
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

// storedMembers finds the last list of members on a node's disk. It caches the result, because a node that has just
// started must read its whole log for it, and needs it for each request for a vote.
type storedMembers struct {
	cached atomic.Pointer[membersOfLog]
}

// membersOfLog is a list of members, together with the snapshot and the log in which it was found.
type membersOfLog struct {
	snapshot string  // ID of the newest snapshot.
	last     EntryID // Logs with the same last entry are equal.
	raftfsm.Configuration
}

// read returns the last list of members in the log, or else in the snapshot. The state machine stands in for the
// entries that it has applied.
func (s *storedMembers) read(r Replica, fsm *raftfsm.FSM) (members raftfsm.Configuration, known bool) {
	applied := fsm.Applied()
	found := membersOfLog{Configuration: fsm.Configuration()}
	snapshot, snapshotErr := r.Snapshot()
	last, logErr := r.LastIndex()
	if snapshotErr != nil || logErr != nil {
		return raftfsm.Configuration{}, false
	}

	found.snapshot = snapshot.ID
	if snapshot.Index >= found.Index {
		found.Configuration = raftfsm.Configuration{
			Index:   snapshot.ConfigurationIndex,
			Servers: snapshot.Configuration.Servers,
		}
	}

	// Search the remaining entries backward, as far as a change of the members or the end of an earlier search.
	for index := last; index > max(applied, snapshot.Index); index-- {
		var entry raft.Log
		if err := r.Entry(index, &entry); err != nil {
			return raftfsm.Configuration{}, false
		}

		id := EntryID{index, entry.Term}
		if index == last {
			found.last = id
		}

		if c := s.cached.Load(); c != nil && c.snapshot == snapshot.ID && c.last == id {
			found.Configuration = c.Configuration
			break
		}
		if entry.Type == raft.LogConfiguration {
			servers := raft.DecodeConfiguration(entry.Data).Servers
			found.Configuration = raftfsm.Configuration{Index: index, Servers: servers}
			break
		}
	}

	if !found.stillOnDisk(r) {
		return raftfsm.Configuration{}, false
	}

	s.cached.Store(&found)
	return found.Configuration, true
}

// stillOnDisk reports whether the replica still has the snapshot and the last entry of m. A snapshot from the leader
// can have replaced the log since they were read, and a new leader can have replaced its end.
func (m *membersOfLog) stillOnDisk(r Replica) bool {
	snapshot, err := r.Snapshot()
	if err != nil || snapshot.ID != m.snapshot {
		return false
	}
	if m.last.Index == 0 {
		return true // No entry was read.
	}

	var end raft.Log
	return r.Entry(m.last.Index, &end) == nil && end.Term == m.last.Term
}
