package engine

import (
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
	"strings"
)

// names is the index of a database's relations, sorted by schema and then bytewise by name. To save memory, it
// stores only OIDs and no names. Every method therefore takes a finder, which is a function that looks up a
// relation by OID. The method fork copies the index in constant time.
//
// Invariant: the finder can resolve every OID in the index. Store a relation in the database before adding it to
// the index. Delete it from the index before removing it from the database.
type names struct {
	// pages holds the OIDs in name order. A page's key is a lower bound of the names in the page. The first page
	// has the key "", so every name maps to a page.
	pages table[string, *page]
	owner *owner
	// recent is where the writer last looked for a name. Readers never use it.
	recent place
}

// place is a position in a page of the index.
type place struct {
	key string
	p   *page // nil if there is no such position
	i   int
}

// page holds the OIDs of up to pageLength consecutive relations in the index.
type page struct {
	owner *owner
	list  []OID
}

const pageLength = 128

// finder returns a relation by its OID.
type finder func(OID) (Relation, bool)

func (n *names) fork() names { return names{pages: tableFork(n.pages)} }

// page returns the page whose range contains name, and the key of that page.
func (n *names) page(name string) (key string, p *page) { return tableFloor(n.pages, name) }

// search returns the position of a relation in the page. If the relation is not found, it returns the insertion
// point and false.
func (p *page) search(by finder, schema OID, name string) (int, bool) {
	return slices.BinarySearchFunc(p.list, name, func(oid OID, _ string) int {
		return compareName(by, oid, schema, name)
	})
}

// compareName compares the schema and name of a relation with the given ones.
func compareName(by finder, oid, schema OID, name string) int {
	r, _ := by(oid)
	s, other := r.Where()
	if s != schema {
		return cmp.Compare(s, schema)
	}
	return strings.Compare(other, name)
}

// seek reports whether a name is in use, and moves n.recent to its position or insertion point. Only the writer may
// call it. A writer first checks a name and then adds it, and generated names are often adjacent. seek therefore tries
// the previous position before it searches.
func (n *names) seek(by finder, schema OID, name string) (found bool) {
	at := &n.recent
	if at.p != nil && at.i > 0 && at.i < len(at.p.list) &&
		compareName(by, at.p.list[at.i-1], schema, name) < 0 && compareName(by, at.p.list[at.i], schema, name) > 0 {
		return false
	}

	key, p := n.page(relationName(schema, name))
	*at = (place{key: key, p: p})
	if p == nil {
		return false
	}

	at.i = len(p.list)
	if at.i > 0 && compareName(by, p.list[at.i-1], schema, name) >= 0 {
		at.i, found = p.search(by, schema, name)
	}

	return found
}

func (n *names) get(by finder, schema OID, name string) (Relation, bool) {
	_, p := n.page(relationName(schema, name))
	if p == nil {
		return nil, false
	}

	i, found := p.search(by, schema, name)
	if !found {
		return nil, false
	}

	return by(p.list[i])
}

// put adds a relation to the index. Its name must not be in use.
func (n *names) put(by finder, r Relation) {
	schema, name := r.Where()
	n.seek(by, schema, name)
	p := n.ownRecent()
	key, i, oid := n.recent.key, n.recent.i, r.Key().OID
	switch {
	case len(p.list) < pageLength:
		p.list = slices.Insert(p.list, i, oid)
		n.recent.i++

	case i == pageLength: // Start a new page instead of splitting, so that names inserted in order fill every page.
		tablePut(&n.pages, relationName(schema, name), &page{owner: n.owner, list: []OID{oid}})

	default:
		const half = pageLength / 2
		middle, _ := by(p.list[half])
		left := slices.Clone(p.list[:half])
		right := slices.Clone(p.list[half:])
		if i <= half {
			left = slices.Insert(left, i, oid)
		} else {
			right = slices.Insert(right, i-half, oid)
		}

		schema, name := middle.Where()
		tablePut(&n.pages, key, &page{owner: n.owner, list: left})
		tablePut(&n.pages, relationName(schema, name), &page{owner: n.owner, list: right})
		n.recent = place{}
	}
}

// ownRecent returns a writable version of the page of n.recent. A page that is shared with another copy of the index
// is cloned first.
func (n *names) ownRecent() *page {
	if n.owner == nil {
		n.owner = &owner{}
	}

	at := &n.recent
	switch {
	case at.p == nil:
		at.p = &page{owner: n.owner}
	case at.p.owner != n.owner:
		at.p = &page{owner: n.owner, list: slices.Clone(at.p.list)}
	default:
		return at.p
	}

	tablePut(&n.pages, at.key, at.p)
	return at.p
}

// delete removes a relation from the index.
func (n *names) delete(by finder, r Relation) {
	if schema, name := r.Where(); !n.seek(by, schema, name) {
		return
	}

	p := n.ownRecent()
	at := n.recent
	p.list = slices.Delete(p.list, at.i, at.i+1)
	if len(p.list) == 0 && at.key != "" {
		tableDelete(&n.pages, at.key)
		n.recent = place{}
	}
}

// eachInSchema yields the relations in a schema, sorted by name.
func (n *names) eachInSchema(by finder, schema OID, yield func(Relation) bool) {
	key, p := n.page(relationName(schema, ""))
	if p == nil {
		return
	}

	skip, _ := p.search(by, schema, "")
	tableFrom(n.pages, key, func(_ string, p *page) bool {
		rest := p.list[skip:]
		skip = 0 // later pages are read from the start

		for _, oid := range rest {
			r, _ := by(oid)
			if s, _ := r.Where(); s != schema || !yield(r) {
				return false
			}
		}

		return true
	})
}

// relationName combines a schema OID and a name into a map key that sorts by schema and then by name.
func relationName(schema OID, name string) string {
	b := make([]byte, 4, 4+len(name))
	binary.BigEndian.PutUint32(b, uint32(schema))
	return string(append(b, name...))
}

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
