package forward

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/usage"
)

// Of sequences with the label audit=blocks it is kept who took which values (engine.Run). Each node notes
// the runs of its sessions and reports them to the leader, about once a second. The leader puts them into
// the log before it answers, and the node keeps them until then (usage.Table.Queue). So a node loses runs
// only if it is killed, and sequences without the label cost nothing.

// blocks are runs that are not in the log yet.
type blocks struct {
	mu    sync.Mutex
	taken map[engine.SequenceID][]engine.Run // of this node's sessions, see Took
	told  int64                              // when takeBlocks was called last, in milliseconds since 1970

	writing sync.Mutex // held by keepBlocks
	swept   time.Time
}

const (
	// mostTaken is how many runs of a sequence are noted between two reports. Those beyond it are one, of
	// which only the values are known.
	mostTaken = 2000
	// manyTaken is how many runs tell no more which session it was.
	manyTaken = 100
	// keepBlocksFor is how long writing them to the log may take.
	keepBlocksFor = 5 * time.Second
	// sweepBlocksEvery is how often old pages are looked for.
	sweepBlocksEvery = 10 * time.Minute
)

// Keep bounds what is kept of the runs of each sequence.
type Keep struct {
	Size int           // bytes
	For  time.Duration // 0: for ever
}

// Took notes that a session took values of a sequence whose runs are kept.
func (s *Sequence) Took(session uint32, b sequence.Block) {
	s.b.note(s.id, engine.Run{Block: b, Taker: engine.Taker{PID: session}})
}

func (b *Backend) note(id engine.SequenceID, r engine.Run) {
	k := &b.blocks
	k.mu.Lock()
	defer k.mu.Unlock()
	// Who looks at the runs takes one of a session that begins within another for one that was reported twice.
	now := max(time.Now().UnixMilli(), k.told+1)
	r.From, r.Until = now, now
	if k.taken == nil {
		k.taken = map[engine.SequenceID][]engine.Run{}
	}
	list := k.taken[id]
	if len(list) == mostTaken {
		list = b.identify(list)
	}
	// Discarded values have room of their own: without that record they would be reported as given.
	if len(list) >= mostTaken && (r.Fate == engine.Given || len(list) >= 2*mostTaken) {
		last := &list[len(list)-1]
		if last.Fate != engine.Unkept {
			list = append(list, engine.Run{Block: r.Block, Fate: engine.Unkept, From: now})
			last = &list[len(list)-1]
		}
		last.Block.Last, last.Until = r.Block.Last, now
		k.taken[id] = list
		return
	}
	end := max(len(list)-1, 0) // only the last one can go on with r
	if end < len(list) && list[end].Taker == r.Taker && !sequence.Follows(list[end].Block, r.Block) {
		r.From = max(now, list[end].Until+1)
		r.Until = r.From
	}
	k.taken[id] = append(list[:end], engine.JoinRuns(append(list[end:], r))...)
}

// takeBlocks returns what the sessions of this node took since the last call, with who they are.
func (b *Backend) takeBlocks() (all []usage.Taken) {
	b.blocks.mu.Lock()
	taken := b.blocks.taken
	b.blocks.taken, b.blocks.told = nil, time.Now().UnixMilli()
	b.blocks.mu.Unlock()
	for id, runs := range taken {
		all = append(all, usage.Taken{ID: id, Runs: b.identify(runs)})
	}
	return all
}

// identify says who the sessions are that took runs. If there are many, it leaves out which session it was:
// then what the sessions of an application take together is one run.
func (b *Backend) identify(runs []engine.Run) []engine.Run {
	who := map[uint32]engine.Holder{}
	many := len(runs) > manyTaken
	for i := range runs {
		t := &runs[i].Taker
		if t.Node != "" || t.PID == 0 {
			continue // it was done before, or nobody took them
		}
		if _, known := who[t.PID]; !known {
			who[t.PID] = b.holder(t.PID)
		}
		if t.Holder, t.Node = who[t.PID], b.name; many {
			t.PID = 0
		}
	}
	if !many {
		return runs
	}
	slices.SortStableFunc(runs, func(x, y engine.Run) int {
		if x.Block.Increment < 0 {
			x, y = y, x
		}
		return cmp.Compare(x.Block.First, y.Block.First)
	})
	return engine.JoinRuns(runs)
}

// keepBlocks commits the runs of another node's report together with this node's outbox, and drops the
// oldest pages where there are too many. This node must lead. After any error, including an unknown
// outcome, the outbox keeps its runs and the other node must send its own again.
func (b *Backend) keepBlocks(reported ...usage.Taken) error {
	b.blocks.writing.Lock()
	defer b.blocks.writing.Unlock()
	b.usage.Queue(b.takeBlocks()...)
	for {
		queued, end, more := b.usage.Queued()
		if err := b.commitRuns(append(queued, reported...)); err != nil {
			return err
		}
		if b.usage.Dequeue(end); !more {
			return nil
		}
		reported = nil
	}
}

// commitRuns commits runs with one entry for each database. It does not depend on b.ctx, because a
// leader that is stopping still accepts reports after Close. b.blocks.writing is held.
func (b *Backend) commitRuns(list []usage.Taken) error {
	if !b.node.Serving() {
		return allocator.ErrNotServing // the catalog may be too old to show which sequences are audited
	}
	runs := map[engine.SequenceID][]engine.Run{}
	if k := &b.blocks; time.Since(k.swept) > sweepBlocksEvery {
		k.swept = time.Now()
		for _, u := range b.usage.List(0) {
			runs[u.ID] = nil
		}
	}
	for _, t := range list {
		runs[t.ID] = append(runs[t.ID], t.Runs...)
	}
	catalog, changes := b.node.Catalog(), map[engine.OID][]engine.Write{}
	for id, runs := range runs {
		if db, ok := catalog.DatabaseByOID(id.Database); ok && db.Audited(id.Sequence) {
			changes[id.Database] = append(changes[id.Database], b.pages(db, id.Sequence, runs)...)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), keepBlocksFor)
	defer cancel()
	for database, writes := range changes {
		if len(writes) == 0 {
			continue
		}
		result, err := b.node.Execute(ctx, codec.Request{}, allocator.Held{}, &engine.Commit{Database: database, Writes: writes})
		if err != nil {
			return err
		}
		if result.Err != nil {
			return result.Err
		}
	}
	return nil
}

// pages returns the writes that add runs to those of a sequence, and drop what is too old or too much.
func (b *Backend) pages(db *engine.Database, seq engine.OID, runs []engine.Run) (writes []engine.Write) {
	old := db.RunPages(seq)
	var last *engine.SecurityLabel
	if len(old) > 0 {
		last = old[len(old)-1]
	}
	size := 0
	versions := map[string]uint64{}
	for _, p := range old {
		size += len(p.Label)
		versions[p.Provider] = p.Version
	}
	written := engine.AddRuns(seq, last, runs)
	if len(runs) == 0 {
		written = nil
	}
	for _, p := range written {
		size += len(p.Label)
		writes = append(writes, &engine.Put{Object: p, Expect: versions[p.Provider]})
	}
	oldest := time.Now().Add(-b.bounds.For).UnixMilli()
	for _, p := range old {
		if p == last || size <= b.bounds.Size && (b.bounds.For == 0 || engine.RunPageHead(p).Until > oldest) {
			break
		}
		size -= len(p.Label)
		writes = append(writes, &engine.Drop{Key: p.Key(), Expect: p.Version})
	}
	slices.SortFunc(writes, func(x, y engine.Write) int {
		return strings.Compare(engine.KeyOf(x).Provider, engine.KeyOf(y).Provider)
	})
	return writes
}
