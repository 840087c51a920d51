package forward

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"seqd/engine"
	"seqd/engine/fairshare"
)

// This file limits the allocation records of all sequences together. At a limit, the oldest records of the role that
// has the most are dropped. No limit makes nextval fail or wait.

const (
	// maxBufferedRecords limits the records of all sequences in an auditBuffer.
	maxBufferedRecords = 100_000
	// maxDroppedPages limits the pages that one call of trimAudit drops, so that its log entries stay small.
	maxDroppedPages = 4096
)

// MinAuditMemory returns the lowest limit for the stored records, in bytes. It is in addition to --catalog-memory.
func MinAuditMemory(catalogMemory int64) int64 { return catalogMemory / 16 }

// auditLimit returns the limit for the stored records, in bytes. They may use half of --catalog-memory, but yield to
// the object definitions, which have the given size.
func auditLimit(catalogMemory, definitions int64) int64 {
	return max(MinAuditMemory(catalogMemory), min(catalogMemory/2, catalogMemory-definitions))
}

// auditSize measures the stored allocation records.
type auditSize struct {
	mu          sync.Mutex
	pages       engine.AuditSizer
	definitions engine.CatalogSizer
	used, limit atomic.Int64 // The last results of measureAudit.
}

// measureAudit returns the size of the stored records and their limit, in bytes. It visits only what has changed since
// the last call.
func (b *Backend) measureAudit(c *engine.Catalog) (used, limit int64) {
	s := &b.audit.stored
	s.mu.Lock()
	defer s.mu.Unlock()

	var definitions int64
	used = s.pages.Measure(c)
	if used > MinAuditMemory(b.retention.CatalogMemory)/2 {
		definitions = s.definitions.Measure(c)
	} else {
		s.definitions = engine.CatalogSizer{} // The records are far from any limit.
	}

	limit = auditLimit(b.retention.CatalogMemory, definitions)
	s.used.Store(used)
	s.limit.Store(limit)
	return used, limit
}

// AuditUsage returns the size of the stored allocation records and their limit about a second ago, in bytes.
func (b *Backend) AuditUsage() (used, limit int64) {
	return b.audit.stored.used.Load(), b.audit.stored.limit.Load()
}

// trimAudit drops stored pages if they exceed their limit. b.audit.writing must be held. A failure is not reported,
// because the next call tries again.
func (b *Backend) trimAudit() {
	c := b.node.Catalog()
	if used, limit := b.measureAudit(c); limit > 0 && used > limit {
		_ = b.commitPages(excessPages(c, limit))
	}
}

// excessPages returns, for each database, the writes that bring the audit pages below the limit.
func excessPages(c *engine.Catalog, limit int64) map[engine.OID][]engine.Write {
	type datedPage struct {
		engine.StoredPage
		until int64
	}

	var pages []datedPage
	for _, p := range c.AuditPages() {
		pages = append(pages, datedPage{p, engine.ReadPageHead(p.Label).Until})
	}

	slices.SortStableFunc(pages, func(x, y datedPage) int { return cmp.Compare(x.until, y.until) })
	entries := make([]fairshare.Entry, len(pages))
	for i, p := range pages {
		id := engine.SequenceID{Database: p.Databases[0], Sequence: p.Label.OID}
		entries[i] = fairshare.Entry{Owner: c.SequenceOwner(id), Size: engine.Footprint(p.Label)}
	}

	drop := fairshare.Shed(entries, limit)
	changes := map[engine.OID][]engine.Write{}
	for _, i := range drop[:min(len(drop), maxDroppedPages)] {
		p := pages[i]
		for _, database := range p.Databases {
			changes[database] = append(changes[database], &engine.Drop{Key: p.Label.Key(), Expect: p.Label.Version})
		}
	}

	return changes
}

// storeRecords replaces the buffered records of a sequence, and enforces maxBufferedRecords. b.audit.mu must be held.
func (b *Backend) storeRecords(id engine.SequenceID, list []engine.AllocationRecord) {
	k := &b.audit
	k.count += len(list) - len(k.records[id])
	k.records[id] = list

	if k.count <= maxBufferedRecords {
		return
	}

	c := b.node.Catalog()
	ids := make([]engine.SequenceID, 0, len(k.records))
	entries := make([]fairshare.Entry, 0, len(k.records))
	for id, list := range k.records { // The records are at most a few seconds old, so their order does not matter.
		ids = append(ids, id)
		entries = append(entries, fairshare.Entry{Owner: c.SequenceOwner(id), Size: int64(len(list))})
	}

	for _, i := range fairshare.Shed(entries, maxBufferedRecords) {
		k.count -= len(k.records[ids[i]])
		delete(k.records, ids[i])
	}
}
