package codec

import (
	"errors"
	"fmt"

	"seqd/engine"
)

// pipeline passes decoded snapshot records to an engine.Restore that runs in another goroutine. For a million
// sequences, decoding and restoring each take about a second, so it pays to overlap them.
type feed struct {
	record uint64 // index of the record being decoded
	batch  []fed
	full   chan []fed // batches for the restoring goroutine; nil until it has started
	empty  chan []fed // processed batches, returned for reuse
	done   chan error // receives the first error, or nil, when the goroutine exits
}

// decoded is one decoded record: a part, the roots of a database, an object in a database, or a sequence position.
type fed struct {
	record   uint64
	part     *engine.NewPart
	holds    *holds
	database engine.OID
	object   engine.Object
	id       engine.SequenceID
	position engine.Position
}

const (
	feedBatch   = 256 // passing records one at a time would cost more than restoring them
	feedBatches = 4
)

// errRestoreFailed stops decoding after the restoring goroutine has failed. pipeline.end returns the actual error.
var errFed = errors.New("a snapshot record could not be restored")

// put queues one record for restoring. Between the first call to put and the call to end, only the pipeline may use
// the Restore.
func (f *feed) put(to *engine.Restore, x fed) error {
	if f.full == nil {
		f.full, f.empty, f.done = make(chan []fed, feedBatches), make(chan []fed, feedBatches), make(chan error, 1)
		for range feedBatches {
			f.empty <- make([]fed, 0, feedBatch)
		}
		f.batch = <-f.empty
		go f.restore(to)
	}
	x.record = f.record
	if f.batch = append(f.batch, x); len(f.batch) < feedBatch {
		return nil
	}
	f.full <- f.batch
	var more bool
	if f.batch, more = <-f.empty; !more {
		return errFed
	}
	return nil
}

// end waits until all queued records have been restored, and returns the first error.
func (f *feed) end() error {
	if f.full == nil {
		return nil
	}
	if f.batch != nil {
		f.full <- f.batch
	}
	close(f.full)
	return <-f.done
}

// restore runs in its own goroutine and applies the batches. After an error, it discards the remaining batches, and
// put and end report the failure.
func (f *feed) restore(to *engine.Restore) {
	var failed error
	for batch := range f.full {
		if failed != nil {
			continue
		}
		for i := range batch {
			if failed = batch[i].restore(to); failed != nil {
				close(f.empty)
				break
			}
		}
		if failed == nil {
			f.empty <- batch[:0]
		}
	}
	f.done <- failed
}

func (x *fed) restore(to *engine.Restore) (err error) {
	switch {
	case x.part != nil:
		err = to.Part(x.part)
	case x.holds != nil:
		err = to.Hold(x.holds.database, x.holds.roots)
	case x.object != nil:
		err = to.In(x.database, x.object)
	default:
		err = to.Position(x.id, x.position)
	}
	if err != nil {
		err = fmt.Errorf("snapshot record %d: %w", x.record, err)
	}
	return err
}
