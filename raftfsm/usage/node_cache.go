package usage

import (
	"slices"

	"seqd/engine"
)

// nodeCache is the number of unused values of an order=node sequence in one node's cache. The allocator has counted
// these values as allocated, but no client has received them yet. The count is stored with the sequence's other
// statistics, so that it is copied to the next leader. The field names are part of a JSON format.
type nodeCache struct {
	Gateway uint64
	Count   int64
	// The node has stopped reporting; the values count as skipped until it reports again.
	Lost bool `json:",omitempty"`
}

// maxLostCaches limits the number of nodeCache entries that a sequence keeps for nodes that have stopped reporting.
// Most of these entries belong to processes that have exited.
const maxLostCaches = 8

// unused returns the total number of unused values in the caches of nodes that are still reporting.
func (r *row) unused() (n int64) {
	for _, s := range r.NodeCaches {
		if !s.Lost {
			n += s.Count
		}
	}
	return n
}

func (r *row) cacheOf(gateway uint64) nodeCache {
	for _, s := range r.NodeCaches {
		if s.Gateway == gateway {
			return s
		}
	}
	return nodeCache{Gateway: gateway}
}

// setNodeCache updates one node's cached value count for a sequence. The caller must hold t.mu.
func (t *Table) setNodeCache(id engine.SequenceID, now nodeCache) {
	e := t.rows[id]
	if e == nil {
		return
	}

	r := e.Value.(*row)
	before := r.cacheOf(now.Gateway)
	if before == now {
		return
	}

	// The node had stopped reporting, so its cached values were counted as skipped. It is back, so undo that.
	if before.Lost {
		t.unused(id, -before.Count, engine.SkippedByNode)
	}
	if now.Lost {
		t.unused(id, now.Count, engine.SkippedByNode)
	}

	lost := 0

	// Build a new slice, because copies of the row share the old one.
	r.NodeCaches = slices.DeleteFunc(append([]nodeCache{now}, r.NodeCaches...), func(s nodeCache) bool {
		if s.Lost {
			lost++
		}
		return s == before || s.Count == 0 || (s.Lost && lost > maxLostCaches)
	})

	t.changed(e)
}

// inherit is called when this node becomes the leader. It marks the row's node caches as lost until their nodes
// report to this leader (see nodeCache.Lost). The caller must hold t.mu.
func (t *Table) inherit(r *row) {
	for _, s := range r.NodeCaches {
		t.cached[s.Gateway] = append(t.cached[s.Gateway], r.ID)
		if !s.Lost {
			t.setNodeCache(r.ID, nodeCache{s.Gateway, s.Count, true})
		}
	}
}

// setNodeCaches replaces all of one node's counts of cached values with the given counts. The caller must hold
// t.mu.
func (t *Table) setNodeCaches(gateway uint64, list []Skip) {
	if !t.leads {
		return
	}

	// A node may cache thousands of idle sequences. If it lists the same sequences as before, visit only the changes.
	last, ok := t.lastLists[gateway]
	if ok && slices.EqualFunc(last, list, func(a, b Skip) bool { return a.ID == b.ID }) {
		for i, s := range list {
			if s != last[i] {
				last[i] = s
				t.setNodeCache(s.ID, nodeCache{Gateway: gateway, Count: int64(s.Count)})
			}
		}
		return
	}

	t.lastLists[gateway] = slices.Clone(list)
	counts := map[engine.SequenceID]int64{}
	for _, id := range t.cached[gateway] {
		counts[id] = 0
	}

	delete(t.cached, gateway)
	for _, s := range list {
		counts[s.ID] = int64(s.Count)
		t.cached[gateway] = append(t.cached[gateway], s.ID)
		if t.rows[s.ID] == nil {
			delete(t.lastLists, gateway) // The next report must set this count again.
		}
	}

	for id, n := range counts {
		t.setNodeCache(id, nodeCache{Gateway: gateway, Count: n})
	}
}

// SetOwnCaches records the values that remain in the leader's own node cache. The cache holds offline sequences, and
// values from when the leader was a follower.
func (t *Table) SetOwnCaches(gateway uint64, list []Skip) {
	t.mu.Lock()
	t.setNodeCaches(gateway, list)
	t.mu.Unlock()
}

// ExpireSilentNodes handles nodes that have stopped reporting. It counts the values in their caches as skipped.
// Such a node may also have discarded other cached values without reporting them. The statistics of all sequences
// that use caching are therefore marked as estimated.
func (t *Table) ExpireSilentNodes() {
	late := t.polls.late()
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
		delete(t.lastLists, gateway)
		for _, id := range t.cached[gateway] {
			if e := t.rows[id]; e != nil {
				t.setNodeCache(id, nodeCache{gateway, e.Value.(*row).cacheOf(gateway).Count, true})
			}
		}
	}
}
