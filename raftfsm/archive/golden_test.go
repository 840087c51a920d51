package archive_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"testing"

	"seqd/raftfsm/archive"
)

var rewrite = flag.Bool("rewrite", false, "write the golden archive of the newest format")

// TestGoldenArchives restores an archive of every format.
func TestGoldenArchives(t *testing.T) {
	for version := 1; version <= archive.Version; version++ {
		withServer(t, func(t *testing.T, s *server) {
			name := fmt.Sprintf("testdata/archive-v%d.json", version)
			if *rewrite && version == archive.Version {
				old := newServer(t, s.store).start().populate()
				old.wantKeys(1, 3)
				old.lose()
				b, err := json.Marshal(s.store.Rows())
				s.must(err)
				s.must(os.WriteFile(name, append(b, '\n'), 0o644))
			}

			var rows []archive.Row
			b, err := os.ReadFile(name)
			s.must(err)
			s.must(json.Unmarshal(b, &rows))
			s.store.SetRows(rows)

			if version == 1 { // These records do not say where they were written.
				newServer(t, s.store).refuses("will start on hold, because the records are from release 0.6.0")
				s.config.Archive.Complete = true
			}

			archived, err := archive.Replay(t.Context(), s.store)
			s.must(err)
			s.config.Archive.Restore = archived.Header.Cluster
			s.start().wantHold(false).wantKeys(4, 4)

			if v := s.next(plain); v != margin+1 {
				t.Errorf("continued at %d", v)
			}
		})
	}
}
