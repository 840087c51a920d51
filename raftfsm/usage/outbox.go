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
	first   uint64 // total number of entries removed so far, which is the absolute position of list[0]
	records int    // total number of records in list
}

const (
	// maxQueuedRecords limits the size of the outbox. Further records are dropped, and the audit reports their
	// values as unknown.
	maxQueuedRecords = 100_000
	// maxBatchRecords limits the number of records in one report or commit. The last entry of a batch can exceed
	// the limit.
	maxBatchRecords = 20_000
)

// Queue adds allocation records to the outbox.
func (t *Table) Queue(list ...Taken) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.queue(list...)
}

// queue is like Queue, but the caller must hold t.mu.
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

// Queued returns a batch of the oldest records in the outbox, and reports whether there are more. Pass end to
// Dequeue once the records are in the Raft log.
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

// Dequeue removes the records that Queued returned together with end. It is idempotent.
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

// Defer stores skipped-value counts that a stopping node could not report to the leader. They are saved in the
// statistics file for the next start.
func (t *Table) Defer(skips []Skip) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.deferred = append(t.deferred, skips...)
	t.serial++
}

// TakeDeferred returns and removes the counts that were passed to Defer before the last restart.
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
