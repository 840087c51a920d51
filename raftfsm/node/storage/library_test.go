package storage

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/raftfsm/codec"
)

// TestSnapshotsOfOneIndexGetDifferentNames runs in virtual time, so both snapshots begin in the same millisecond.
func TestSnapshotsOfOneIndexGetDifferentNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, err := openSnapshots(t.TempDir(), hclog.NewNullLogger())
		must.OK(t, err)
		for range 2 {
			must.OK(t, beginSnapshot(t, store, 5).Close())
		}
	})
}

// TestMissingKeyKeepsItsErrorText checks the text by which hashicorp/raft recognizes a node that has never voted.
func TestMissingKeyKeepsItsErrorText(t *testing.T) {
	s, log := initialized(t, t.TempDir())
	defer s.Close()
	if _, err := log.Stable.GetUint64(keyVoteTerm); err == nil || err.Error() != "not found" {
		t.Errorf("reading a missing key returned %v", err)
	}
}

// TestChangedMembersOfSnapshotAreRejected changes the metadata to other valid JSON, which the library would accept.
func TestChangedMembersOfSnapshotAreRejected(t *testing.T) {
	dir, _ := usedDataDir(t)
	files, err := filepath.Glob(filepath.Join(dir, snapshotsDir, "*", "meta.json"))
	must.OK(t, err)
	meta, err := os.ReadFile(files[0])
	must.OK(t, err)
	put(t, files[0], strings.Replace(string(meta), `"Suffrage":0`, `"Suffrage":1`, 1))
	wantRefusal(t, dir, Config{}, "the snapshot's metadata does not match its checksum")
}

// TestRecordsHaveChecksums changes records in ways that leave them valid for raft-boltdb.
func TestRecordsHaveChecksums(t *testing.T) {
	file, err := (&Dir{path: t.TempDir()}).openLogFile()
	must.OK(t, err)
	s := newLogStore(file, nil, nil)
	defer s.Close()

	must.OK(t, errors.Join(s.StoreLog(&raft.Log{Index: 1, Term: 2}), s.SetUint64(keyCurrentTerm, 2)))

	var entry raft.Log
	must.OK(t, file.GetLog(1, &entry))
	term, err := file.Get(keyCurrentTerm)
	must.OK(t, err)
	entry.Term = 3
	term[7] = 3
	must.OK(t, errors.Join(file.StoreLog(&entry), file.Set(keyCurrentTerm, term)))

	if err := s.GetLog(1, &raft.Log{}); !errors.Is(err, codec.ErrDamaged) {
		t.Errorf("reading a changed entry returned %v", err)
	}
	if _, err := s.GetUint64(keyCurrentTerm); !errors.Is(err, codec.ErrDamaged) {
		t.Errorf("reading a changed term returned %v", err)
	}
}
