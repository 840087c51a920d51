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
	offsets []int64 // where each full batch starts in the spool
	last    []record
}

func (c *changes) add(r record) error {
	if c.last = append(c.last, r); len(c.last) < batchSize {
		return nil
	}
	offset, err := c.spool.write(c.last)
	if err != nil {
		return fmt.Errorf("cannot write a temporary file; set TMPDIR to a directory with enough space: %w", err)
	}
	c.offsets, c.last = append(c.offsets, offset), c.last[:0]
	return nil
}

// each calls visit with the records, in batches.
func (c *changes) each(visit func([]record) error) error {
	for _, offset := range c.offsets {
		var batch []record
		if err := gob.NewDecoder(io.NewSectionReader(c.spool.file, offset, c.spool.size-offset)).Decode(&batch); err != nil {
			return fmt.Errorf("cannot read a temporary file: %w", err)
		}
		if err := visit(batch); err != nil {
			return err
		}
	}
	if len(c.last) == 0 {
		return nil
	}
	return visit(c.last)
}

func (s *spool) write(batch []record) (offset int64, err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "seqd-advance-"); err != nil {
			return 0, err
		}
		_ = os.Remove(s.file.Name()) // Leave no file after a kill. If an open file cannot be removed, close tries again.
	}
	var encoded bytes.Buffer
	if err := gob.NewEncoder(&encoded).Encode(batch); err != nil {
		return 0, err
	}
	n, err := s.file.WriteAt(encoded.Bytes(), s.size)
	offset, s.size = s.size, s.size+int64(n)
	return offset, err
}

func (s *spool) close() {
	if s.file != nil {
		_, _ = s.file.Close(), os.Remove(s.file.Name()) // The content is no longer needed.
	}
}
