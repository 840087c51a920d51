package usage

import (
	"slices"

	"seqd/engine"
)

// outbox queues the allocation records that are not yet known to be in the Raft log. A record is removed only after
// the commit that contains it has succeeded, on this node or on the leader. The queue is saved with the statistics,
// so it survives a clean shutdown even if the cluster has no quorum.
//
// A commit with an unknown outcome is retried, so the Raft log can contain a record twice. engine.History ignores
// the duplicate.
type outbox struct {
	list    []Taken
	first   uint64 // total number of entries removed from the queue so far, which is also the absolute position of its first entry
	records int    // total number of allocation records in all queued entries
}

const (
	// maxQueuedRecords limits the size of the outbox. Further records are dropped, and the audit reports their
	// values as unknown.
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
		if o.records < maxQueuedRecords {
			o.list, o.records = append(o.list, x), o.records+len(x.Records)
			t.serial++
		}
	}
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
	return list, t.outbox.first + uint64(len(list)), len(list) < len(t.outbox.list)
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
	for o := &t.outbox; o.first < end; o.first++ {
		o.records -= len(o.list[0].Records)
		o.list[0] = Taken{}
		o.list = o.list[1:]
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
