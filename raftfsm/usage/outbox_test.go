package usage

import (
	"path/filepath"
	"testing"

	"seqd/engine"
)

// TestOutboxSurvivesTheProcess verifies that undelivered records reach the next process through the
// file, and the next leader through the final copy.
func TestOutboxSurvivesTheProcess(t *testing.T) {
	path := filepath.Join(t.TempDir(), FileName)
	table := New()
	table.Open(path)
	table.Begin("c", state(at(0)), false)
	table.Queue(Taken{id, []engine.AllocationRecord{{From: 1}}})
	_, end, _ := table.Queued()
	table.Queue(Taken{id, []engine.AllocationRecord{{From: 2}}})
	table.Dequeue(end)
	table.Dequeue(end)
	table.Defer([]Skip{{ID: id, Count: 3}})
	table.End()

	if err := table.Close(); err != nil {
		t.Fatal(err)
	}

	restarted := New()
	successor := New()
	restarted.Open(path)
	copied(t, table, successor)
	successor.Begin("c", state(at(0)), true)

	for name, table := range map[string]*Table{"next process": restarted, "next leader": successor} {
		if list, _, _ := table.Queued(); len(list) != 1 || list[0].Records[0].From != 2 {
			t.Errorf("%s: %+v", name, list)
		}
	}

	if skips := restarted.TakeDeferred(); len(skips) != 1 || skips[0].Count != 3 {
		t.Errorf("deferred skips: %+v", skips)
	}
}

// TestOutdatedCopy verifies that a new leader marks counts as estimated only if its copy is out of date,
// and counts no value as skipped after a clean handover.
func TestOutdatedCopy(t *testing.T) {
	for _, test := range []struct {
		position, values, skipped int64
		released, estimated       bool
	}{{3, 3, 0, true, false}, {10, 10, 0, true, true}, {10, 3, 7, false, true}} {
		first, second := begin(0), New()
		draw(first, 3, 3, 7)
		copied(t, first, second)
		second.Begin("c", state(at(test.position)), test.released)
		u := one(t, second)
		if u.Values != test.values || u.Skipped[engine.SkippedByLeader] != test.skipped ||
			u.Estimated != test.estimated {
			t.Errorf("%+v: got %+v", test, u)
		}
	}
}

// TestFormerLeaderRejectsReports verifies that skips are not counted in a table that no node will copy.
func TestFormerLeaderRejectsReports(t *testing.T) {
	table := begin(0)
	table.End()
	if table.AcceptReport(100, &Report{Number: 1}) || table.Unused(Skip{ID: id, Count: 1}) {
		t.Error("the former leader accepted a report")
	}
}
