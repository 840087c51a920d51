package advance

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"io"
	"os"
)

// spool keeps the changes of a run in a temporary file, until all jobs are known to be valid. The zero value is empty.
type spool struct {
	file *os.File
	size int64
}

// changes holds the records that one job will load into seqd, in order.
type changes struct {
	spool   *spool
	offsets []int64  // where each batch starts in the spool
	pending []record // the records that are not in the spool yet
}

func (c *changes) add(r record) error {
	c.pending = append(c.pending, r)
	if len(c.pending) < batchSize {
		return nil
	}
	return c.flush()
}

func (c *changes) isEmpty() bool { return len(c.offsets) == 0 && len(c.pending) == 0 }

// flush moves the pending records to the spool. Call it after the last add.
func (c *changes) flush() error {
	if len(c.pending) == 0 {
		return nil
	}

	offset, err := c.spool.write(c.pending)
	if err != nil {
		return fmt.Errorf("cannot write a temporary file; set TMPDIR to a directory with enough space: %w", err)
	}

	c.offsets = append(c.offsets, offset)
	c.pending = nil
	return nil
}

// each calls visit with the records, in batches.
func (c *changes) each(visit func([]record) error) error {
	for _, offset := range c.offsets {
		batch, err := c.spool.read(offset)
		if err != nil {
			return err
		}

		if err := visit(batch); err != nil {
			return err
		}
	}

	return nil
}

// reader reads flushed changes in order, and holds one batch at a time.
type reader struct {
	changes *changes
	batches int      // number of batches that have been read
	rest    []record // the remaining records of the last one
}

// skipWhile discards records for as long as skip returns true. It returns the first remaining record, or nil.
func (r *reader) skipWhile(skip func(record) bool) (first *record, err error) {
	for {
		for ; len(r.rest) > 0; r.rest = r.rest[1:] {
			if !skip(r.rest[0]) {
				return &r.rest[0], nil
			}
		}

		if r.batches == len(r.changes.offsets) {
			return nil, nil
		}

		r.rest, err = r.changes.spool.read(r.changes.offsets[r.batches])
		if err != nil {
			return nil, err
		}
		r.batches++
	}
}

// read returns the batch that starts at an offset.
func (s *spool) read(offset int64) (batch []record, err error) {
	section := io.NewSectionReader(s.file, offset, s.size-offset)
	if err := gob.NewDecoder(section).Decode(&batch); err != nil {
		return nil, fmt.Errorf("cannot read a temporary file: %w", err)
	}

	return batch, nil
}

// write appends a batch to the file, and returns the offset at which it starts.
func (s *spool) write(batch []record) (offset int64, err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "seqd-advance-"); err != nil {
			return 0, err
		}

		// Leave no file after a kill. If an open file cannot be removed, close tries again.
		_ = os.Remove(s.file.Name())
	}

	var encoded bytes.Buffer
	if err := gob.NewEncoder(&encoded).Encode(batch); err != nil {
		return 0, err
	}

	offset = s.size
	n, err := s.file.WriteAt(encoded.Bytes(), offset)
	s.size += int64(n)
	return offset, err
}

func (s *spool) close() {
	if s.file != nil {
		// The content is no longer needed, so errors do not matter.
		_ = s.file.Close()
		_ = os.Remove(s.file.Name())
	}
}
