package daemon

import (
	"seqd/cmd/seqd/config"
	"seqd/server/session/capacity"
)

// maxDefaultKeyMemory is the largest default of --key-memory, in bytes.
const maxDefaultKeyMemory = 1 << 30

// The default of --key-memory is the usable memory divided by keyShare.
const keyShare = 8

// defaultKeyMemory returns the limit in bytes that applies if --key-memory is not set. On an ephemeral server, keys get
// the same share of the usable memory as the catalog.
func defaultKeyMemory(usable int64, ephemeral bool) int64 {
	share := int64(keyShare)
	if ephemeral {
		share = ephemeralCatalogShare
	}
	return min(usable/share, maxDefaultKeyMemory)
}

// keyMemory returns the limit in bytes for keys and requests.
func keyMemory(cfg *config.Serve, usable int64) int64 {
	if cfg.KeyMemory != 0 {
		return int64(cfg.KeyMemory)
	}
	return defaultKeyMemory(usable, cfg.Ephemeral)
}

// memoryBesideKeys returns the size in bytes from which the default of --query-memory is derived. That default leaves
// a share of the usable memory for keys, so only the part of --key-memory above that share is subtracted here. The
// memory that keys really use is also subtracted at run time, when the heap is nearly full (see budget.Heap).
func memoryBesideKeys(cfg *config.Serve, usable int64) int64 {
	return max(usable-max(keyMemory(cfg, usable)-usable/keyShare, 0), 0)
}

// keyMemoryUse implements capacity.Limits.Keys.
func (m *member) keyMemoryUse() capacity.Usage {
	usage, limit := m.node.KeyUsage()
	return capacity.Usage{Used: usage.Bytes, Limit: limit}
}
