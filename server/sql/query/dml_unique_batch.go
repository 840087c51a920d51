package query

import (
	"hash/maphash"
	"slices"

	"seqd/engine"
)

// keyBatch lets a statement check many unique keys against one version of a table's indexes. Updating an index
// requires an immutable version of the rows, so the next write must copy a part of the table. A batch pays that cost
// once instead of for each row.
type keyBatch struct {
	base    Seen // Rows that the indexes cover.
	started bool
	writes  uint64   // Running.writes at the start. The batch does not know the keys that nested statements add.
	written []uint64 // Hashes of the unique keys of the rows that were written after base.
	bytes   int      // Total length of those keys.
}

// Limits of a keyBatch. They bound the search of its keys, and the index growth that is not yet accounted for.
const (
	batchKeys  = 128
	batchBytes = 8 << 10
)

var batchSeed = maphash.MakeSeed()

func batchHash(k *indexKey, key []byte) uint64 {
	return maphash.Bytes(batchSeed, key) + uint64(k.index.OID)
}

// start begins a new batch.
func (b *keyBatch) start(base Seen, writes uint64) {
	*b = keyBatch{base: base, started: true, writes: writes, written: b.written[:0]}
}

// add records a key of a row that has been written. A nil key is ignored, because it equals no other key.
func (b *keyBatch) add(k *indexKey, key []byte) {
	if !b.started || key == nil {
		return
	}

	b.written = append(b.written, batchHash(k, key))
	b.bytes += len(key)
	if len(b.written) >= batchKeys || b.bytes >= batchBytes {
		*b = keyBatch{written: b.written[:0]}
	}
}

// havingUnique is like having, for a unique index of a table that the statement changes. If no row has the key, only
// the field Committed of the returned Seen is set.
func (c *changes) havingUnique(t *changedTable, k *indexKey, key []byte) (Seen, []uint32, error) {
	b := &t.batch
	if !b.started || b.writes != c.running.writes || slices.Contains(b.written, batchHash(k, key)) {
		return c.having(k, key)
	}

	now, err := c.Peek(t.rel.t.OID)
	if err != nil || now.Committed != b.base.Committed {
		return c.having(k, key)
	}

	found, err := c.live.Indexes().find(c.live, k, b.base.Rows, key)
	if slices.ContainsFunc(found, func(number uint32) bool { return exists(now.Rows, number) }) {
		return c.having(k, key)
	}

	return Seen{Committed: now.Committed}, nil, err
}

func exists(rows *engine.Rows, number uint32) bool {
	_, ok := rows.Get(number)
	return ok
}
