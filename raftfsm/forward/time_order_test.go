package forward

import (
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
)

// A time-ordered sequence jumps between most calls, so its allocation records cannot be merged.
func TestAuditOfJumpsIsBounded(t *testing.T) {
	b, id := &Backend{name: "a"}, engine.SequenceID{Database: 1, Sequence: 2}
	const jumps = 100_000
	for i := range int64(jumps) {
		b.addRecord(id, engine.AllocationRecord{Block: sequence.Block{First: i << 22, Last: i << 22, Increment: 1}, Taker: engine.Taker{PID: 7}})
	}
	records := b.drainAudit()[0].Records
	if last := records[len(records)-1]; len(records) != maxAuditRecords+1 || last.Fate != engine.Unrecorded || !last.Contains((jumps-1)<<22) {
		t.Errorf("%d records, ending with %+v", len(records), last)
	}
}
