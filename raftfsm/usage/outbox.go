package usage

import (
	"slices"

	"seqd/engine"
)

// outbox queues the audit records that are not known to be in the Raft log. A record leaves the queue
// only after the commit that contains it has succeeded, on this node or on the leader. The queue is
// saved with the statistics, so it survives a clean stop even if the cluster has no quorum.
//
// A commit with an unknown outcome is repeated, so the log may contain a record twice.
// engine.History ignores the second copy.
type outbox struct {
	list  []Taken
	first uint64 // number of entries that were ever removed, which is the position of list[0]
	runs  int    // number of runs in list
}

const (
	// maxQueuedRuns limits the outbox. Further runs are dropped, and their values are reported as not known.
	maxQueuedRuns = 100_000
	// maxBatchRuns limits the runs in one report or commit, apart from those of its last entry.
	maxBatchRuns = 20_000
)

// Queue adds audit records to the outbox.
func (t *Table) Queue(list ...Taken) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.queue(list...)
}

// queue is Queue with mu held.
func (t *Table) queue(list ...Taken) {
	o := &t.outbox
	for _, x := range list {
		if o.runs < maxQueuedRuns {
			o.list, o.runs = append(o.list, x), o.runs+len(x.Runs)
			t.serial++
		}
	}
}

// queueSkipped queues a run that the leader skipped, if the sequence is audited. mu is held.
func (t *Table) queueSkipped(id engine.SequenceID, run engine.Run) {
	if db, ok := t.state.Catalog().DatabaseByOID(id.Database); ok && db.Audited(id.Sequence) {
		t.queue(Taken{id, []engine.Run{run}})
	}
}

// Queued returns the oldest audit records of the outbox, and reports whether there are more. Pass end
// to Dequeue once the records are in the Raft log.
func (t *Table) Queued() (list []Taken, end uint64, more bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	list = t.outbox.batch()
	return list, t.outbox.first + uint64(len(list)), len(list) < len(t.outbox.list)
}

func (o *outbox) batch() []Taken {
	n := 0
	for runs := 0; n < len(o.list) && runs < maxBatchRuns; n++ {
		runs += len(o.list[n].Runs)
	}
	return slices.Clone(o.list[:n])
}

// Dequeue removes the records that Queued returned together with end. It is idempotent.
func (t *Table) Dequeue(end uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for o := &t.outbox; o.first < end; o.first++ {
		o.runs -= len(o.list[0].Runs)
		o.list[0] = Taken{}
		o.list = o.list[1:]
		t.serial++
	}
}

// Defer keeps skips that a stopping node could not report. They are saved in the file.
func (t *Table) Defer(skips []Skip) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.deferred = append(t.deferred, skips...)
	t.serial++
}

// TakeDeferred returns and forgets the skips that the previous process passed to Defer.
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
