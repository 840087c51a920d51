package usage

import (
	"slices"

	"seqd/engine"
	"seqd/engine/fairshare"
)

// outbox queues the allocation records that are not yet known to be in the Raft log. A record is removed only after
// the commit that contains it has succeeded, on this node or on the leader. The queue is saved with the statistics,
// so it survives a clean shutdown even if the cluster has no quorum.
//
// A commit with an unknown outcome is retried, so the Raft log can contain a record twice. engine.History ignores
// the duplicate.
type outbox struct {
	list    []Taken
	ends    []uint64 // for each entry, the queue position after it
	added   uint64   // total number of entries queued so far
	records int      // total number of allocation records in all queued entries
}

const (
	// maxQueuedRecords limits the size of the outbox. At the limit, the oldest records of the role that has the most
	// are dropped, and the audit reports their values as unknown.
	maxQueuedRecords = 100_000
	// maxBatchRecords limits the number of allocation records in one report or commit. It is a soft limit: a queue
	// entry is never split, so the last entry can take a batch over the limit.
	maxBatchRecords = 20_000
)

// Queue adds allocation audit records to the queue of records that must be written to the Raft log.
func (t *Table) Queue(list ...Taken) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.queue(list...)
}

// queue is like Table.Queue, but the caller must hold t.mu.
func (t *Table) queue(list ...Taken) {
	o := &t.outbox
	for _, x := range list {
		o.added++
		o.list = append(o.list, x)
		o.ends = append(o.ends, o.added)
		o.records += len(x.Records)
		t.serial++
	}

	if o.records <= maxQueuedRecords {
		return
	}

	entries := make([]fairshare.Entry, len(o.list))
	for i, x := range o.list {
		entries[i] = fairshare.Entry{Owner: t.ownerOf(x.ID), Size: int64(len(x.Records))}
	}

	drop := fairshare.Shed(entries, maxQueuedRecords)
	kept := outbox{added: o.added}
	for i, x := range o.list {
		if len(drop) > 0 && drop[0] == i {
			drop = drop[1:]
			continue
		}
		kept.list = append(kept.list, x)
		kept.ends = append(kept.ends, o.ends[i])
		kept.records += len(x.Records)
	}

	*o = kept
}

// queueSkipped queues a record of values that the leader skipped, if the sequence is audited. The caller must hold
// t.mu.
func (t *Table) queueSkipped(id engine.SequenceID, run engine.AllocationRecord) {
	if db, ok := t.state.Catalog().DatabaseByOID(id.Database); ok && db.Audited(id.Sequence) {
		t.queue(Taken{id, []engine.AllocationRecord{run}})
	}
}

// Queued returns a batch of the oldest allocation records that are not yet in the Raft log. It also returns the
// queue position after that batch, and reports whether more records remain. Once the batch is in the Raft log, pass
// that position to Dequeue.
func (t *Table) Queued() (list []Taken, end uint64, more bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	list = t.outbox.batch()
	if len(list) > 0 {
		end = t.outbox.ends[len(list)-1]
	}

	return list, end, len(list) < len(t.outbox.list)
}

func (o *outbox) batch() []Taken {
	n := 0
	for runs := 0; n < len(o.list) && runs < maxBatchRecords; n++ {
		runs += len(o.list[n].Records)
	}
	return slices.Clone(o.list[:n])
}

// Dequeue removes the allocation records before the given queue position, which must come from Table.Queued. It is
// idempotent.
func (t *Table) Dequeue(end uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for o := &t.outbox; len(o.list) > 0 && o.ends[0] <= end; {
		o.records -= len(o.list[0].Records)
		o.list[0] = Taken{}
		o.list = o.list[1:]
		o.ends = o.ends[1:]
		t.serial++
	}
}

// Defer stores counts of skipped values that this node could not report to the leader because it is stopping. They
// are saved in the statistics file, so that the node can report them after its next start.
func (t *Table) Defer(skips []Skip) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.deferred = append(t.deferred, skips...)
	t.serial++
}

// TakeDeferred returns and removes the counts of skipped values that the node could not report before its last
// restart (see Table.Defer).
func (t *Table) TakeDeferred() []Skip {
	t.mu.Lock()
	defer t.mu.Unlock()

	skips := t.deferred
	if len(skips) > 0 {
		t.deferred = nil
		t.serial++
	}

	return skips
}
