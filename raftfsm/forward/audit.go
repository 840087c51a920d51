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

// This file implements the allocation audit, which records which session received which values of a sequence that
// has the label audit=blocks.
//
// Each node buffers the allocation records (engine.AllocationRecord) of its sessions, and reports them to the leader about once
// per second. The leader commits them to the Raft log before it replies, and the node keeps them in its outbox
// until then (see usage.Table.Queue). A node therefore loses records only if it crashes. Sequences without the
// label have no overhead.

// auditBuffer holds allocation records that have not yet been moved to the outbox.
type auditBuffer struct {
	mu        sync.Mutex
	records   map[engine.SequenceID][]engine.AllocationRecord // Records of this node's sessions; see Took.
	drainedAt int64                                           // Time of the last drainAudit call, in Unix milliseconds.

	writing sync.Mutex // Held during writeAudit.
	swept   time.Time
}

const (
	// maxAuditRecords is the maximum number of records that are buffered for a sequence between two reports.
	// Further allocations are combined into one record that has only the range of values.
	maxAuditRecords = 2000
	// mergeThreshold is the number of records above which process IDs are dropped, so that records can be merged.
	mergeThreshold = 100
	// auditWriteTimeout limits the time for committing records to the Raft log.
	auditWriteTimeout = 5 * time.Second
	// auditSweepInterval is how often all sequences are checked for expired pages of records.
	auditSweepInterval = 10 * time.Minute
)

// Retention limits the allocation records that are kept for each sequence.
type Retention struct {
	Size int           // Maximum size in bytes.
	For  time.Duration // Maximum age; 0 means unlimited.
}

// Took records that a session received a block of values from an audited sequence.
func (s *Sequence) Took(session uint32, b sequence.Block) {
	s.b.addRecord(s.id, engine.AllocationRecord{Block: b, Taker: engine.Taker{PID: session}})
}

func (b *Backend) addRecord(id engine.SequenceID, r engine.AllocationRecord) {
	k := &b.audit
	k.mu.Lock()
	defer k.mu.Unlock()
	// Start after the last report. Queries treat a record that starts within another record of the same session as
	// a duplicate.
	now := max(time.Now().UnixMilli(), k.drainedAt+1)
	r.From, r.Until = now, now
	if k.records == nil {
		k.records = map[engine.SequenceID][]engine.AllocationRecord{}
	}
	list := k.records[id]
	if len(list) == maxAuditRecords {
		list = b.identify(list)
	}
	// Records of discarded values have a higher limit, because without them those values would be reported as used.
	if len(list) >= maxAuditRecords && (r.Fate == engine.Allocated || len(list) >= 2*maxAuditRecords) {
		last := &list[len(list)-1]
		if last.Fate != engine.Unrecorded {
			list = append(list, engine.AllocationRecord{Block: r.Block, Fate: engine.Unrecorded, From: now})
			last = &list[len(list)-1]
		}
		last.Block.Last, last.Until = r.Block.Last, now
		k.records[id] = list
		return
	}
	end := max(len(list)-1, 0) // Only the last record can be merged with r.
	if end < len(list) && list[end].Taker == r.Taker && !sequence.Follows(list[end].Block, r.Block) {
		r.From = max(now, list[end].Until+1)
		r.Until = r.From
	}
	k.records[id] = append(list[:end], engine.MergeRecords(append(list[end:], r))...)
}

// drainAudit removes and returns the buffered allocation records, with the details of their sessions filled in.
func (b *Backend) drainAudit() (all []usage.Taken) {
	b.audit.mu.Lock()
	taken := b.audit.records
	b.audit.records, b.audit.drainedAt = nil, time.Now().UnixMilli()
	b.audit.mu.Unlock()
	for id, runs := range taken {
		all = append(all, usage.Taken{ID: id, Records: b.identify(runs)})
	}
	return all
}

// identify fills in the node, role, application and address of each record's session. If there are more than
// mergeThreshold records, it also drops the process IDs, so that adjacent records of the same application can be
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
		t.Holder, t.Node = who[t.PID], b.name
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

// writeAudit commits the allocation records that another node reported, together with those in this node's outbox.
// It also drops the oldest pages of records that exceed the retention limits. This node must be the leader.
//
// After any error, including an unknown outcome, the outbox keeps its records and the other node must resend its
// own.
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
		if !more {
			return nil
		}
		reported = nil
	}
}

// commitRecords commits allocation records, using one log entry for each database. It does not use b.ctx, because a
// leader that is shutting down still accepts reports after Close. b.audit.writing must be held.
func (b *Backend) commitRecords(list []usage.Taken) error {
	if !b.node.Serving() {
		return allocator.ErrNotServing // The catalog may be too stale to show which sequences are audited.
	}
	runs := map[engine.SequenceID][]engine.AllocationRecord{}
	if k := &b.audit; time.Since(k.swept) > auditSweepInterval {
		k.swept = time.Now()
		for _, u := range b.usage.List(0) {
			runs[u.ID] = nil
		}
	}
	for _, t := range list {
		runs[t.ID] = append(runs[t.ID], t.Records...)
	}
	catalog, changes := b.node.Catalog(), map[engine.OID][]engine.Write{}
	for id, runs := range runs {
		if db, ok := catalog.DatabaseByOID(id.Database); ok && db.Audited(id.Sequence) {
			changes[id.Database] = append(changes[id.Database], b.pages(db, id.Sequence, runs)...)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), auditWriteTimeout)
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

// pages returns the writes that append allocation records to a sequence's stored pages of records, and that drop
// pages beyond the retention limits.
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
		if p == last || size <= b.retention.Size && (b.retention.For == 0 || engine.ReadPageHead(p).Until > oldest) {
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
