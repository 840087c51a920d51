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
	"seqd/raftfsm/peer"
	"seqd/raftfsm/usage"
)

// This file implements the allocation audit, which records which session received which values of a sequence that
// has the label audit=blocks.
//
// Each node buffers the allocation records (engine.AllocationRecord) of its sessions, and reports them to the
// leader about once per second. The leader commits the records to the Raft log before it replies. Until that reply
// arrives, the node keeps the records in a queue, the outbox (see usage.Table.Queue). A node therefore loses
// records only if it crashes. Sequences without the label have no overhead.

// auditBuffer collects the newest allocation records of this node's sessions. From here they are moved to the
// outbox, the queue of records to send to the leader.
type auditBuffer struct {
	mu sync.Mutex
	// Buffered records, by sequence. Sequence.Took adds to them.
	records   map[engine.SequenceID][]engine.AllocationRecord
	drainedAt int64 // Time of the last drainAudit call, in Unix milliseconds.
	count     int   // Number of buffered records.

	stored  auditSize
	writing sync.Mutex // Held during writeAudit.
	swept   time.Time
}

const (
	// maxAuditRecords is the maximum number of allocation records that a sequence buffers between two reports to
	// the leader. Further allocations are combined into one record. That record stores the range of values, but not
	// the sessions that received them.
	maxAuditRecords = 2000
	// mergeThreshold controls when audit records are merged to save space. If a list has more records than this,
	// their process IDs are dropped. Records of different sessions can then be merged.
	mergeThreshold = 100
	// auditWriteTimeout limits the time for committing records to the Raft log.
	auditWriteTimeout = 5 * time.Second
	// auditSweepInterval is how often the leader checks all sequences for allocation records that exceed the
	// retention limits.
	auditSweepInterval = 10 * time.Minute
)

// Retention limits the allocation records that are kept.
type Retention struct {
	Size          int           // Maximum size for each sequence, in bytes.
	CatalogMemory int64         // The limit from which auditLimit derives that of all sequences; 0 means unlimited.
	For           time.Duration // Maximum age; 0 means unlimited.
}

// Took records that a session received a block of values from an audited sequence.
func (s *Sequence) Took(session uint32, b sequence.Block) {
	s.b.addRecord(s.id, engine.AllocationRecord{Block: b, Taker: engine.Taker{PID: session}})
}

func (b *Backend) addRecord(id engine.SequenceID, r engine.AllocationRecord) {
	k := &b.audit
	k.mu.Lock()
	defer k.mu.Unlock()

	// The new record must start after the last report to the leader. Otherwise it could overlap in time with an
	// already reported record of the same session. Queries would then discard the new record as a duplicate.
	now := max(time.Now().UnixMilli(), k.drainedAt+1)
	r.From = now
	r.Until = now
	if k.records == nil {
		k.records = map[engine.SequenceID][]engine.AllocationRecord{}
	}

	list := k.records[id]
	if len(list) == maxAuditRecords {
		list = b.identify(list)
	}

	// Allow twice the normal buffer size for records of discarded values. Without these records, the audit would
	// wrongly show the discarded values as used.
	if len(list) >= maxAuditRecords && (r.Fate == engine.Allocated || len(list) >= 2*maxAuditRecords) {
		last := &list[len(list)-1]
		if last.Fate != engine.Unrecorded {
			list = append(list, engine.AllocationRecord{Block: r.Block, Fate: engine.Unrecorded, From: now})
			last = &list[len(list)-1]
		}
		last.Block.Last = r.Block.Last
		last.Until = now
		b.storeRecords(id, list)
		return
	}

	end := max(len(list)-1, 0) // Only the last record can be merged with r.
	if end < len(list) && list[end].Taker == r.Taker && !sequence.Follows(list[end].Block, r.Block) {
		r.From = max(now, list[end].Until+1)
		r.Until = r.From
	}

	b.storeRecords(id, append(list[:end], engine.MergeRecords(append(list[end:], r))...))
}

// drainAudit removes and returns the buffered allocation records, with the details of their sessions filled in.
func (b *Backend) drainAudit() (all []usage.Taken) {
	b.audit.mu.Lock()
	taken := b.audit.records
	b.audit.records = nil
	b.audit.count = 0
	b.audit.drainedAt = time.Now().UnixMilli()
	b.audit.mu.Unlock()

	for id, runs := range taken {
		all = append(all, usage.Taken{ID: id, Records: b.identify(runs)})
	}

	return all
}

// identify fills in the node, role, application and address of each record's session. If there are more than
// mergeThreshold records, it also drops the process IDs. Adjacent records of the same application can then be
// merged.
func (b *Backend) identify(runs []engine.AllocationRecord) []engine.AllocationRecord {
	who := map[uint32]engine.Holder{}
	many := len(runs) > mergeThreshold
	for i := range runs {
		t := &runs[i].Taker
		if t.Node != "" || t.PID == 0 {
			continue // Already identified, or not associated with a session.
		}
		if _, known := who[t.PID]; !known {
			who[t.PID] = b.holder(t.PID)
		}

		t.Holder, t.Node = who[t.PID], peer.NameOf(b.name)
		if many {
			t.PID = 0
		}
	}

	if !many {
		return runs
	}

	slices.SortStableFunc(runs, func(x, y engine.AllocationRecord) int {
		if x.Block.Increment < 0 {
			x, y = y, x
		}
		return cmp.Compare(x.Block.First, y.Block.First)
	})

	return engine.MergeRecords(runs)
}

// writeAudit commits allocation records to the Raft log. It writes both the records that another node reported and
// the records queued on this node. It also drops the oldest stored records if they exceed the retention limits.
// This node must be the leader.
//
// After any error, including an unknown outcome, this node's records stay queued. The other node must resend its
// records.
func (b *Backend) writeAudit(reported ...usage.Taken) error {
	b.audit.writing.Lock()
	defer b.audit.writing.Unlock()

	b.usage.Queue(b.drainAudit()...)
	for {
		queued, end, more := b.usage.Queued()
		if err := b.commitRecords(append(queued, reported...)); err != nil {
			return err
		}

		b.usage.Dequeue(end)
		b.trimAudit()
		if !more {
			return nil
		}

		reported = nil
	}
}

// commitRecords commits allocation records, using one log entry for each database. b.audit.writing must be held.
func (b *Backend) commitRecords(list []usage.Taken) error {
	if !b.node.Serving() {
		return allocator.ErrNotServing // The catalog may be too stale to show which sequences are audited.
	}

	catalog := b.node.Catalog()
	runs := map[engine.SequenceID][]engine.AllocationRecord{}
	if k := &b.audit; time.Since(k.swept) > auditSweepInterval {
		k.swept = time.Now()
		for _, p := range catalog.AuditPages() {
			for _, database := range p.Databases {
				runs[engine.SequenceID{Database: database, Sequence: p.Label.OID}] = nil
			}
		}
	}

	for _, t := range list {
		runs[t.ID] = append(runs[t.ID], t.Records...)
	}

	changes := map[engine.OID][]engine.Write{}
	for id, runs := range runs {
		if db, ok := catalog.DatabaseByOID(id.Database); ok && db.Audited(id.Sequence) {
			changes[id.Database] = append(changes[id.Database], b.pages(db, id.Sequence, runs)...)
		}
	}

	return b.commitPages(changes)
}

// commitPages commits writes of audit pages, which are keyed by database.
//
// It must keep working after Close, because a leader still accepts reports while it shuts down. It therefore does
// not use b.ctx, which Close cancels.
func (b *Backend) commitPages(changes map[engine.OID][]engine.Write) error {
	ctx, cancel := context.WithTimeout(context.Background(), auditWriteTimeout)
	defer cancel()

	for database, writes := range changes {
		if len(writes) == 0 {
			continue
		}

		result, err := b.node.Execute(ctx, codec.Request{}, allocator.Locks{},
			&engine.Commit{Database: database, Writes: writes})
		if err != nil {
			return err
		}
		if result.Err != nil {
			return result.Err
		}
	}

	return nil
}

// pages returns the catalog writes that store new allocation records for a sequence. Records are stored in groups
// called pages. The writes append the new records, and drop the oldest pages if the retention limits are exceeded.
func (b *Backend) pages(db *engine.Database, seq engine.OID, runs []engine.AllocationRecord) (writes []engine.Write) {
	old := db.AuditPages(seq)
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

	written := engine.AppendRecords(seq, last, runs)
	if len(runs) == 0 {
		written = nil
	}

	for _, p := range written {
		size += len(p.Label)
		writes = append(writes, &engine.Put{Object: p, Expect: versions[p.Provider]})
	}

	oldest := time.Now().Add(-b.retention.For).UnixMilli()
	for _, p := range old {
		if p == last || (size <= b.retention.Size && (b.retention.For == 0 || engine.ReadPageHead(p).Until > oldest)) {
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
