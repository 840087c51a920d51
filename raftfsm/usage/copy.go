package usage

import (
	"container/list"
	"maps"
	"slices"

	"seqd/engine"
)

// Copy is a batch of changed statistics that the leader sends to another node. It is sent as JSON, so that nodes
// that run other seqd releases can ignore unknown fields.
type Copy struct {
	Cluster string
	Life    uint64 // random ID of the source Table, which changes on every restart
	Serial  uint64 // value of the source table's change counter; the batch includes all changes up to that value
	More    bool   // there are further changes that did not fit in this batch
	Rows    []*row `json:",omitempty"`
	// Queued holds the allocation records that a leader could not commit before its leadership ended.
	Queued []Taken `json:",omitempty"`
	// Reports holds, for each node's process, the number of the last report that the rows include. A node that has
	// missed the reply sends that report again, perhaps to the next leader.
	Reports map[uint64]uint64 `json:",omitempty"`
	Who     []uint32          // the sessions whose details the node's next report should include
}

// maxCopyRows is the maximum number of rows in one Copy.
const maxCopyRows = 2000

// Since returns the rows that have changed since the caller's last Copy. The arguments are the Life and Serial
// fields of that Copy. If the Copy came from a different Table, such as the previous leader's, all rows count as
// changed.
func (t *Table) Since(life, serial uint64) Copy {
	t.mu.Lock()
	defer t.mu.Unlock()

	if life != t.life {
		serial = 0
	}

	var first *list.Element // oldest change that the caller has not seen
	for e := t.order.Front(); e != nil && e.Value.(*row).Serial > serial; e = e.Next() {
		first = e
	}

	c := Copy{Cluster: t.cluster, Life: t.life, Serial: t.serial}
	if !t.leads {
		c.Queued = t.outbox.batch()
	}

	for e := first; e != nil; e = e.Prev() {
		if len(c.Rows) == maxCopyRows {
			c.Serial = c.Rows[maxCopyRows-1].Serial
			c.More = true
			break
		}
		c.Rows = append(c.Rows, new(*e.Value.(*row)))
	}

	if len(c.Rows) > 0 && !c.More {
		c.Reports = maps.Clone(t.reports)
	}

	return c
}

// Merge applies a Copy received from the leader to this node's table.
func (t *Table) Merge(c Copy) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.leads || c.Life == t.life {
		return // ignore the batch: either this node has since become the leader, or it produced the batch itself
	}
	if t.cluster != "" && t.cluster != c.Cluster {
		t.reset()
	}

	t.cluster = c.Cluster
	t.handedOver = c.Queued

	now := t.date().UnixMicro()
	for _, r := range c.Rows {
		old := &row{}
		if e := t.rows[r.ID]; e != nil {
			old = e.Value.(*row)
		}

		// After a time without contact, it is unknown when the new values were allocated.
		switch r.window = old.window; {
		case now-t.synced > silentAfter.Microseconds():
			r.window = window{}
		case r.Last != old.Last:
			r.window.advance(old.reading(), r.reading(), now)
		}

		t.put(r)
	}

	if !c.More {
		t.synced = now
	}
	if len(c.Rows) > 0 {
		t.merged = c.Reports
	}
}

func (t *Table) put(r *row) {
	e := t.rows[r.ID]
	if e == nil {
		e = t.add(r)
	}
	e.Value = r
	t.changed(e)
}

// Report holds the statistics that a node sends to the leader about its own sessions. It is sent as JSON.
type Report struct {
	Number uint64 // increases with each report, so that the leader can detect retries
	// Names holds the role, application and address of each session that the leader has asked about, keyed by the
	// session's process ID.
	Names map[uint32]engine.Holder `json:",omitempty"`
	// Skips counts values that were allocated to the node or its sessions and then discarded.
	Skips []Skip `json:",omitempty"`
	// Cached counts the unused values in the node cache, per sequence.
	Cached []Skip `json:"Held,omitempty"`
	// Taken holds the records of which sessions allocated which values, for sequences with the allocation audit
	// enabled.
	Taken []Taken `json:",omitempty"`
	// Life and Serial identify the last batch of statistics (a Copy) that the node received from the leader.
	Life, Serial uint64
	// requests an immediate reply, because the node is stopping or has more to report
	Last bool `json:",omitempty"`
}

// Taken holds allocation audit records of one sequence, which describe who allocated or skipped which values.
type Taken struct {
	ID      engine.SequenceID
	Records []engine.AllocationRecord `json:"Runs"`
}

// Skip holds the number of discarded values of a sequence and the reason for discarding them.
type Skip struct {
	ID     engine.SequenceID
	Count  uint64
	Reason engine.SkipReason
	Unsure bool `json:",omitempty"` // the leader may have counted these values already
}

// HasReport reports whether the leader has already accepted a node's report with the given number or a higher one.
// The first parameter is the ID of that node's process.
func (t *Table) HasReport(gateway, number uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.reports[gateway] >= number
}

// AcceptReport adds a node's report to the statistics. The skipped values in a retried report are counted only
// once. If this node is not the leader, AcceptReport does nothing and returns false. The report must then be sent
// to the next leader.
func (t *Table) AcceptReport(gateway uint64, r *Report) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	if !t.leads {
		return false
	}

	if r.Number > t.reports[gateway] {
		t.reports[gateway] = r.Number
		if r.Number > t.merged[gateway] {
			t.countSkips(r.Skips)
		}
	}

	if r.Number == t.reports[gateway] {
		t.setNodeCaches(gateway, r.Cached)
	}

	return true
}

// Add adds s to the report, combining it with any existing entry for the same sequence and reason.
func (r *Report) Add(s Skip) {
	i := slices.IndexFunc(r.Skips, func(o Skip) bool { return o.ID == s.ID && o.Reason == s.Reason })
	if i < 0 {
		r.Skips = append(r.Skips, s)
		return
	}

	r.Skips[i].Count += s.Count
	r.Skips[i].Unsure = r.Skips[i].Unsure || s.Unsure
}
