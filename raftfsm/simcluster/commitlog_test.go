package simcluster

import (
	"bytes"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm"
	"seqd/raftfsm/codec"
)

// commitLog reconstructs the committed log from the entries that the nodes applied, and collects their snapshots.
type commitLog struct {
	c *cluster

	mu        sync.Mutex
	entries   map[uint64]*raft.Log
	snapshots map[uint64][]*sample // Distinct snapshots, by log index.
	initial   []byte               // The snapshot from which the cluster started, if any.
}

type sample struct {
	data []byte
	term uint64
}

func (g *commitLog) init(c *cluster) {
	g.c = c
	g.entries = map[uint64]*raft.Log{}
	g.snapshots = map[uint64][]*sample{}
}

// applying is called for every entry that any node applies.
func (g *commitLog) applying(l *raft.Log) {
	g.mu.Lock()
	defer g.mu.Unlock()

	was := g.entries[l.Index]
	if was == nil {
		g.entries[l.Index] = l
		return
	}
	if was.Term != l.Term || was.Type != l.Type || !bytes.Equal(was.Data, l.Data) {
		g.c.fail("entry %d was committed with two contents, of terms %d and %d", l.Index, was.Term, l.Term)
	}
}

// snapshot is called for every finished snapshot.
func (g *commitLog) snapshot(s *snapshot) {
	h, err := codec.ReadHeader(bytes.NewReader(s.data))
	if err != nil {
		g.c.fail("snapshot: %v", err)
		return
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	if len(g.entries) == 0 {
		g.initial = s.data
		clear(g.snapshots) // An earlier attempt to create the cluster has failed.
	}

	for _, x := range g.snapshots[h.Index] {
		if bytes.Equal(x.data, s.data) {
			return
		}
	}

	g.snapshots[h.Index] = append(g.snapshots[h.Index], &sample{s.data, h.Term})
}

// executed summarizes the outcome of all requests according to the committed log.
type executed struct {
	initial  *engine.Store // The state in commitLog.initial, or nil.
	sets     map[string]int
	setAt    map[string]uint64 // The log index of each setval and restart, by setKey.
	chunked  int               // Number of transactions that were committed in chunks.
	reserved map[rangeKey][]sequence.Block
	sessions map[engine.SequenceID]map[uint64]bool // The terms in which each sequence had values reserved.
	entries  int
	names    map[engine.OID]string // Names of all sequences that ever existed.
	reused   int                   // Number of OIDs that were reused for a second sequence.
	late     int                   // Number of entries logged in a different term than they were proposed in.
	states   int                   // Number of snapshots compared.
	rows     executedRows
}

type rangeKey struct {
	id    engine.SequenceID
	epoch uint64
}

func setKey(k kind, id engine.SequenceID, s sequence.State) string {
	return fmt.Sprint(k, " ", id.Sequence, " ", s.LastValue, " ", s.IsCalled)
}

// comparisonKey is the setKey of a setval with a comparison, whose LogCount is unique; see session.run.
func comparisonKey(c engine.Comparison) string { return fmt.Sprint(compare, " ", c.From.LogCount) }

// replay applies the committed log to a new state machine, compares its state with the snapshots, and returns a
// summary.
func (g *commitLog) replay() *executed {
	asked := map[int]*change{}
	for _, t := range g.c.history.changes {
		asked[t.number] = t
	}

	x := &executed{
		sets:     map[string]int{},
		setAt:    map[string]uint64{},
		reserved: map[rangeKey][]sequence.Block{},
		sessions: map[engine.SequenceID]map[uint64]bool{},
		names:    map[engine.OID]string{},
		rows:     executedRows{now: map[engine.OID]*engine.Rows{}, done: map[int]map[engine.OID]uint64{}},
	}
	var last uint64
	for i := range g.entries {
		last = max(last, i)
	}

	cluster := ""
	for _, list := range g.snapshots {
		h, err := codec.ReadHeader(bytes.NewReader(list[0].data))
		if err == nil {
			cluster = h.Cluster
		}
	}

	fsm := raftfsm.New(cluster)
	if g.initial != nil {
		if err := fsm.Restore(io.NopCloser(bytes.NewReader(g.initial))); err != nil {
			g.c.fail("the initial snapshot: %v", err)
		}
		_, x.initial, _ = fsm.State()
		x.rows.start(fsm)
	}

	for i := uint64(1); i <= last; i++ {
		l := g.entries[i]
		if l == nil {
			continue // An internal entry of raft.
		}

		e, err := codec.DecodeEntry(l.Data)
		if err != nil {
			g.c.fail("entry %d: %v", i, err)
			return x
		}

		x.entries++
		if e.Term != l.Term {
			x.late++
		}

		r := fsm.Apply(l).(raftfsm.Response)
		if r.Async != nil {
			r = <-r.Async
		}

		x.count(l, &e, r)
		x.rows.follow(fsm, asked, g.c.fail)

		for _, s := range g.snapshots[i] {
			x.states++
			if want := stateOf(fsm); !bytes.Equal(want, s.data) {
				g.c.fail("at entry %d a node's state is not what the log says (%d and %d bytes)",
					i, len(s.data), len(want))
			}
		}
	}

	return x
}

func stateOf(f *raftfsm.FSM) []byte {
	s, err := f.Snapshot()
	if err != nil {
		return nil
	}

	var out memorySink
	if s.Persist(&out) != nil {
		return nil
	}

	return out.Bytes()
}

type memorySink struct{ bytes.Buffer }

func (*memorySink) ID() string    { return "" }
func (*memorySink) Cancel() error { return nil }
func (*memorySink) Close() error  { return nil }

var _ io.WriteCloser = (*memorySink)(nil)

func (x *executed) count(l *raft.Log, e *codec.Entry, r raftfsm.Response) {
	if r.Discarded || r.Repeated || r.Result.Err != nil {
		return
	}
	if e.Join != 0 {
		x.chunked++
	}

	switch c := e.Command.(type) {
	case *engine.SetVal:
		key := setKey(set, c.ID, c.State)
		if c.Compare != nil {
			key = comparisonKey(*c.Compare)
		}
		x.sets[key]++
		x.setAt[key] = l.Index
	case *engine.Commit:
		for _, w := range c.Writes {
			switch w := w.(type) {
			case *engine.PutSequence:
				id := engine.SequenceID{Database: c.Database, Sequence: w.Sequence.OID}
				if w.Expect == 0 {
					if _, used := x.names[w.Sequence.OID]; used {
						x.reused++
					}
					x.names[w.Sequence.OID] = w.Sequence.Name
					x.sets["create "+w.Sequence.Name]++
				} else if w.Move == engine.MoveTo || (w.Move == engine.MoveSeen && w.Position != nil) {
					x.sets[setKey(restart, id, *w.Position)]++
					x.setAt[setKey(restart, id, *w.Position)] = l.Index
				}
			case *engine.DropSequence:
				x.sets["drop "+x.names[w.OID]]++
			}
		}
	}

	for _, f := range r.Result.Effects {
		if f.Kind != engine.EffectReserved {
			continue
		}

		key := rangeKey{f.ID, f.Epoch}
		list := x.reserved[key]
		if n := len(list); n > 0 && sequence.Follows(list[n-1], f.Block) {
			list[n-1].Last = f.Block.Last
		} else {
			list = append(list, f.Block)
		}

		x.reserved[key] = list
		if x.sessions[f.ID] == nil {
			x.sessions[f.ID] = map[uint64]bool{}
		}

		x.sessions[f.ID][l.Term] = true
	}
}
