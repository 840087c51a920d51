package detach

import (
	"errors"
	"fmt"
	"slices"
)

// shardAdvice tells the user how to detach a database that may share its sequences.
const shardAdvice = "To keep the IDs of N databases unique, run the command on each of them with --from and --shard K/N, where K is 1 to N. If no other database will generate these IDs any more, pass --shard 1/1"

// checkAlone returns an error unless seqd shows that no other database shares the sequence's counter. The database alone
// cannot show that. If seqd's records have expired, the only evidence is a gap before the sequence's block.
func (m *member) checkAlone(src *sourceState) error {
	if !src.knowsBlock(m) {
		return errors.New("only the seqd server that fed this database knows whether others share the sequence, so pass that server as --from. " +
			"If it is gone, and no other database will generate these IDs any more, pass --shard 1/1 without --from")
	}

	records := src.byCounter[src.resolve(m.key)]
	if slices.ContainsFunc(records, m.isForeign) {
		return errors.New("seqd feed has also assigned this sequence's values to another database, so both would generate the same IDs. " + shardAdvice)
	}

	if frozen(src.counterOf(m)) {
		return errors.New("seqd return --shard has already been run for this sequence, so this database would generate the same IDs as a shard. " + shardAdvice)
	}

	if m.hasLaterBlocks(src) && position(src.counterOf(m)) >= m.capacity() {
		return errors.New("seqd has allocated all remaining values of this sequence, possibly to another database. " +
			"If no other database has used them or will do so, pass --shard 1/1 without --from")
	}

	if gap, ok := m.gapBeforeBlock(); ok && len(records) == 0 {
		skipped := m.direction().block(gap)
		return fmt.Errorf("the sequence has skipped the values %d to %d, so seqd feed has probably assigned them to another database. %s",
			skipped.First, skipped.Last, shardAdvice)
	}

	return nil
}

// isForeign reports whether r records the block of another database. A record with the same lineage is either from
// before a restart, or from a physical copy. It must be a copy if it is newer than the restart or the sequence's block.
func (m *member) isForeign(r record) bool {
	own := identity(m.s.Note.Server)
	other := r.database()
	if other == own || other == m.db.identity {
		return false
	}

	return other.lineage() != own.lineage() || r.taken.After(own.started()) ||
		m.direction().span(r.block).last > m.block().last
}

// gapBeforeBlock returns the values between the sequence's block and the values that it had before, and reports whether
// there are any. It finds none if the block was extended, or if the Note has version 1.
func (m *member) gapBeforeBlock() (gap span, ok bool) {
	n := m.s.Note
	d := m.direction()
	before := int64(nowhere)
	if n.Floor != nil {
		before = d.convert(*n.Floor)
	}
	if n.Previous != nil {
		before = max(before, d.span(*n.Previous).last)
	}

	first := m.block().first
	return span{before + 1, first - 1}, before != nowhere && distance(before, first) > 1
}
