package usage

import (
	"container/list"
	"slices"

	"seqd/engine"
)

// Copy has rows for another node's table. It is sent as JSON, so that members of other releases can leave
// out what they don't know.
type Copy struct {
	Cluster string
	Life    uint64 // of the table that it comes from
	Serial  uint64 // the copy has all changes up to this one
	More    bool   // and there are others
	Rows    []*row
	// Queued holds the audit records that a leader could not commit before its leadership ended.
	Queued []Taken `json:",omitempty"`
}

// copyMost is how many rows are in one Copy.
const copyMost = 2000

// Since returns what has changed since an earlier Copy.
func (t *Table) Since(life, serial uint64) Copy {
	t.mu.Lock()
	defer t.mu.Unlock()
	if life != t.life {
		serial = 0
	}
	var first *list.Element // the oldest change that is new
	for e := t.order.Front(); e != nil && e.Value.(*row).Serial > serial; e = e.Next() {
		first = e
	}
	c := Copy{Cluster: t.cluster, Life: t.life, Serial: t.serial}
	if !t.leads {
		c.Queued = t.outbox.batch()
	}
	for e := first; e != nil; e = e.Prev() {
		if len(c.Rows) == copyMost {
			c.Serial, c.More = c.Rows[copyMost-1].Serial, true
			break
		}
		r := *e.Value.(*row)
		c.Rows = append(c.Rows, &r)
	}
	return c
}

// Merge takes over a Copy of the leader's table.
func (t *Table) Merge(c Copy) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leads || c.Life == t.life {
		return // it is from before this node led
	}
	if t.cluster != "" && t.cluster != c.Cluster {
		t.forget()
	}
	t.cluster, t.handedOver = c.Cluster, c.Queued
	for _, r := range c.Rows {
		t.put(r)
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

// Report is what a node tells the leader of its sessions.
type Report struct {
	Number uint64 // grows with each report; the leader counts one that comes again once
	// Names says who the sessions are that the leader has asked for.
	Names map[uint32]engine.Holder `json:",omitempty"`
	// Skips are values that were taken, and will not be given.
	Skips []Skip `json:",omitempty"`
	// Held is how many values the node has taken ahead, and not given yet.
	Held []Skip `json:",omitempty"`
	// Taken are the runs of sequences whose runs are kept.
	Taken []Taken `json:",omitempty"`
	// Life and Serial are those of the last Copy.
	Life, Serial uint64
	Last         bool `json:",omitempty"` // answer at once: the node is stopping, or has more to report
}

// Taken are runs of a sequence.
type Taken struct {
	ID   engine.SequenceID
	Runs []engine.Run
}

// Skip is a number of values of a sequence that were discarded, and the reason.
type Skip struct {
	ID     engine.SequenceID
	Count  uint64
	Reason engine.SkipReason
}

// Knows reports whether Told has accepted a report with this number, or a later one, from a gateway.
func (t *Table) Knows(gateway, number uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.reports[gateway] >= number
}

// Told counts the skips of a node's report, unless it has counted them before. It counts nothing, and
// returns false, if this node is not the leader. The report must then go to the next leader.
func (t *Table) Told(gateway uint64, r *Report) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.leads {
		return false
	}
	if r.Number > t.reports[gateway] {
		t.reports[gateway] = r.Number
		t.countSkips(r.Skips)
	}
	if r.Number == t.reports[gateway] {
		t.hold(gateway, r.Held)
	}
	return true
}

// Add adds skips to those of a report. Those of one sequence are added up.
func (r *Report) Add(s Skip) {
	i := slices.IndexFunc(r.Skips, func(o Skip) bool { return o.ID == s.ID && o.Reason == s.Reason })
	if i < 0 {
		r.Skips = append(r.Skips, s)
		return
	}
	r.Skips[i].Count += s.Count
}
