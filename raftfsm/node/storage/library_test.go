package storage

import (
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"

	"seqd/cmd/e2e/harness/must"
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
