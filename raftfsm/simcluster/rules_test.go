package simcluster

import (
	"bytes"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// The simulation checks the rules of the Raft paper (Figures 2, 3 and 13) and of the thesis (chapter 4) at every write
// and every message, whether or not a violation does harm in that run. The checks see only the disks and the wire, so
// they judge hashicorp/raft together with our wrappers. This file holds the rules that concern the whole cluster. Those
// for one node's writes are in rules_disk_test.go, and those for its messages in rules_messages_test.go.

// rules holds everything that the nodes of a cluster have stored, sent and acknowledged.
type rules struct {
	fail func(string, ...any)

	mu        sync.Mutex // It is locked after the mutex of a disk.
	records   map[entryID]*logged
	leaders   map[uint64]*leadership // By term.
	votes     map[ballot]string      // The candidate that has received each vote.
	committed chain
}

func newRules(fail func(string, ...any)) *rules {
	return &rules{
		fail:      fail,
		records:   map[entryID]*logged{},
		leaders:   map[uint64]*leadership{},
		votes:     map[ballot]string{},
		committed: chain{nil},
	}
}

type entryID struct{ index, term uint64 }

func idOf(l *raft.Log) entryID { return entryID{l.Index, l.Term} }

type ballot struct {
	voter string
	term  uint64
}

// logged is a log entry. If it was written before the run and has been compacted, its other fields can be nil.
type logged struct {
	entryID
	entry   *raft.Log
	prev    *logged
	members *membership // The members from this entry on.
}

// membership is a list of members, and the index at which it was logged.
type membership struct {
	index   uint64
	servers []raft.Server
}

func (m *membership) voters() (ids []string) {
	for _, s := range m.servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

func (m *membership) quorum(agrees func(id string) bool) bool {
	voters := m.voters()
	return 2*len(slices.DeleteFunc(slices.Clone(voters), agrees)) < len(voters)
}

// chain is a log, indexed by log index. An element is nil if nothing is known about that entry.
type chain []*logged

func chainTo(last *logged) chain {
	c := make(chain, last.index+1)
	for r := last; r != nil; r = r.prev {
		c[r.index] = r
	}
	return c
}

func (c chain) last() uint64 { return uint64(len(c) - 1) }

func (c chain) has(id entryID) bool {
	return id.index <= c.last() && (c[id.index] == nil || c[id.index].entryID == id)
}

// leadership is the leader of one term.
type leadership struct {
	id       string
	term     uint64
	log      chain
	start    uint64            // Index of the first entry of the term.
	members  []*membership     // The members at the election, and all later ones.
	match    map[string]uint64 // The last index that each node has on disk, as far as the leader knows.
	outdated map[string]bool   // The nodes that have answered with a later term.
	commit   uint64            // The last index that is known to have been committed in this term.
}

// vote records a vote. Rule: a node votes for one candidate in a term.
func (g *rules) vote(b ballot, candidate string) {
	if first, voted := g.votes[b]; voted && first != candidate {
		g.fail("%s votes for both %s and %s in term %d", b.voter, first, candidate, b.term)
	}
	g.votes[b] = candidate
}

// leads is called when a node acts as the leader of a term. Rules: a term has one leader (Election Safety), a quorum of
// its members has voted for it, and it has all entries that earlier terms have committed (Leader Completeness).
func (g *rules) leads(i *image, term uint64) *leadership {
	id := i.identity.Node
	if l := g.leaders[term]; l != nil {
		if l.id != id {
			g.fail("both %s and %s lead term %d", l.id, id, term)
		}
		return l
	}

	last := g.record(i.lastEntry())
	l := &leadership{
		id:       id,
		term:     term,
		log:      chainTo(last),
		start:    last.index + 1,
		members:  []*membership{last.members},
		match:    map[string]uint64{},
		outdated: map[string]bool{},
	}

	if i.number(keyVoteTerm) == term {
		g.vote(ballot{id, term}, id)
	}
	if !last.members.quorum(func(voter string) bool { return g.votes[ballot{voter, term}] == id }) {
		g.fail("%s leads term %d without the votes of a quorum of %v", id, term, last.members.voters())
	}

	for _, earlier := range g.leaders {
		g.checkComplete(earlier, l)
	}

	g.leaders[term] = l
	return l
}

func (g *rules) checkComplete(earlier, l *leadership) {
	if earlier.term < l.term && earlier.commit > 0 && !l.log.has(earlier.log[earlier.commit].entryID) {
		g.fail("%s leads term %d without entry %d, which term %d has committed",
			l.id, l.term, earlier.commit, earlier.term)
	}
}

// record returns the record of an entry, which it creates if the entry is unknown.
func (g *rules) record(id entryID) *logged {
	if g.records[id] == nil {
		g.records[id] = &logged{entryID: id, members: &membership{}}
	}
	return g.records[id]
}

// link sets the content and the predecessor of an entry.
func (g *rules) link(prev *logged, entry *raft.Log) *logged {
	r := g.record(idOf(entry))
	r.entry = entry
	if prev != nil {
		r.prev = prev
		r.members = prev.members
	}
	if entry.Type == raft.LogConfiguration {
		r.members = &membership{entry.Index, raft.DecodeConfiguration(entry.Data).Servers}
	}

	return r
}

// sees is called for every entry that a node stores or sends. Rules: entries with the same index and term have the same
// content and the same predecessor (Log Matching), and a new entry extends the log of its term's leader.
func (g *rules) sees(i *image, prev entryID, entry *raft.Log) {
	if r := g.records[idOf(entry)]; r != nil {
		if (r.entry != nil && (r.entry.Type != entry.Type || !bytes.Equal(r.entry.Data, entry.Data))) ||
			(r.prev != nil && r.prev.entryID != prev) {
			g.fail("%s has entry %v after %v, but that entry has had another content or predecessor",
				i.identity.Node, r.entryID, prev)
		}
		return
	}

	l := g.leads(i, entry.Term)
	last := l.log[l.log.last()]
	if last.entryID != prev || entry.Index != prev.index+1 {
		g.fail("%s creates entry %v after %v, but the leader's log ends with %v",
			i.identity.Node, idOf(entry), prev, last.entryID)
		return
	}

	r := g.link(last, entry)
	if r.members != last.members {
		g.checkChange(l, last.members, r.members)
		l.members = append(l.members, r.members)
	}

	l.log = append(l.log, r)
}

// checkChange checks a change of the members. Rules: it adds or removes at most one voter, and the leader has committed
// both the previous change and an entry of its own term.
func (g *rules) checkChange(l *leadership, from, to *membership) {
	changed := 0
	for _, id := range slices.Concat(from.voters(), to.voters()) {
		if slices.Contains(from.voters(), id) != slices.Contains(to.voters(), id) {
			changed++
		}
	}

	if changed > 1 {
		g.fail("%s changes several voters at once, from %v to %v", l.id, from.voters(), to.voters())
	}
	if needed := max(from.index, l.start); !l.replicated(needed) {
		g.fail("%s changes the members at index %d before it has committed entry %d", l.id, to.index, needed)
	}
}

// replicated reports whether the leader may commit up to the given index. Rule: a quorum has acknowledged an entry of
// the leader's own term, at or after that index. A change of the members takes effect when it is logged, so the quorum
// may be that of later members. hashicorp/raft also lets the previous members commit the change itself, which is safe
// because the two quorums overlap.
func (l *leadership) replicated(index uint64) bool {
	index = max(index, l.start)
	if index > l.log.last() {
		return false
	}

	return slices.ContainsFunc(l.members, func(m *membership) bool {
		return m.index >= l.log[index-1].members.index && m.quorum(func(id string) bool { return l.match[id] >= index })
	})
}

// isCommitted reports whether a node may treat an entry as committed. No other entry can then be committed at that
// index (State Machine Safety).
func (g *rules) isCommitted(id entryID) bool {
	if id.index <= g.committed.last() {
		return g.committed.has(id)
	}

	for _, l := range g.leaders {
		if l.log.has(id) && l.replicated(id.index) {
			g.commit(l, max(id.index, l.start))
			return true
		}
	}

	return false
}

func (g *rules) commit(l *leadership, index uint64) {
	if last := g.committed[g.committed.last()]; last != nil && !l.log.has(last.entryID) {
		g.fail("term %d commits entry %d, but its log lacks the committed entry %v", l.term, index, last.entryID)
	}

	l.commit = index
	g.committed = l.log[: index+1 : index+1]
	for _, later := range g.leaders {
		g.checkComplete(l, later)
	}
}

// adopt records the content of a disk that was written before the node took part in Raft, or in another cluster.
func (g *rules) adopt(i *image) {
	base := i.base()
	var prev *logged
	if base.index > 0 && i.first == base.index+1 {
		prev = g.record(base)
	}

	g.adoptSnapshot(i)
	for index := i.first; index != 0 && index <= i.last; index++ {
		entry := i.logs[index]
		if entry == nil {
			g.fail("%s starts without entry %d, although its log has %d to %d", i.identity.Node, index, i.first, i.last)
			return
		}

		if r := g.record(idOf(entry)); r.entry == nil || r.prev == nil {
			members := r.members
			g.link(prev, entry)
			if len(members.servers) > 0 {
				r.members = members // The members before a snapshot are unknown.
			}
		}

		prev = g.record(idOf(entry))
	}
}

func (g *rules) adoptSnapshot(i *image) {
	if len(i.snapshots) == 0 {
		return
	}

	r := g.record(i.base())
	meta := i.snapshots[0].meta
	if len(r.members.servers) == 0 {
		r.members = &membership{meta.ConfigurationIndex, meta.Configuration.Servers}
	}
	if r.index > g.committed.last() {
		g.committed = chainTo(r)
	}
}
