package storage

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
)

// Raft does not store its commit index, so a restarted node could not tell that a leader lacks committed entries.
// committedFile therefore names a recently committed entry. The file is never synced. If it is missing, outdated or
// damaged, the node only has less proof.
//
// Invariant: the entry is durable on this node before it is recorded (see overlap.go). A log that ends earlier has
// therefore lost it.

// commitRecord returns the contents of committedFile for an entry, including their checksum.
func commitRecord(index, term uint64) string {
	entry := fmt.Sprintf("%020d %020d", index, term)
	return fmt.Sprintf("%s %08x\n", entry, crc32.Checksum([]byte(entry), castagnoli))
}

// WriteCommitted records that the entry with the given index and term is committed. It does nothing if the log is in
// memory, and fails if another data directory has taken the place of this one.
func (s *Store) WriteCommitted(index, term uint64) error {
	if s.simulated != nil {
		s.simulated.SetCommitted(index, term)
	}
	if s.Dir == nil {
		return nil
	}
	if err := s.Dir.mayWrite(); err != nil {
		return err
	}

	f, err := os.OpenFile(s.Dir.file(committedFile), os.O_WRONLY|os.O_CREATE, 0o600) // The record has a fixed size.
	if err != nil {
		return err
	}

	_, err = f.WriteString(commitRecord(index, term))
	return errors.Join(err, f.Close())
}

// ReadCommitted returns what WriteCommitted has recorded, or zeros.
func (s *Store) ReadCommitted() (index, term uint64) {
	if s.simulated != nil {
		return s.simulated.Committed()
	}
	if s.Dir == nil {
		return 0, 0
	}

	b, _ := os.ReadFile(s.Dir.file(committedFile)) // An unreadable file is treated like a missing one.
	_, err := fmt.Sscanf(string(b), "%d %d", &index, &term)
	if err != nil || string(b) != commitRecord(index, term) {
		return 0, 0
	}

	return index, term
}

// checkHasCommitted returns an error if the verified log ends before the recorded entry. That reveals an earlier copy
// of only Raft's files, which leaves originalFile valid.
func (s *Store) checkHasCommitted() error {
	if committed, _ := s.ReadCommitted(); committed > s.found.end() {
		return fmt.Errorf("the Raft log ends at entry %d, but this node has stored entry %d before. "+
			"Its files were replaced with earlier copies, or its disk has lost writes. %s",
			s.found.end(), committed, replaceAdvice)
	}
	return nil
}
