package simcluster

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// puppet is a node whose writes and messages a test dictates, to validate the rules.
type puppet struct {
	*disk
	id      string
	commit  uint64
	members raft.Configuration // What Raft uses.
}

func (p *puppet) CommitIndex() uint64                        { return p.commit }
func (p *puppet) GetConfiguration() raft.ConfigurationFuture { return p }
func (p *puppet) Configuration() raft.Configuration          { return p.members }
func (p *puppet) Index() uint64                              { return 0 }
func (p *puppet) Error() error                               { return nil }

func voters(ids ...string) (c raft.Configuration) {
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id)})
	}
	return c
}

func command(index, term uint64) *raft.Log { return &raft.Log{Index: index, Term: term} }

func configuration(index, term uint64, ids ...string) *raft.Log {
	return &raft.Log{
		Index: index,
		Term:  term,
		Type:  raft.LogConfiguration,
		Data:  raft.EncodeConfiguration(voters(ids...)),
	}
}

// entries returns a request with the given entries, which follow the entry prev.
func entries(term uint64, prev entryID, commit uint64, list ...*raft.Log) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		Term:              term,
		PrevLogEntry:      prev.index,
		PrevLogTerm:       prev.term,
		LeaderCommitIndex: commit,
		Entries:           list,
	}
}

// These writes cannot fail.
func (p *puppet) put(key string, n uint64) {
	_ = p.Set([]byte(key), binary.BigEndian.AppendUint64(nil, n))
}

func (p *puppet) store(list ...*raft.Log)  { _ = p.StoreLogs(list) }
func (p *puppet) erase(first, last uint64) { _ = p.DeleteRange(first, last) }

// restart lets the rules check the start of a new process on the same disk, whose content it returns.
func (p *puppet) restart() *image {
	g := p.watcher.rules
	return newDisk(p.rng, p.crash(), g).image
}

func (p *puppet) saveSnapshot(end entryID, members raft.Configuration) {
	sink, _ := p.Snapshots().Create(1, end.index, end.term, members, 1, nil)
	_ = sink.Close()
}

func (p *puppet) send(request any)  { p.check(func(w *watcher, i *image) { w.sends(i, "B", request) }) }
func (p *puppet) apply(l *raft.Log) { p.check(func(w *watcher, i *image) { w.applies(i, l) }) }

// answer handles a request. The response reaches the sender, if that has led its term.
func (p *puppet) answer(request, response any) {
	p.check(func(w *watcher, i *image) {
		w.answers(i, w.receives(i, request), request, response)
		if a, ok := request.(*raft.AppendEntriesRequest); ok && w.leaders[a.Term] != nil {
			w.hears(p.id, request, response)
		}
	})
}

func (p *puppet) accept(a *raft.AppendEntriesRequest) {
	p.answer(a, &raft.AppendEntriesResponse{Term: a.Term, Success: true})
}

func (p *puppet) enter(term uint64) {
	p.put(keyTerm, term)
	p.put(keyVoteTerm, term)
}

func (p *puppet) grant(candidate *puppet, term uint64, last entryID) {
	p.answer(&raft.RequestVoteRequest{
		ID:           []byte(candidate.id),
		Term:         term,
		LastLogIndex: last.index,
		LastLogTerm:  last.term,
	},
		&raft.RequestVoteResponse{Term: term, Granted: true})
}

// win makes p the leader of a term, with the vote of one other node. It claims the given last entry.
func (p *puppet) win(term uint64, voter *puppet, last entryID) {
	p.enter(term)
	voter.enter(term)
	voter.grant(p, term, last)
	p.send(entries(term, entryID{}, 0))
}

// violations plays a story, and returns the violations that the rules find. At its start, A leads term 2, and has the
// entries 2 to 4 of that term. B has acknowledged those up to 3, and C is still in term 1.
func violations(t *testing.T, story func(a, b, c *puppet)) (found []string) {
	synctest.Test(t, func(*testing.T) {
		g := newRules(func(text string, args ...any) { found = append(found, fmt.Sprintf(text, args...)) })
		boot := func(id string) *puppet {
			i := newImage()
			i.identity.Node, i.first, i.last, i.logs[1] = id, 1, 1, configuration(1, 1, "A", "B", "C")
			p := &puppet{disk: newDisk(rand.New(rand.NewPCG(1, 1)), i, g), id: id, members: voters("A", "B", "C")}
			p.watcher.raft = p
			p.gate = &gate{}
			p.written = func(*snapshot) {}
			p.changed = func(*image) {}
			p.put(keyTerm, 1)
			return p
		}

		a, b, c := boot("A"), boot("B"), boot("C")
		a.win(2, b, entryID{1, 1})
		a.store(command(2, 2), command(3, 2), command(4, 2))
		b.store(command(2, 2), command(3, 2))
		b.accept(entries(2, entryID{3, 2}, 0))
		story(a, b, c)
	})

	return found
}

type ruleCase struct {
	want  string // Substring of the first violation; empty if there is none.
	story func(a, b, c *puppet)
}

var electionCases = []ruleCase{
	{"", func(a, b, c *puppet) { b.win(3, c, entryID{3, 2}) }},
	{"sets CurrentTerm to 1", func(a, b, c *puppet) { b.put(keyTerm, 1) }},
	{"sets LastVoteTerm to 3", func(a, b, c *puppet) { b.put(keyVoteTerm, 3) }},
	{"sets LastVoteTerm to 3", func(a, b, c *puppet) {
		c.enter(3)
		c.put(keyVoteTerm, 3)
	}},
	{"votes for both", func(a, b, c *puppet) { b.grant(c, 2, entryID{3, 2}) }},
	{"votes for both", func(a, b, c *puppet) { a.grant(b, 2, entryID{4, 2}) }},
	{"whose log ends with", func(a, b, c *puppet) { c.win(3, b, entryID{1, 1}) }},
	{"has not stored", func(a, b, c *puppet) {
		c.put(keyTerm, 3)
		c.grant(b, 3, entryID{3, 2})
	}},
	{"answers a request of term 1", func(a, b, c *puppet) { b.grant(c, 1, entryID{3, 2}) }},
	{"campaigns in term 3",
		func(a, b, c *puppet) { c.send(&raft.RequestVoteRequest{Term: 3, LastLogIndex: 1, LastLogTerm: 1}) }},
	{"campaigns in term 3", func(a, b, c *puppet) {
		c.enter(3)
		c.send(&raft.RequestVoteRequest{Term: 3, LastLogIndex: 4, LastLogTerm: 2})
	}},
	{"both A and B lead", func(a, b, c *puppet) { b.send(entries(2, entryID{}, 0)) }},
	{"without the votes", func(a, b, c *puppet) {
		c.enter(3)
		c.store(command(2, 3))
	}},
	{"without entry 2", func(a, b, c *puppet) {
		a.apply(command(2, 2))
		c.win(3, b, entryID{9, 2})
	}},
	{"without entry 2", func(a, b, c *puppet) {
		c.win(3, b, entryID{9, 2})
		a.apply(command(2, 2))
	}},
}

var logCases = []ruleCase{
	{"", func(a, b, c *puppet) {
		b.win(3, c, entryID{3, 2})
		b.store(command(4, 3))
		a.enter(3)
		a.erase(4, 4)
		a.store(command(4, 3))
	}},
	{"stores entry 5", func(a, b, c *puppet) { b.store(command(5, 2)) }},
	{"stores entry 3", func(a, b, c *puppet) { b.store(command(3, 2)) }},
	{"in term 1", func(a, b, c *puppet) { c.store(command(2, 2)) }},
	{"no leader of its term", func(a, b, c *puppet) {
		b.enter(3)
		b.store(command(4, 2))
	}},
	{"another content", func(a, b, c *puppet) { b.store(&raft.Log{Index: 4, Term: 2, Data: []byte("other")}) }},
	{"both A and B lead", func(a, b, c *puppet) { b.store(command(4, 2), command(5, 2)) }},
	{"A deletes", func(a, b, c *puppet) { a.erase(4, 4) }},
	{"B deletes", func(a, b, c *puppet) { b.erase(3, 3) }},
	{"B deletes", func(a, b, c *puppet) { b.erase(1, 1) }},
	{"does not have on disk", func(a, b, c *puppet) { b.accept(entries(2, entryID{3, 2}, 0, command(4, 2))) }},
	{"which it has not stored", func(a, b, c *puppet) { c.accept(entries(2, entryID{1, 1}, 0)) }},
	{"answers a request of term 1", func(a, b, c *puppet) { b.accept(entries(1, entryID{1, 1}, 0)) }},
	{"rejects the entries",
		func(a, b, c *puppet) { b.answer(entries(2, entryID{3, 2}, 0), &raft.AppendEntriesResponse{Term: 2}) }},
	{"did not have it", func(a, b, c *puppet) { a.send(entries(2, entryID{3, 2}, 0, command(4, 3))) }},
	{"has been deposed", func(a, b, c *puppet) {
		b.enter(3)
		b.answer(entries(2, entryID{3, 2}, 0), &raft.AppendEntriesResponse{Term: 3})
		a.send(entries(2, entryID{3, 2}, 0))
	}},
	{"has been deposed", func(a, b, c *puppet) {
		a.enter(3)
		a.accept(entries(3, entryID{3, 2}, 0))
		time.Sleep(time.Millisecond)
		a.send(entries(2, entryID{3, 2}, 0))
	}},
}

var commitCases = []ruleCase{
	{"", func(a, b, c *puppet) {
		a.send(entries(2, entryID{3, 2}, 3))
		b.commit = 3
		b.accept(entries(2, entryID{3, 2}, 3))
		b.apply(command(2, 2))
		b.apply(command(3, 2))
	}},
	{"verifies the log only up to 2", func(a, b, c *puppet) { a.send(entries(2, entryID{2, 2}, 3)) }},
	{"before a quorum has acknowledged", func(a, b, c *puppet) { a.send(entries(2, entryID{4, 2}, 4)) }},
	// Figure 8: copies of an earlier term's entry do not count.
	{"before a quorum has acknowledged", func(a, b, c *puppet) {
		a.win(3, b, entryID{4, 2})
		b.store(command(4, 2))
		b.accept(entries(3, entryID{4, 2}, 0))
		a.send(entries(3, entryID{4, 2}, 4))
	}},
	{"have verified its log only up to 2", func(a, b, c *puppet) {
		b.commit = 3
		b.accept(entries(2, entryID{2, 2}, 3))
	}},
	{"takes its entry 4", func(a, b, c *puppet) {
		a.commit = 4
		a.accept(entries(2, entryID{4, 2}, 4))
	}},
	{"lowers its commit index", func(a, b, c *puppet) {
		for _, b.commit = range []uint64{3, 2} {
			b.accept(entries(2, entryID{3, 2}, 3))
		}
	}},
	{"before a quorum has it", func(a, b, c *puppet) { a.apply(command(4, 2)) }},
	{"before it has it on disk", func(a, b, c *puppet) { c.apply(command(2, 2)) }},
	{"directly after 0", func(a, b, c *puppet) { a.apply(command(3, 2)) }},
	{"directly after 2", func(a, b, c *puppet) {
		a.apply(command(2, 2))
		a.apply(command(2, 2))
	}},
}

var snapshotCases = []ruleCase{
	{"", func(a, b, c *puppet) {
		c.enter(2)
		c.saveSnapshot(entryID{2, 2}, c.members)
		c.erase(1, 1)
		c.store(command(3, 2))
		c.apply(command(3, 2))
	}},
	{"uncommitted entry", func(a, b, c *puppet) { a.saveSnapshot(entryID{4, 2}, a.members) }},
	{"with the members", func(a, b, c *puppet) { a.saveSnapshot(entryID{3, 2}, voters("A", "B")) }},
	{"with the members", func(a, b, c *puppet) {
		a.send(&raft.InstallSnapshotRequest{
			Term:               2,
			LastLogIndex:       3,
			LastLogTerm:        2,
			Configuration:      raft.EncodeConfiguration(a.members),
			ConfigurationIndex: 3,
		})
	}},
	{"after one at 3", func(a, b, c *puppet) {
		a.saveSnapshot(entryID{3, 2}, a.members)
		a.saveSnapshot(entryID{2, 2}, a.members)
	}},
	{"stores entry 2", func(a, b, c *puppet) {
		c.enter(2)
		c.saveSnapshot(entryID{3, 2}, c.members)
		c.store(command(2, 2))
	}},
	{"leaves a gap", func(a, b, c *puppet) {
		c.enter(2)
		c.saveSnapshot(entryID{3, 2}, c.members)
		c.store(command(4, 2))
		c.restart()
	}},
	{"did not have it", func(a, b, c *puppet) {
		a.send(&raft.InstallSnapshotRequest{
			Term:          2,
			LastLogIndex:  9,
			LastLogTerm:   3,
			Configuration: raft.EncodeConfiguration(a.members),
		})
	}},
	{"does not have on disk", func(a, b, c *puppet) {
		b.answer(&raft.InstallSnapshotRequest{Term: 2, LastLogIndex: 4, LastLogTerm: 2},
			&raft.InstallSnapshotResponse{Term: 2, Success: true})
	}},
}

var membershipCases = []ruleCase{
	{"", func(a, b, c *puppet) { a.store(configuration(5, 2, "A", "B")) }},
	{"several voters at once", func(a, b, c *puppet) { a.store(configuration(5, 2, "A", "B", "D")) }},
	{"before it has committed entry 5",
		func(a, b, c *puppet) { a.store(configuration(5, 2, "A", "B"), configuration(6, 2, "A")) }},
	{"before it has committed entry 4", func(a, b, c *puppet) {
		b.win(3, c, entryID{3, 2})
		b.store(command(4, 3), configuration(5, 3, "A", "B"))
	}},
	{"uses the members", func(a, b, c *puppet) {
		b.members = voters("A", "B")
		b.accept(entries(2, entryID{3, 2}, 0))
	}},
	{"before a quorum has it", func(a, b, c *puppet) { // Two of four voters are not a quorum.
		added := configuration(5, 2, "A", "B", "C", "D")
		a.store(added, command(6, 2))
		b.store(command(4, 2), added, command(6, 2))
		b.members = voters("A", "B", "C", "D")
		b.accept(entries(2, entryID{6, 2}, 0))
		a.apply(command(6, 2))
	}},
}

// TestRules validates the rules with short stories, each of which has one violation or none.
func TestRules(t *testing.T) {
	for topic, cases := range map[string][]ruleCase{"election": electionCases, "log": logCases, "commit": commitCases,
		"snapshot": snapshotCases, "membership": membershipCases} {
		for i, x := range cases {
			found := violations(t, x.story)
			if (x.want == "") != (len(found) == 0) || (len(found) > 0 && !strings.Contains(found[0], x.want)) {
				t.Errorf("%s case %d: want %q, found %q", topic, i, x.want, found)
			}
		}
	}
}

// TestLateCompaction lets the compaction after a node's own snapshot reach the disk after the node has replaced its log
// with the leader's snapshot. Raft deletes from two goroutines, so a slow write can be overtaken like this.
func TestLateCompaction(t *testing.T) {
	found := violations(t, func(a, b, c *puppet) {
		c.enter(2)
		c.saveSnapshot(entryID{3, 2}, c.members)
		c.erase(1, 1)
		c.store(command(4, 2))
		c.erase(1, 1)

		if i := c.restart(); i.first != 4 || i.last != 4 {
			t.Errorf("the log has the entries %d to %d, want only 4", i.first, i.last)
		}
	})

	if len(found) > 0 {
		t.Errorf("got the violations %q, want none", found)
	}
}
