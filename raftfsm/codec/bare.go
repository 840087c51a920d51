package codec

import (
	"errors"

	"seqd/engine"
)

// errNotBare means that the catalog contains an object that snapshot version 2 cannot represent. It indicates a
// bug. That version is written only while the cluster uses log format 1, and format 1 allows no such objects.
var errNotBare = errors.New("the catalog contains objects that snapshot version 2 cannot represent")

// bareCatalog writes the catalog for snapshot version 2. That version holds only the sequences of database
// postgres, plus four built-in objects that the sequences depend on.
func (w *recordWriter) bareCatalog(c *engine.Catalog) {
	w.record(tagRole, func(b []byte) []byte {
		return appendRole(b, &engine.Role{OID: engine.BootstrapSuperuser, Name: "postgres", Superuser: true, CanLogin: true})
	})
	w.record(tagDatabase, func(b []byte) []byte {
		return appendDatabase(b, &engine.DatabaseInfo{OID: engine.PostgresDatabase, Name: "postgres", Owner: engine.BootstrapSuperuser})
	})
	for _, s := range []engine.Schema{{OID: engine.PgCatalogNamespace, Name: "pg_catalog"}, {OID: engine.PublicNamespace, Name: "public"}} {
		s.Owner = engine.BootstrapSuperuser
		w.record(tagSchema, func(b []byte) []byte {
			return appendSchema(appendUint(b, 1, uint64(engine.PostgresDatabase)), &s)
		})
	}
	if count(c) != count(engine.NewCatalog()) {
		w.fail(errNotBare)
	}
	for db := range c.Databases {
		for seq := range db.Sequences {
			if db.OID != engine.PostgresDatabase || formatOfWrite(&engine.PutSequence{Sequence: *seq}) > 1 {
				w.fail(errNotBare)
			}
			w.record(tagSequence, func(b []byte) []byte {
				b = appendUint(b, 1, uint64(db.OID))
				return appendMessage(b, 2, func(b []byte) []byte { return appendSequence(b, seq) })
			})
		}
	}
}

// count returns the number of objects in a catalog, excluding sequences.
func count(c *engine.Catalog) (n int) {
	one := func(o engine.Object) bool {
		if _, seq := o.(*engine.Sequence); !seq {
			n++
		}
		return true
	}
	c.Shared(one)
	for db := range c.Databases {
		n++
		db.Objects(one)
	}
	return n
}

func (w *recordWriter) fail(err error) {
	if w.err == nil {
		w.err = err
	}
}
