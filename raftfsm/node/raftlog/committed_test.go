package raftlog

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/raftfsm/node/internal/rafttest"
)

// The follower has entries 1 to 5 of term 2, and 6 to 12 of term 4. Those up to 10 are committed.
func TestLostCommits(t *testing.T) {
	entries := func(term uint64, prev entryID, list ...[]*raft.Log) func(*follower) bool {
		return func(f *follower) bool { return f.send(term, prev, slices.Concat(list...), 0) }
	}

	snapshot := func(term uint64, end entryID) func(*follower) bool {
		return func(f *follower) bool { return f.install(term, end) }
	}

	fromOther := func(request func(*follower) bool) func(*follower) bool {
		return func(f *follower) bool {
			f.leader = "other"
			return request(f)
		}
	}

	const never, inLog, always = 0, 1, 2 // The second needs an entry that a snapshot would replace.
	for name, x := range map[string]struct {
		request func(*follower) bool
		lost    int
	}{
		"overwrites the last committed entry":     {entries(5, entryID{9, 4}, rafttest.Commands(10, 10, 5)), always},
		"overwrites the whole log":                {entries(5, entryID{}, rafttest.Commands(1, 1, 5)), always},
		"names another committed entry":           {entries(5, entryID{8, 5}), always},
		"has an earlier term there":               {entries(5, entryID{8, 3}), inLog},
		"has an earlier term afterward":           {entries(5, entryID{20, 3}), always},
		"has other data under the same ID":        {entries(4, entryID{6, 4}, rafttest.Noops(7, 7, 4)), inLog},
		"has other data for an uncommitted entry": {entries(4, entryID{11, 4}, rafttest.Noops(12, 12, 4)), always},
		"sends another snapshot":                  {snapshot(5, entryID{8, 5}), always},
		"sends a snapshot of an earlier term":     {snapshot(5, entryID{20, 3}), always},
		"overwrites the first uncommitted entry":  {entries(5, entryID{10, 4}, rafttest.Commands(11, 11, 5)), never},
		"names another uncommitted entry":         {entries(5, entryID{11, 5}), never},
		"repeats committed entries": {entries(5, entryID{4, 2}, rafttest.Commands(5, 5, 2),
			rafttest.Commands(6, 10, 4), rafttest.Commands(11, 11, 5)), never},
		"is a deposed leader": {fromOther(entries(3, entryID{5, 2}, rafttest.Commands(6, 6, 3))),
			never},
		"is the leader of the next term":     {fromOther(entries(5, entryID{})), never},
		"names an entry that it has deleted": {entries(4, entryID{11, 0}, rafttest.Noops(12, 12, 0)), never},
		"sends an old snapshot":              {snapshot(5, entryID{5, 2}), never},
		"sends a later snapshot":             {snapshot(5, entryID{11, 5}), never},
	} {
		for _, compacted := range []bool{false, true} {
			withFollower(t, append(rafttest.Commands(1, 5, 2), rafttest.Commands(6, 12, 4)...), func(f *follower) {
				f.require("the commit index", f.send(4, entryID{12, 4}, nil, 10))
				if compacted {
					must.OK(f.t, f.Snapshot().Error())
				}
				accepted := x.request(f)
				want := x.lost == always || (x.lost == inLog && !compacted)
				if (f.lost != nil) != want || (want && (accepted || f.LastIndex() != 12)) {
					f.t.Errorf("the sender %s (compacted: %t): proof %v, accepted: %t, last index %d",
						name, compacted, f.lost, accepted, f.LastIndex())
				}
			})
		}
	}
}

// A restarted node relies on the commit index of an earlier process only if it has the same entry there.
func TestRecalledCommitIndex(t *testing.T) {
	for recalled, want := range map[entryID]uint64{{3, 2}: 3, {3, 1}: 0, {9, 2}: 0, {}: 0} {
		store := raft.NewInmemStore()
		must.OK(t, store.StoreLogs(rafttest.Commands(1, 5, 2)))
		l, err := New(Config{
			Store:       store,
			Last:        5,
			Snapshots:   raft.NewInmemSnapshotStore(),
			CommitIndex: recalled.index,
			CommitTerm:  recalled.term,
		})
		must.OK(t, err)
		if got, _ := l.Committed(); got != want {
			t.Errorf("with %v recalled, entry %d is committed, want %d", recalled, got, want)
		}
	}
}
