package usage

import (
	"slices"

	"seqd/engine"
)

// stock is how many values of a sequence with order "node" a node has taken ahead. The allocator has counted
// them, but nobody was given them yet. It is a part of the row, so that the next leader knows of it.
type stock struct {
	Gateway uint64
	Count   int64
	Lost    bool `json:",omitempty"` // the node does not report, and they count as skipped until it does
}

// mostLost is how many lost stocks a row remembers. Most are of processes that have ended.
const mostLost = 8

// held returns how many values the nodes that report have taken ahead.
func (r *row) held() (n int64) {
	for _, s := range r.Stocks {
		if !s.Lost {
			n += s.Count
		}
	}
	return n
}

func (r *row) stockOf(gateway uint64) stock {
	for _, s := range r.Stocks {
		if s.Gateway == gateway {
			return s
		}
	}
	return stock{Gateway: gateway}
}

// setStock replaces what a node has of a sequence. mu is held.
func (t *Table) setStock(id engine.SequenceID, now stock) {
	e := t.rows[id]
	if e == nil {
		return
	}
	r := e.Value.(*row)
	before := r.stockOf(now.Gateway)
	if before == now {
		return
	}
	if before.Lost { // it was only cut off
		t.unused(id, -before.Count, engine.SkippedByNode)
	}
	if now.Lost {
		t.unused(id, now.Count, engine.SkippedByNode)
	}
	lost := 0
	r.Stocks = slices.DeleteFunc(append([]stock{now}, r.Stocks...), func(s stock) bool { // copies of the row share the old list
		if s.Lost {
			lost++
		}
		return s == before || s.Count == 0 || s.Lost && lost > mostLost
	})
	t.changed(e)
}

// inherit counts what nodes had under the leader before as lost, since none of them has reported to this one.
// mu is held.
func (t *Table) inherit(r *row) {
	for _, s := range r.Stocks {
		t.stocked[s.Gateway] = append(t.stocked[s.Gateway], r.ID)
		if !s.Lost {
			t.setStock(r.ID, stock{s.Gateway, s.Count, true})
		}
	}
}

// hold notes what a node has now. mu is held.
func (t *Table) hold(gateway uint64, list []Skip) {
	if !t.leads {
		return
	}
	counts := map[engine.SequenceID]int64{}
	for _, id := range t.stocked[gateway] {
		counts[id] = 0
	}
	delete(t.stocked, gateway)
	for _, s := range list {
		counts[s.ID] = int64(s.Count)
		t.stocked[gateway] = append(t.stocked[gateway], s.ID)
	}
	for id, n := range counts {
		t.setStock(id, stock{Gateway: gateway, Count: n})
	}
}

// Hold notes what the node that leads has itself, from before it led.
func (t *Table) Hold(gateway uint64, list []Skip) {
	t.mu.Lock()
	t.hold(gateway, list)
	t.mu.Unlock()
}

// Abandon counts as skipped what nodes had that do not report any more. Such a node may have discarded
// cached values without reporting them, so the counts of all sequences with caches become estimates.
func (t *Table) Abandon() {
	late := t.visits.late()
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(late) == 0 || !t.leads {
		return
	}
	for id, e := range t.rows {
		if seq, _, ok := t.state.Sequence(id); ok && (seq.Params.Cache > 1 || seq.Order == engine.OrderNode) {
			e.Value.(*row).Estimated = true
			t.changed(e)
		}
	}
	for _, gateway := range late {
		for _, id := range t.stocked[gateway] {
			if e := t.rows[id]; e != nil {
				t.setStock(id, stock{gateway, e.Value.(*row).stockOf(gateway).Count, true})
			}
		}
	}
}
