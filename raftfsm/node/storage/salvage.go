package storage

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"seqd/raftfsm/internal/seams"
	"seqd/raftfsm/node/storage/tail"
)

// tailDamage returns the cause of err if the tail file is damaged, mismatched, missing or on a failing disk. It returns
// nil for any other error, such as a lack of permission.
func tailDamage(err error) error {
	if t, ok := errors.AsType[tailError](err); ok {
		for _, cause := range []error{tail.ErrDamaged, tail.ErrMismatch, errTailMissing, syscall.EIO} {
			if errors.Is(t, cause) {
				return t
			}
		}
	}

	return nil
}

// salvagedTail is the readable part of a damaged tail file. The file is read once, so that the verification, the
// warning and the replay agree even if the disk keeps failing.
type salvagedTail struct {
	contents    []byte
	first, last uint64 // Index range of the salvaged entries; 0 if there are none.
	complete    bool   // No acknowledged entry is lost.
}

// verifyOrSalvage is like verify, but accepts a damaged tail file and then returns a warning. Only a recovery may use
// it, because a node that has forgotten an entry must not return to its cluster.
func verifyOrSalvage(d *Dir) (c *contents, warning string, err error) {
	c, err = verify(d)
	damage := tailDamage(err)
	if damage == nil {
		return c, "", err
	}

	path := d.file(tailFile)
	d.salvaged = &salvagedTail{}

	f, err := os.Open(path)
	if err == nil {
		defer f.Close()
		d.salvaged.contents, err = readSkippingBadBlocks(f)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, syscall.EIO) {
		return nil, "", unusableFile(path, err)
	}

	c, err = verify(d)
	if err != nil {
		return nil, "", err
	}

	return c, d.salvaged.warning(path, damage, c.end()), nil
}

// readSkippingBadBlocks reads a tail file. Unreadable and missing parts are zero, which no valid sector is. Smaller
// reads would not save more, because the page cache fails a whole page.
func readSkippingBadBlocks(f io.ReaderAt) ([]byte, error) {
	contents := make([]byte, tail.FileSize)
	for at := 0; at < len(contents); at += tail.BlockSize {
		_, err := f.ReadAt(contents[at:at+tail.BlockSize], int64(at))
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, syscall.EIO) {
			return nil, err
		}
	}

	return contents, nil
}

// open returns the body with the salvaged entries, and records the outcome in s.
func (s *salvagedTail) open(body seams.Log, hasKey bool) (log *tail.Log, err error) {
	if !hasKey {
		return tail.New(body), nil
	}

	log, s.complete, err = tail.Salvage(body, s.contents)
	if err != nil {
		return nil, err
	}
	if p := log.Pending(); len(p) > 0 {
		s.first = p[0].Index
		s.last = p[len(p)-1].Index
	}

	return log, nil
}

// warning describes the outcome. The argument end is the index of the last entry that the log or the snapshot has.
func (s *salvagedTail) warning(path string, damage error, end uint64) string {
	text := fmt.Sprintf("%s: %v.\n", path, damage)
	switch {
	case s.last > 0:
		text += fmt.Sprintf("Raft log entries %d to %d were salvaged from the file. ", s.first, s.last)
	case s.complete:
		text += "The file held no Raft log entries. "
	default:
		text += "No Raft log entries were salvaged from the file. "
	}

	if s.complete {
		return text + "The damage is in an unused part, so it has caused no data loss."
	}

	text += fmt.Sprintf(`Any entries after entry %d are lost.
They may have held reservations of values, counters, DDL, setval calls, and changes of the members or the archive.
The default skip may not cover them, so check every sequence against the values in use before clients connect.
Make sure that all nodes of the old cluster are stopped, including any that are not listed here.`, end)
	if errors.Is(damage, tail.ErrMismatch) || errors.Is(damage, errTailMissing) {
		text += fmt.Sprintf("\nIf %s or %s was moved or replaced, put the original back instead of recovering.",
			logFile, tailFile)
	}

	return text
}
