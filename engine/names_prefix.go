package engine

import (
	"iter"
	"strings"
)

// RelationsWithPrefix yields the relations in a schema whose names start with prefix, sorted bytewise by name.
func (d *Database) RelationsWithPrefix(schema OID, prefix string) iter.Seq[Relation] {
	return func(yield func(Relation) bool) {
		key, first := d.relationNames.page(relationName(schema, prefix))
		if first == nil {
			return
		}
		skip, _ := first.search(d.RelationByOID, schema, prefix)
		tableFrom(d.relationNames.pages, key, func(_ string, p *page) bool {
			rest := p.list[skip:]
			skip = 0 // Later pages are read from the start.
			for _, oid := range rest {
				r, _ := d.RelationByOID(oid)
				if s, name := r.Where(); s != schema || !strings.HasPrefix(name, prefix) || !yield(r) {
					return false
				}
			}
			return true
		})
	}
}
