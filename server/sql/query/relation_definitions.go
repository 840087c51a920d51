package query

import (
	"reflect"
	"slices"

	"seqd/engine"
	"seqd/server/sql/budget"
)

// Definitions caches what statements derive from the definitions of tables. Like a Plan, it is valid for one catalog,
// role and search path, and for the settings that affect literals. It belongs to one session. The zero value is empty.
type Definitions struct {
	tables map[*engine.Table]*definition
	named  map[string]*definition // The last table that each name has been resolved to.
	bytes  int64
}

// definition holds the cached parts of one table. All but rel are computed on first use.
type definition struct {
	rel      *heapRelation
	path     []engine.OID // The schemas in which a search for the table's name has found it.
	guard    *guard
	defaults []*cachedDefault // By position in rel.columns.
	out, in  []*foreignKey    // The results of foreignKeys, if hasKeys is set.
	hasKeys  bool
}

// Approximate sizes in bytes of the parts of a definition.
const (
	definitionSize = 600 // A definition or a guard, without the parts below.
	tableColSize   = 80  // A column of a table.
	keyColumnSize  = 300 // An indexKey, for each of its columns.
	foreignKeySize = 150 // A foreignKey, without its indexKeys.
)

// maxDefinitionBytes is the size from which a cache starts over.
const maxDefinitionBytes = 2 << 20

// Bytes returns the approximate size of the cache.
func (c *Definitions) Bytes() int64 { return c.bytes }

// of returns the cache's entry for a table, which it creates if necessary. A table that is not in the catalog, such as
// one that has just been replaced or that DDL is still building, gets an entry that is not kept.
func (c *Definitions) of(s Session, t *engine.Table) *definition {
	if d := c.tables[t]; d != nil {
		return d
	}

	db := s.Database()
	d := &definition{rel: newHeapRelation(db, t)}
	if current, _ := db.TableByOID(t.OID); current != t {
		return d
	}
	if c.tables == nil || c.bytes > maxDefinitionBytes {
		*c = Definitions{tables: map[*engine.Table]*definition{}, named: map[string]*definition{}}
	}

	c.tables[t] = d
	c.bytes += int64(definitionSize+tableColSize*len(t.Columns)) + keyBytes(d.rel.indexes)
	return d
}

func keyBytes(keys []*indexKey) (bytes int64) {
	for _, k := range keys {
		bytes += int64(keyColumnSize * len(k.exprs))
	}
	return bytes
}

// relation returns the table for one statement. Planning adds the expression indexes to a relation, so it gets a copy
// if there are any.
func (d *definition) relation() *heapRelation {
	if d.rel.unanalyzed == nil {
		return d.rel
	}
	own := *d.rel
	own.indexes = slices.Clip(own.indexes)
	return &own
}

// tableOnPath returns the table that noteFound has recorded for a name and a list of schemas, or nil.
func (c *Definitions) tableOnPath(path []engine.OID, name string) *heapRelation {
	if d := c.named[name]; d != nil && slices.Equal(d.path, path) {
		return d.relation()
	}
	return nil
}

// noteFound records that a search for a name in a list of schemas has found a relation, if that is a cached table.
func (c *Definitions) noteFound(path []engine.OID, found Relation) {
	if r, ok := found.(*heapRelation); ok && c.tables[r.t] != nil {
		d := c.tables[r.t]
		c.bytes += int64(4 * max(0, len(path)-cap(d.path)))
		d.path = append(d.path[:0], path...)
		c.named[r.t.Name] = d
	}
}

// relationOf is newHeapRelation with the session's cache.
func relationOf(s Session, t *engine.Table) *heapRelation { return s.Definitions().of(s, t).relation() }

// guardOf is newGuard with the session's cache.
func guardOf(s Session, t *engine.Table) (*guard, error) {
	c := s.Definitions()
	d := c.of(s, t)
	if d.guard == nil {
		g, err := newGuard(s, d.rel)
		if err != nil {
			return nil, err
		}
		d.guard = g
		c.bytes += definitionSize + int64(g.exprBytes) + keyBytes(g.indexes) + keyBytes(g.limited)
	}

	return d.guard, nil
}

// foreignKeysOf is foreignKeys with the session's cache.
func foreignKeysOf(s Session, t *engine.Table) (out, in []*foreignKey) {
	c := s.Definitions()
	d := c.of(s, t)
	if !d.hasKeys {
		d.out, d.in = foreignKeys(s.Database(), t)
		d.hasKeys = true
		for _, k := range slices.Concat(d.out, d.in) {
			c.bytes += int64(foreignKeySize + 2*keyColumnSize*len(k.Columns))
		}
	}

	return d.out, d.in
}

// cachedDefault is the default of a column.
type cachedDefault struct {
	e     expr // Nil if each statement must analyze the default itself.
	bytes int  // Approximate size of e.
}

// defaultOf returns the default of a column as an expression that the caller can modify. It returns a NULL constant if
// the column has none.
func (a *analyzer) defaultOf(rel *heapRelation, column int) (expr, error) {
	c := a.s.Definitions()
	d := c.of(a.s, rel.t)
	if d.defaults == nil {
		d.defaults = make([]*cachedDefault, len(rel.columns))
	}

	if d.defaults[column] == nil {
		own := analyzer{s: a.unbound()}
		e, err := own.analyzeDefault(rel, column)
		if err != nil {
			return nil, err
		}

		x := &cachedDefault{bytes: nodeSize + own.chargedBytes}
		if own.recordedNothing() {
			x.e = e
		}

		d.defaults[column] = x
		c.bytes += int64(x.bytes)
	}

	x := d.defaults[column]
	if x.e == nil {
		return a.analyzeDefault(rel, column)
	}

	return copyExpr(x.e, copyLeaf), a.grow(x.bytes)
}

// recordedNothing reports whether the analyzed expressions need nothing from their plan, such as a cell or a privilege
// check. They can then be copied into any plan.
func (a *analyzer) recordedNothing() bool {
	rest := *a
	rest.s = nil
	rest.memory = budget.Account{}
	rest.chargedBytes = 0
	return reflect.ValueOf(rest).IsZero()
}

// copyLeaf copies the nodes of a default that copyExpr would share. Analysis can still note a domain in them.
func copyLeaf(e expr) expr {
	switch n := e.(type) {
	case *constExpr:
		return new(*n)
	case *valueFuncExpr:
		return new(*n)
	}

	return nil
}
