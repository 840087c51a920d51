package engine

import "strings"

// auditPageOf returns o as an audit page, or nil if it is another object.
func auditPageOf(o Object) *SecurityLabel {
	if l, ok := o.(*SecurityLabel); ok && l.Class == ClassRelation && strings.HasPrefix(l.Provider, auditProvider+" ") {
		return l
	}
	return nil
}

// AuditSizer is like RowSizer, but measures the audit pages of a catalog.
type AuditSizer struct {
	last      *Catalog
	bytes     int64
	visited   int // Number of objects with comments or labels that all measurements have visited, for tests.
	list      references[*Database]
	databases map[*Database]int
	notes     references[[]Object]
	pages     map[*SecurityLabel]int
}

// Measure returns the sum of the footprints of all audit pages in c, in bytes.
func (s *AuditSizer) Measure(c *Catalog) int64 {
	remeasure(&s.last, c, s.adjust)
	return s.bytes
}

func (s *AuditSizer) adjust(c *Catalog, by int) {
	if c == nil {
		return
	}

	count := func(list []Object, by int) {
		s.visited++
		for _, o := range list {
			if p := auditPageOf(o); p != nil && adjustCount(&s.pages, p, by) {
				s.bytes += int64(by) * Footprint(p)
			}
		}
	}

	adjustReferences(&s.list, c.databases.root, by, func(d *Database, by int) {
		if adjustCount(&s.databases, d, by) {
			adjustReferences(&s.notes, d.notes.root, by, count)
		}
	})
}

// StoredPage is an audit page with its location.
type StoredPage struct {
	Label     *SecurityLabel
	Databases []OID // A database shares the pages that it has copied from its template.
}

// AuditPages returns the audit pages of all databases. It visits every comment and label.
func (c *Catalog) AuditPages() (pages []StoredPage) {
	index := map[*SecurityLabel]int{}
	for d := range c.Databases {
		denseAll(d.notes.dense, func(_ OID, list []Object) bool {
			for _, o := range list {
				p := auditPageOf(o)
				if p == nil {
					continue
				}

				i, known := index[p]
				if !known {
					i = len(pages)
					index[p] = len(pages)
					pages = append(pages, StoredPage{Label: p})
				}

				pages[i].Databases = append(pages[i].Databases, d.OID)
			}

			return true
		})
	}

	return pages
}

// SequenceOwner returns the owner of a sequence, or InvalidOID if the sequence does not exist.
func (c *Catalog) SequenceOwner(id SequenceID) OID {
	if d, ok := c.DatabaseByOID(id.Database); ok {
		if seq, ok := d.SequenceByOID(id.Sequence); ok {
			return seq.Owner
		}
	}
	return InvalidOID
}
