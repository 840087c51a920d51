package containment

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine"
	"seqd/raftfsm"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/peer"
)

const election = time.Second

// fake is a node whose Raft state a test sets directly.
type fake struct {
	*Guard
	t   *testing.T
	fsm *raftfsm.FSM

	mu         sync.Mutex
	term       uint64
	commitTerm uint64
	used       []raft.Server
	log        map[uint64]*raft.Log
	last       uint64
	handled    EntryID
	snapshot   raft.SnapshotMeta
	reads      int
	reports    []string
	recorded   string
	peers      map[string]*fake // By address. A missing one does not answer.
	stale      map[string]bool  // Connections that must be closed before they work.
}

func (f *fake) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *fake) Term() (term uint64) {
	f.locked(func() { term = f.term })
	return term
}

func (f *fake) Leads(term uint64) bool     { return f.Term() == term }
func (f *fake) Servers() []raft.Server     { return f.used }
func (f *fake) Handled() (EntryID, uint64) { return f.handled, f.snapshot.Index }

func (f *fake) CommitTerm() (term uint64) {
	f.locked(func() { term = f.commitTerm })
	return term
}

func (f *fake) LastIndex() (uint64, error)           { return f.last, nil }
func (f *fake) Snapshot() (raft.SnapshotMeta, error) { return f.snapshot, nil }

func (f *fake) Entry(index uint64, l *raft.Log) error {
	f.locked(func() { f.reads++ })
	if f.log[index] == nil {
		return raft.ErrLogNotFound
	}
	*l = *f.log[index]
	return nil
}

func (f *fake) ask(ctx context.Context, addr string, r peer.CompareRequest) (peer.CompareReply, error) {
	var to *fake
	f.locked(func() {
		if !f.stale[addr] {
			to = f.peers[addr]
		}
	})

	if to == nil {
		<-ctx.Done()
		return peer.CompareReply{}, ctx.Err()
	}

	return to.Answer(ctx, r), nil
}

func voters(ids string) (list []raft.Server) {
	for id := range strings.SplitSeq(ids, "") {
		list = append(list, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return list
}

func members(index, term uint64, ids string) *raft.Log {
	return &raft.Log{
		Index: index,
		Term:  term,
		Type:  raft.LogConfiguration,
		Data:  raft.EncodeConfiguration(raft.Configuration{Servers: voters(ids)}),
	}
}

func command(t *testing.T, index, term, format uint64) *raft.Log {
	data, err := codec.EncodeEntry(codec.Entry{Term: term, Format: format})
	must.OK(t, err)
	return &raft.Log{Index: index, Term: term, Data: data}
}

// barrier is the last entry of sampleLog.
var barrier = EntryID{Index: 6, Term: 2}

// sampleLog is the log of a cluster whose second leader has just been elected.
func sampleLog(t *testing.T, ids string, format uint64) []*raft.Log {
	return []*raft.Log{members(1, 1, ids), command(t, 2, 1, format), command(t, 3, 1, format), command(t, 4, 1, format),
		{Index: 5, Term: 2, Type: raft.LogNoop}, {Index: 6, Term: 2, Type: raft.LogBarrier}}
}

// newFake returns a node in term 2 that has stored a log, and applied the entries with the given indexes.
func newFake(t *testing.T, id string, log []*raft.Log, applied ...uint64) *fake {
	f := &fake{
		t:     t,
		fsm:   raftfsm.New("c"),
		term:  2,
		log:   map[uint64]*raft.Log{},
		peers: map[string]*fake{},
		stale: map[string]bool{},
	}
	f.restart(id)
	f.store(log...)
	f.apply(applied...)
	return f
}

func (f *fake) restart(id string) {
	f.Guard = New(Config{
		Node:       id,
		Election:   election,
		Replica:    f,
		FSM:        f.fsm,
		Ask:        f.ask,
		Changed:    func() {},
		Recorded:   f.recorded,
		Disconnect: func(addr string) { f.locked(func() { delete(f.stale, addr) }) },
		Report:     func(difference string) { f.locked(func() { f.reports = append(f.reports, difference) }) },
		Record: func(verdict string) error {
			f.recorded = verdict
			return nil
		},
	})
}

// store appends entries, and lets Raft handle them.
func (f *fake) store(entries ...*raft.Log) {
	for _, l := range entries {
		f.log[l.Index] = l
		f.last = l.Index
		f.handled = EntryID{l.Index, l.Term}
		if l.Type == raft.LogConfiguration {
			f.used = raft.DecodeConfiguration(l.Data).Servers
		}
	}
}

func (f *fake) apply(indexes ...uint64) {
	for _, index := range indexes {
		if l := f.log[index]; l.Type == raft.LogConfiguration {
			f.fsm.StoreConfiguration(index, raft.DecodeConfiguration(l.Data))
		} else {
			f.fsm.Apply(l)
		}
	}
}

// compact replaces the log with a snapshot that ends at the given entry.
func (f *fake) compact(at EntryID) {
	f.snapshot = raft.SnapshotMeta{
		ID:                 "s",
		Index:              at.Index,
		Term:               at.Term,
		Configuration:      raft.Configuration{Servers: f.used},
		ConfigurationIndex: 1,
	}
	clear(f.log)
	f.last = 0
	f.handled = EntryID{}
	h, store, cluster := f.fsm.State()
	in, out := io.Pipe()
	go func() { _ = out.CloseWithError(codec.WriteSnapshot(out, h, store, cluster)) }()
	must.OK(f.t, f.fsm.Restore(in))
}

// newCluster returns nodes that have applied sampleLog. The nodes named in wrong have skipped an entry. The first node
// can reach all others.
func newCluster(t *testing.T, ids, wrong string) (nodes []*fake) {
	for id := range strings.SplitSeq(ids, "") {
		applied := []uint64{1, 2, 3, 4}
		if strings.Contains(wrong, id) {
			applied = []uint64{1, 2, 4}
		}
		nodes = append(nodes, newFake(t, id, sampleLog(t, ids, engine.ChecksFormat), applied...))
		nodes[0].peers[id] = nodes[len(nodes)-1]
	}

	return nodes
}

func (f *fake) request(at EntryID, confirmed bool) peer.CompareRequest {
	own, ok := f.leaderFingerprint(at)
	if !ok {
		f.t.Fatal("the leader has no fingerprint")
	}
	return peer.CompareRequest{
		Leader:      f.config.Node,
		Term:        at.Term,
		Index:       at.Index,
		Fingerprint: own,
		Confirmed:   confirmed,
	}
}

// TestFingerprintIsExactOrMissing asks followers in every state that they can pass through, and some that
// have gone wrong.
func TestFingerprintIsExactOrMissing(t *testing.T) {
	const same, missing, other = "same", "missing", "other"
	log := sampleLog(t, "ABC", engine.ChecksFormat)
	stale := []*raft.Log{command(t, 5, 1, 1), command(t, 6, 1, 1)}
	for _, x := range []struct {
		name, want string
		stored     int
		applied    []uint64
		then       func(*fake)
	}{
		{"current", same, 6, []uint64{1, 2, 3, 4}, nil},
		{"replaying", same, 6, []uint64{1, 2}, nil},
		{"replaying, before the format", missing, 6, nil, nil},
		{"lagging", missing, 5, []uint64{1, 2, 3}, nil},
		{"with uncommitted entries of the last leader", missing, 4, []uint64{1, 2, 3},
			func(f *fake) { f.store(stale...) }},
		{"ahead", same, 6, []uint64{1, 2, 3, 4}, func(f *fake) {
			f.store(command(t, 7, 2, 1))
			f.apply(7)
		}},
		{"in a later term", missing, 6, []uint64{1, 2, 3, 4}, func(f *fake) { f.term++ }},
		{"from a snapshot that ends with the barrier", same, 6, []uint64{1, 2, 3, 4},
			func(f *fake) { f.compact(barrier) }},
		{"from a snapshot that ends before the barrier", same, 6, []uint64{1, 2, 3, 4}, func(f *fake) {
			f.compact(EntryID{5, 2})
			f.store(log[5])
		}},
		{"from a later snapshot", missing, 6, []uint64{1, 2, 3, 4}, func(f *fake) {
			f.store(command(t, 7, 2, 1))
			f.apply(7)
			f.compact(EntryID{7, 2})
		}},
		{"with a damaged entry", missing, 6, []uint64{1, 2}, func(f *fake) { delete(f.log, 4) }},
		{"during a later promotion", missing, 6, []uint64{1, 2, 3, 4},
			func(f *fake) { f.store(members(7, 2, "ABCD")) }},
		{"before Raft uses the stored members", missing, 6, []uint64{1, 2},
			func(f *fake) { f.used, f.handled = voters("AB"), EntryID{4, 1} }},
		{"that has skipped an entry", other, 6, []uint64{1, 2, 4}, nil},
		{"that has applied an uncommitted entry", other, 4, []uint64{1, 2, 3, 4}, func(f *fake) {
			f.store(stale[0])
			f.apply(5)
			f.store(log[4:]...)
		}},
		{"that uses old members", other, 6, []uint64{1, 2, 3, 4}, func(f *fake) { f.used = voters("AB") }},
		{"that has stored old members in a snapshot", other, 6, []uint64{2, 3, 4}, func(f *fake) {
			f.used = voters("AB")
			f.compact(barrier)
		}},
	} {
		request := newCluster(t, "ABC", "")[0].request(barrier, true)
		f := newFake(t, "B", log[:x.stored], x.applied...)
		if x.then != nil {
			x.then(f)
		}

		got := missing
		if reply := f.Answer(t.Context(), request); reply.Fingerprint != nil {
			got = map[bool]string{true: same, false: other}[*reply.Fingerprint == request.Fingerprint]
		}

		alarm := x.want == other
		if got != x.want || f.Differs("B") != alarm || (f.reports != nil) != alarm ||
			((f.MayCampaign() != nil) != alarm && x.want != missing) {
			t.Errorf("a follower %s: the fingerprint is %s, want %s; health %+v, reports %q",
				x.name, got, x.want, f.Health(), f.reports)
		}
	}
}

func TestConfirm(t *testing.T) {
	const confirmed, outvoted, undecided = "confirmed", "outvoted", "undecided"
	for _, x := range []struct {
		name, ids, wrong, want string
		then                   func(nodes []*fake)
	}{
		{"all agree", "ABC", "", confirmed, nil},
		{"the only voter", "A", "", confirmed, nil},
		{"a voter is down", "ABC", "", confirmed, func(n []*fake) { delete(n[0].peers, "C") }},
		{"the connections are dead", "ABC", "", confirmed,
			func(n []*fake) { n[0].stale["B"], n[0].stale["C"] = true, true }},
		{"a voter is wrong", "ABC", "B", confirmed, nil},
		{"the leader is wrong", "ABC", "A", outvoted, nil},
		{"the leader has skipped its last command", "ABC", "", outvoted, func(n []*fake) {
			a := newFake(t, "A", sampleLog(t, "ABC", engine.ChecksFormat), 1, 2, 3)
			a.peers = n[0].peers
			n[0] = a
		}},
		{"a voter is wrong and one is down", "ABC", "B", undecided, func(n []*fake) { delete(n[0].peers, "C") }},
		{"both of two agree", "AB", "", confirmed, nil},
		{"one of two is down", "AB", "", undecided, func(n []*fake) { delete(n[0].peers, "B") }},
		{"one of two is wrong", "AB", "B", undecided, nil},
		{"one of four is wrong", "ABCD", "D", confirmed, nil},
		{"two of four are down", "ABCD", "", undecided, func(n []*fake) { n[0].peers = map[string]*fake{"B": n[1]} }},
		{"two of four are wrong", "ABCD", "AB", undecided, nil},
		{"the leader of four is wrong", "ABCD", "A", outvoted, nil},
		{"two of five are wrong", "ABCDE", "AB", outvoted, nil},
		{"the others disagree among themselves", "ABC", "B", undecided, func(n []*fake) { n[2].apply(4) }},
		{"one node answers for two", "ABCDE", "", undecided,
			func(n []*fake) { n[0].peers = map[string]*fake{"B": n[1], "C": n[1]} }},
		{"the leader has other members", "ABC", "", outvoted,
			func(n []*fake) { n[0].used = append(voters("ABC"), raft.Server{ID: "D", Suffrage: raft.Nonvoter}) }},
		{"the leader takes itself for the only voter", "ABC", "", undecided,
			func(n []*fake) { n[0].used = voters("A") }},
		{"the leader has stored that it is the only voter", "ABC", "", undecided, func(n []*fake) {
			n[0].used = voters("A")
			n[0].compact(barrier)
			n[0].Answer(t.Context(), n[1].request(barrier, true))
		}},
		{"the voter that agrees is known to differ", "ABC", "AB", undecided,
			func(n []*fake) { n[1].Answer(t.Context(), n[2].request(barrier, true)) }},
		{"the voters that disagree are known to differ", "ABC", "BC", undecided, func(n []*fake) {
			n[1].Answer(t.Context(), n[0].request(barrier, true))
			n[2].Answer(t.Context(), n[0].request(barrier, true))
			n[2].restart("C")
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			nodes := newCluster(t, x.ids, x.wrong)
			if x.then != nil {
				x.then(nodes)
			}

			ctx, cancel := context.WithTimeout(t.Context(), 8*election)
			defer cancel()

			got := undecided
			err := nodes[0].Confirm(ctx, barrier)
			if err == nil {
				got = confirmed
			} else if errors.As(err, new(Outvoted)) {
				got = outvoted
			}

			if got != x.want || (got != undecided && nodes[0].Differs("A") != (got == outvoted)) {
				t.Errorf("%s: %s (%v), want %s; %+v", x.name, got, err, x.want, nodes[0].Health())
			}
		})
	}
}

// TestAgrees asks whether the joining node B may become a voter. Only an answer with the same fingerprint counts.
func TestAgrees(t *testing.T) {
	for _, x := range []struct {
		name, wrong string
		want        bool
		then        func(nodes []*fake)
	}{
		{"has the same data", "", true, nil},
		{"has other data", "B", false, nil},
		{"does not answer", "", false, func(n []*fake) { delete(n[0].peers, "B") }},
		{"lacks the entry", "", false,
			func(n []*fake) { n[0].peers["B"] = newFake(t, "B", sampleLog(t, "ABC", engine.ChecksFormat)[:4], 1, 2) }},
		{"is not the node at its address", "", false, func(n []*fake) { n[0].peers["B"] = n[2] }},
	} {
		synctest.Test(t, func(t *testing.T) {
			nodes := newCluster(t, "ABC", x.wrong)
			if x.then != nil {
				x.then(nodes)
			}

			if got := nodes[0].Agrees(t.Context(), barrier, voters("B")[0]); got != x.want {
				t.Errorf("a node that %s: agrees is %t", x.name, got)
			}
		})
	}
}

// Nodes of an earlier release reject the request, and have no hash.
func TestNothingHappensBeforeTheFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, "A", sampleLog(t, "ABC", engine.ArchiveFormat), 1, 2, 3, 4)
		f.used = voters("AB")
		began := time.Now()
		err := errors.Join(f.MayCampaign(), f.AwaitSnapshotPermit(2), f.Confirm(t.Context(), barrier))
		if err != nil || time.Since(began) > 0 {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

func TestVerdictLastsUntilAConfirmedLeaderAgrees(t *testing.T) {
	nodes := newCluster(t, "ABC", "")
	a, b := nodes[0], nodes[1]
	early := a.request(barrier, true)

	for _, f := range nodes {
		f.store(command(t, 7, 2, 1), command(t, 8, 2, 1))
	}

	a.apply(7, 8)
	b.apply(8)
	late := EntryID{8, 2}

	want := func(step string, reason peer.Reason) {
		t.Helper()
		if h := b.Health(); h.Reason != reason || (b.recorded != "") != (reason == peer.ReasonDiffers) {
			t.Fatalf("after %s: %+v, recorded %q", step, h, b.recorded)
		}
	}

	b.Answer(t.Context(), a.request(late, false))
	want("an unconfirmed leader has disagreed", peer.ReasonUnconfirmed)
	b.Answer(t.Context(), a.request(late, true))
	want("a confirmed leader has disagreed", peer.ReasonDiffers)

	if !slices.Equal(b.reports, []string{`nodes "A" and "B" had different data at Raft log entry 8`}) {
		t.Errorf("reports: %q", b.reports)
	}

	b.Answer(t.Context(), early)
	want("a delayed request about an earlier entry", peer.ReasonDiffers)
	b.fsm = raftfsm.New("c")
	b.restart("B")
	b.apply(1, 2, 3, 4, 7, 8)

	if reply := b.Answer(t.Context(), a.request(late, false)); reply.Differs || b.MayCampaign() == nil {
		t.Errorf("a repaired node must confirm but not campaign: %+v", reply)
	}

	want("a restart", peer.ReasonDiffers)
	b.Answer(t.Context(), a.request(late, true))
	want("a confirmed leader has agreed", "")
}

// TestSafeToReplace distinguishes a follower that has just gone wrong from a node that may be the only correct one.
func TestSafeToReplace(t *testing.T) {
	for _, equalBefore := range []bool{false, true} {
		nodes := newCluster(t, "ABC", "")
		a, b := nodes[0], nodes[1]
		b.Answer(t.Context(), a.request(barrier, equalBefore))

		for _, f := range nodes {
			f.store(command(t, 7, 2, 1), command(t, 8, 2, 1))
		}

		a.apply(7, 8)
		b.apply(8)
		b.Answer(t.Context(), a.request(EntryID{8, 2}, true))

		h := b.Health()
		if h.Reason != peer.ReasonDiffers || strings.Contains(h.Detail, "safe to replace") != equalBefore {
			t.Errorf("found equal by the confirmed leader: %t; %+v", equalBefore, h)
		}
	}
}

// TestMembersMustBeThoseOnDisk gives Raft an old list of members, as a delayed request once did.
func TestMembersMustBeThoseOnDisk(t *testing.T) {
	f := newFake(t, "B", sampleLog(t, "ABC", engine.ChecksFormat), 1, 2)
	f.store(members(7, 2, "ABCDE"))
	for index := uint64(8); index < 1000; index++ {
		f.store(&raft.Log{Index: index, Term: 2, Type: raft.LogBarrier})
	}

	must.OK(t, f.MayCampaign())
	f.reads, f.used = 0, voters("ABC")
	if err := f.MayCampaign(); err == nil || f.reads > 2 {
		t.Errorf("after %d reads: %v", f.reads, err)
	}

	f.store(&raft.Log{Index: 7, Term: 3, Type: raft.LogNoop}) // The next leader did not have the change.
	must.OK(t, f.MayCampaign())
}

func TestSnapshotPermit(t *testing.T) {
	const never = time.Minute
	for _, x := range []struct {
		name, wrong string
		commitTerm  uint64
		asks        bool
		then        func(nodes []*fake)
		want        time.Duration
	}{
		{"confirmed", "", 2, true, nil, 0},
		{"unable to commit without the receiver", "", 1, false, nil, election},
		{"still applying its log", "", 2, false, nil, never},
		{"without an answer", "", 2, true, func(n []*fake) { delete(n[0].peers, "B") }, election},
		{"contradicted", "B", 2, true, nil, never},
		{"contradicted by a node that is known to differ", "B", 2, true,
			func(n []*fake) { n[1].Answer(t.Context(), n[0].request(barrier, true)) }, election},
	} {
		synctest.Test(t, func(t *testing.T) {
			nodes := newCluster(t, "ABC", x.wrong)
			a := nodes[0]
			began := time.Now()
			a.commitTerm = x.commitTerm
			delete(a.peers, "C")

			if x.then != nil {
				x.then(nodes)
			}
			if x.asks {
				go func() { _ = a.Confirm(t.Context(), barrier) }()
			}

			synctest.Wait()
			defer time.AfterFunc(never-poll/2, func() { a.locked(func() { a.term++ }) }).Stop()

			if err := a.AwaitSnapshotPermit(2); time.Since(began) != x.want || (err != nil) != (x.want == never) {
				t.Errorf("a leader that is %s: %v after %v, want %v", x.name, err, time.Since(began), x.want)
			}
		})
	}
}
