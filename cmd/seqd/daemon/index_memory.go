package daemon

import (
	"seqd/cmd/seqd/config"
	"seqd/server/session"
	"seqd/server/sql/budget"
	"seqd/server/sql/query"
)

// indexLimit returns the size in bytes of the cache of table indexes: a quarter of the available memory. If the tables
// can be large in comparison, the cache gets twice --table-memory, but at most half of the available memory.
func indexLimit(available, tableMemory int64) int64 {
	return max(available/4, 2*min(tableMemory, available/4))
}

// watchStoredData limits the cache of table indexes, and lets the backstop drop the caches that refer to stored data.
func watchStoredData(cfg *config.Serve, c session.Config, heap *budget.Heap) {
	indexes := c.Statements.Indexes()
	dropOthers := heap.DropCaches
	indexes.Limit(indexLimit(usableMemory(), int64(cfg.TableMemory)), c.Backend.Contents)

	heap.DropCaches = func() {
		dropOthers()
		indexes.Clear()
		c.Capacity.DropMeters()
	}

	notifyAfterCollections(indexes, func(x *query.Indexes) {
		if x.Bytes() > 0 {
			go x.SweepPaced()
		}
	})
}
