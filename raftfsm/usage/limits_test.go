package usage

import (
	"testing"

	"seqd/engine"
	"seqd/raftfsm/allocator"
)

const droppedDatabase = 9

// ownedByDatabase returns a table in which each database belongs to a role of its own.
func ownedByDatabase() *Table {
	table := begin(0)
	table.SetOwners(func(id engine.SequenceID) engine.OID { return id.Database % droppedDatabase })
	return table
}

func TestQuietRoleKeepsItsStatistics(t *testing.T) {
	table := ownedByDatabase()
	use := func(database, seq engine.OID) {
		table.Count(func() []allocator.Use {
			return []allocator.Use{{
				ID:        engine.SequenceID{Database: database, Sequence: seq},
				Position:  at(1),
				Allocated: 1,
			}}
		})
	}

	use(1, 1)
	use(droppedDatabase, 1)
	for i := range engine.OID(2 * maxRows) {
		use(2, i)
	}

	quiet := len(table.List(1))
	dropped := len(table.List(droppedDatabase))
	all := len(table.List(0))
	if quiet != 1 || dropped != 0 || all > maxRows {
		t.Errorf("%d rows, with %d of the quiet role and %d of dropped sequences", all, quiet, dropped)
	}
}

func TestQuietRoleKeepsItsQueuedRecords(t *testing.T) {
	table := ownedByDatabase()
	queue := func(database engine.OID, times int) {
		for range times {
			table.Queue(Taken{engine.SequenceID{Database: database}, make([]engine.AllocationRecord, 1000)})
		}
	}

	queue(2, 50)
	_, sent, _ := table.Queued()
	queue(1, 1)
	queue(2, 200)
	queue(1, 1)
	table.Dequeue(sent) // The entries that were sent have been dropped since.

	records := map[engine.OID]int{}
	for list, end, _ := table.Queued(); len(list) > 0; list, end, _ = table.Queued() {
		for _, x := range list {
			records[x.ID.Database] += len(x.Records)
		}
		table.Dequeue(end)
	}

	if records[1] != 2000 || records[1]+records[2] > maxQueuedRecords || records[2] < maxQueuedRecords/2 {
		t.Errorf("records by role: %v", records)
	}
}
