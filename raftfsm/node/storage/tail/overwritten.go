package tail

import "io"

// written says which generations the blocks of the file must have.
type written struct {
	header uint64 // The generation of the header; 0 while a checkpoint may change it.
	active region // The limit is the end of the last record.
}

// written returns false if a write is in progress, or has failed.
func (l *Log) written() (written, bool) {
	if !l.writing.TryLock() {
		return written{}, false
	}
	defer l.writing.Unlock()

	w := written{active: region{l.active.generation, l.active.start, l.end}}
	if l.checkpoint == nil {
		w.header = l.header.generation
	}

	return w, l.file != nil && !l.sealed
}

// Overwritten reports whether another program has changed the open file, for example by copying an earlier version over
// it. It never makes an append wait for a read, and returns false if it is in doubt.
func (l *Log) Overwritten(file io.ReaderAt) bool {
	before, ok := l.written()
	if !ok {
		return false
	}

	differs := func(block int, generation uint64) bool {
		var head [payloadAt]byte
		_, err := file.ReadAt(head[:], int64(block*BlockSize))
		return err == io.EOF || (err == nil && stampOf(head[:]).generation != generation)
	}

	found := before.header != 0 && differs(0, before.header)
	for block := before.active.start; block < before.active.limit && !found; block++ {
		found = differs(block, before.active.generation)
	}

	if !found {
		return false
	}

	// A checkpoint may have begun since. Further records do not matter.
	after, ok := l.written()
	return ok && after.header == before.header && after.active.generation == before.active.generation
}
