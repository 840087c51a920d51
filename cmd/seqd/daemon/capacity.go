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
	catalog := int64(cfg.CatalogMemory)
	if catalog == 0 {
		usable := usableMemory()
		catalog = usable / catalogShare
		if cfg.Ephemeral {
			catalog = usable / ephemeralCatalogShare
		}
	}
	return capacity.New(int64(cfg.TableMemory), catalog, logger)
}
