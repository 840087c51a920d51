package codec

import (
	"errors"
	"fmt"

	"seqd/engine"
)

// pipeline passes decoded snapshot records to an engine.Restore that runs in another goroutine. For a million
// sequences, decoding and restoring each take about a second, so it pays to overlap them.
type pipeline struct {
	record uint64 // index of the record being decoded
	batch  []decoded
	full   chan []decoded // batches for the restoring goroutine; nil until it has started
	empty  chan []decoded // processed batches, returned for reuse
	done   chan error     // receives the first error, or nil, when the goroutine exits
}

// decoded is one decoded snapshot record. It holds one of the following: a tree node, a database's root nodes, a
// catalog object, or a sequence position.
type decoded struct {
	record   uint64
	part     *engine.NewPart
	roots    *databaseRoots
	database engine.OID
	object   engine.Object
	id       engine.SequenceID
	position engine.Position
}

const (
	// records per batch; sending each record over the channel separately would cost more than restoring it
	pipelineBatch   = 256
	pipelineBatches = 4
)

// errRestoreFailed is a placeholder error that stops decoding after the restoring goroutine has failed. The method
// pipeline.end returns the actual error.
var errRestoreFailed = errors.New("a snapshot record could not be restored")

// put queues one record for restoring. The pipeline owns the engine.Restore from the first call of put until
// pipeline.end returns. No other code may use it during that time.
func (f *pipeline) put(to *engine.Restore, x decoded) error {
	if f.full == nil {
		f.full = make(chan []decoded, pipelineBatches)
		f.empty = make(chan []decoded, pipelineBatches)
		f.done = make(chan error, 1)
		for range pipelineBatches {
			f.empty <- make([]decoded, 0, pipelineBatch)
		}
		f.batch = <-f.empty
		go f.restore(to)
	}

	x.record = f.record
	f.batch = append(f.batch, x)
	if len(f.batch) < pipelineBatch {
		return nil
	}

	f.full <- f.batch
	var more bool
	f.batch, more = <-f.empty
	if !more {
		return errRestoreFailed
	}

	return nil
}

// end waits until all queued records have been restored, and returns the first error.
func (f *pipeline) end() error {
	if f.full == nil {
		return nil
	}
	if f.batch != nil {
		f.full <- f.batch
	}

	close(f.full)
	return <-f.done
}

// restore runs in its own goroutine and applies the batches. After an error, it discards the remaining batches. The
// methods pipeline.put and pipeline.end then report the failure.
func (f *pipeline) restore(to *engine.Restore) {
	var failed error
	for batch := range f.full {
		if failed != nil {
			continue
		}

		for i := range batch {
			failed = batch[i].restore(to)
			if failed != nil {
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

func (x *decoded) restore(to *engine.Restore) (err error) {
	switch {
	case x.part != nil:
		err = to.Part(x.part)
	case x.roots != nil:
		err = to.Fill(x.roots.database, x.roots.roots)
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
