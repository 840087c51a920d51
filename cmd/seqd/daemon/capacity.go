package daemon

import (
	"log/slog"

	"seqd/cmd/seqd/config"
	"seqd/server/session/capacity"
)

// The default of --catalog-memory is the usable memory divided by one of these numbers. An ephemeral server also
// keeps its Raft log and snapshots in memory, which can hold several more copies of the catalog.
const (
	catalogShare          = 4
	ephemeralCatalogShare = 16
)

// newCapacity returns the limits on stored data, from --table-memory and --catalog-memory.
func newCapacity(cfg *config.Serve, logger *slog.Logger) *capacity.Limits {
	return capacity.New(int64(cfg.TableMemory), catalogMemory(cfg, usableMemory()), logger)
}

// catalogMemory returns the limit in bytes for the definitions of all objects.
func catalogMemory(cfg *config.Serve, usable int64) int64 {
	switch {
	case cfg.CatalogMemory != 0:
		return int64(cfg.CatalogMemory)
	case cfg.Ephemeral:
		return usable / ephemeralCatalogShare
	}
	return usable / catalogShare
}
