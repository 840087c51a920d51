package storage

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
)

// A mostly empty log file is shrunk at startup, and a partial copy left by a crash is harmless.
func TestLogFileShrinks(t *testing.T) {
	testskip.Slow(t, testskip.MoreCases)
	t.Parallel()

	dir, want := usedDataDir(t)
	found := survey(t, dir)
	inLog(t, dir, func(s *logStore) {
		for i := range uint64(8) {
			must.OK(t, s.StoreLogs([]*raft.Log{{
				Index: found.last + 1 + i,
				Term:  9,
				Type:  raft.LogNoop,
				Data:  make([]byte, 6<<20),
			}}))
		}
		must.OK(t, s.DeleteRange(found.last+1, found.last+8))
	})

	size := func() int64 {
		info, err := os.Stat(filepath.Join(dir, logFile))
		must.OK(t, err)
		return info.Size()
	}

	before := size()
	put(t, filepath.Join(dir, copiedFile), "half a copy")
	full := func() (uint64, uint64, error) { return reserveBytes, 1 << 40, nil }
	for _, c := range []Config{{FreeSpace: full}, {}} {
		wantState(t, dir, c, want)
		if _, err := os.Stat(filepath.Join(dir, copiedFile)); err == nil {
			t.Error("the temporary copy of the log file was not removed")
		}
		if c.FreeSpace != nil && size() != before {
			t.Error("the log file was rewritten although the disk had no room for a copy")
		}
	}

	if after := size(); before < shrinkAbove || after > before/8 {
		t.Errorf("the log file went from %d to %d bytes, want a large file to shrink to an eighth", before, after)
	}
	if again := survey(t, dir); again.last < found.last {
		t.Errorf("the last log index went back from %d to %d", found.last, again.last)
	}
}
