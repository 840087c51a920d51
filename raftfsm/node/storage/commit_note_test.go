package storage

import (
	"os"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

// A damaged record must not make an uncommitted entry look committed.
func TestCommittedEntryIsRecorded(t *testing.T) {
	s := &Store{Dir: &Dir{path: t.TempDir()}}
	must.OK(t, s.WriteCommitted(123456, 78))
	must.OK(t, s.WriteCommitted(19, 8))

	if index, term := s.ReadCommitted(); index != 19 || term != 8 {
		t.Errorf("read entry %d of term %d", index, term)
	}

	for _, damaged := range []string{
		"",
		commitRecord(19, 8)[:41],
		strings.Replace(commitRecord(19, 8), "19", "29", 1),
	} {
		must.OK(t, os.WriteFile(s.Dir.file(committedFile), []byte(damaged), 0o600))
		if index, term := s.ReadCommitted(); index != 0 || term != 0 {
			t.Errorf("read entry %d of term %d from %q", index, term, damaged)
		}
	}
}
