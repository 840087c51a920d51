package advance

import (
	"context"
	"maps"
	"slices"
	"sort"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
)

// A rival is a request in seqd that holds the number of a stored document, but is not that document's request. A retry
// of it would return a duplicate. A reverted seqd has rivals if the application has rolled their documents back.
//
// A stored number is unclaimed if its key has passed it, but seqd has no request for it from a document that stores it.
// That is normal after a move to seqd, and after requests have expired or were deleted. Any request that holds an
// unclaimed number is a rival.
//
// seqd cannot look a request up by its value. The comparison therefore collects the unclaimed numbers of a key in
// blocks, and checkRequests then reads the key's requests once.

// maxUnclaimedBlocks limits the memory for the unclaimed numbers of one key. Each time that a key exceeds it, its
// requests are read again.
const maxUnclaimedBlocks = 1 << 20

// keyNumbers holds numbers of some keys, in the order of the sequence.
type keyNumbers map[string][]sequence.Block

// add adds a number, which must be after the key's earlier ones.
func (u keyNumbers) add(p sequence.Params, key string, number int64) {
	blocks := u[key]
	if last := len(blocks) - 1; last >= 0 && blocks[last].Last+p.Increment == number {
		blocks[last].Last = number
		return
	}

	u[key] = append(blocks, sequence.Block{First: number, Last: number, Increment: p.Increment})
}

func (u keyNumbers) contains(p sequence.Params, key string, number int64) bool {
	blocks := u[key]
	i := sort.Search(len(blocks), func(i int) bool { return !isAhead(p, after(blocks[i].Last), number) })
	if i == len(blocks) || isAhead(p, after(number), blocks[i].First) {
		return false
	}

	return sequence.Apart(number, blocks[i].First, p.Increment)
}

// noteClaim records whether the number of a document is claimed. The arguments are those of addDocument. Call it before
// the document becomes series.previous.
func (c *comparison) noteClaim(r record, allocated int64, known bool) {
	s := &c.series
	if r.Number != s.previous.Number || !s.previous.Numbered { // With KeepGaps, documents can share a number.
		c.endNumber()
		s.claimed = false
	}

	// Also with KeepGaps, a document can lack a request ID. The request that holds its number may then be its own.
	s.claimed = s.claimed || (known && allocated == r.Number) || r.Request == ""
}

// endNumber is called after the last document that has a number.
func (c *comparison) endNumber() {
	s := &c.series
	if !s.previous.Numbered || s.claimed || !c.exists || isAhead(c.params, c.initial, s.previous.Number) {
		return
	}

	if c.unclaimed == nil {
		c.unclaimed = keyNumbers{}
	}

	c.unclaimed.add(c.params, c.key, s.previous.Number)
}

// takeUnclaimed removes and returns the unclaimed numbers of the keys that have ended. It includes those of the current
// key if they fill their memory, or if all is set.
func (c *comparison) takeUnclaimed(all bool) keyNumbers {
	taken := c.unclaimed
	c.unclaimed = nil

	if current := taken[c.key]; !all && current != nil && len(current) < maxUnclaimedBlocks {
		c.unclaimed = keyNumbers{c.key: current}
		delete(taken, c.key)
	}

	return taken
}

// eachRequest visits the requests in seqd that hold any of the numbers.
func (j *keysJob) eachRequest(ctx context.Context, numbers keyNumbers, visit func(record)) error {
	if len(numbers) == 0 {
		return nil
	}

	keys := slices.Sorted(maps.Keys(numbers))
	var lowest, highest []int64
	for _, key := range keys {
		blocks := numbers[key]
		first := blocks[0].First
		last := blocks[len(blocks)-1].Last
		lowest = append(lowest, min(first, last))
		highest = append(highest, max(first, last))
	}

	d := j.sequence
	sql := pgsql.Format(`SELECT key, value, request
FROM unnest($1::text[], $2::int8[], $3::int8[]) u (k, lowest, highest)
JOIN %s ON sequence = %s AND key = k AND value BETWEEN lowest AND highest`,
		d.keyTable(pginspect.RequestsTable), d.regclass())

	r := record{Numbered: true}
	filter := func() {
		if numbers.contains(d.Params, r.Key, r.Number) {
			visit(r)
		}
	}

	return d.target.readKeys(ctx, func(ctx context.Context, tx pgclient.Tx) error {
		return tx.Each(ctx, sql, []any{&r.Key, &r.Number, &r.Request}, filter, keys, lowest, highest)
	})
}

// addRival records a request that holds an unclaimed number.
func (c *comparison) addRival(rival record) {
	c.contradict(rival.Key, rival.Request, rival.Number,
		"a document has the number %d, but seqd has assigned that number to another request, %s",
		rival.Number, quoteKey(rival.Request))

	isSameNumber := func(r record) bool { return r.Key == rival.Key && r.Number == rival.Number }
	if len(c.firstRivals) < 2 && !slices.ContainsFunc(c.firstRivals, isSameNumber) {
		c.firstRivals = append(c.firstRivals, rival)
	}
}
