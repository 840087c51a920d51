package daemon

import (
	"log/slog"
	"math"

	"seqd/cmd/seqd/config"
	"seqd/engine"
	"seqd/engine/fairshare"
	"seqd/raftfsm/forward"
	"seqd/server/session/capacity"
	"seqd/server/sql/budget"
)

// The default of --catalog-memory is the usable memory divided by one of these numbers. The shares are small because
// all stored data must fit twice (see storedDataFits). An ephemeral server also keeps its Raft log and snapshots in
// memory, which can hold several more copies of the catalog.
const (
	catalogShare          = 8
	ephemeralCatalogShare = 16
)

// newCapacity returns the limits on stored data, from --table-memory and --catalog-memory.
func newCapacity(cfg *config.Serve, logger *slog.Logger) *capacity.Limits {
	usable := usableMemory()
	if !storedDataFits(cfg, usable) {
		logger.Warn("the limits on stored data are too high for the available memory; lower --table-memory, --catalog-memory or --key-memory",
			"limits", budget.Size(maxStoredData(cfg, usable)), "available", budget.Size(usable))
	}
	return capacity.New(int64(cfg.TableMemory), catalogMemory(cfg, usable), logger)
}

// maxStoredData returns the size in bytes of the rows, the catalog, the keys and the audit records when all of their
// limits are full, including the reserves. Unlimited rows count as 0.
func maxStoredData(cfg *config.Serve, usable int64) int64 {
	total := forward.MinAuditMemory(catalogMemory(cfg, usable))
	for _, limit := range []int64{int64(cfg.TableMemory), catalogMemory(cfg, usable), keyMemory(cfg, usable)} {
		limit = min(limit, math.MaxInt64/8) // The sum must not overflow.
		total += limit + limit/8
	}
	return total
}

// maxSequenceState returns the size in bytes of the state of all sequences when their limit and its reserve are full,
// and each of them has been used.
func maxSequenceState(cfg *config.Serve, usable int64) int64 {
	count := engine.SequencesThatFit(min(catalogMemory(cfg, usable), math.MaxInt64/8))
	return engine.SequenceStateBytes(count + fairshare.Limit(count).Size())
}

// storedDataFits reports whether the heap can hold two copies of the stored data, and the state of the sequences. A
// follower that catches up from a snapshot keeps its old data until it has loaded the new data.
func storedDataFits(cfg *config.Serve, usable int64) bool {
	return maxStoredData(cfg, usable) <= (heapLimit(usable)-maxSequenceState(cfg, usable))/2
}

// catalogMemory returns the limit in bytes for the definitions of all objects, and also that for the state of all
// sequences.
func catalogMemory(cfg *config.Serve, usable int64) int64 {
	switch {
	case cfg.CatalogMemory != 0:
		return int64(cfg.CatalogMemory)
	case cfg.Ephemeral:
		return usable / ephemeralCatalogShare
	}

	return usable / catalogShare
}
