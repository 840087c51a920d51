package node

import (
	"errors"
	"os"
	"path/filepath"
)

// syncEvery is the number of bytes of a snapshot after which its file is synced. Syncing a large file only at the end
// would keep the disk busy for so long that reservations, which must sync the Raft log, would delay clients.
const syncEvery = 2 << 20

// Write implements io.Writer.
func (s *snapshotSink) Write(b []byte) (int, error) {
	n, err := s.SnapshotSink.Write(b)
	if s.unsynced += n; err != nil || s.unsynced < syncEvery {
		return n, err
	}
	s.unsynced = 0
	// The raft library does not expose its file, but a sync through any descriptor covers the whole file.
	f, err := os.OpenFile(filepath.Join(s.dir, stateFile), os.O_WRONLY, 0)
	if err != nil {
		return n, err
	}
	return n, errors.Join(f.Sync(), f.Close())
}
