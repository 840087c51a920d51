package codec

import (
	"errors"

	"seqd/engine"
)

// Snapshot versions 2 and 3 have a record for each object and for each position, instead of the trees in parts.go.

// inDatabase describes the record of an object in version 3.
func (c *coder) inDatabase(database *engine.OID, o *engine.Object) {
	unsigned(c, 1, database)
	message(c, 2, func() { c.object(o) })
	if c.decoded() && *o == nil {
		c.fail(errMalformed)
	}
}

// bareSchema describes the record of a schema in version 2.
func (c *coder) bareSchema(database *engine.OID, o *engine.Schema) {
	unsigned(c, 1, database)
	c.schema(o)
}

// bareSequence describes the record of a sequence in version 2.
func (c *coder) bareSequence(database *engine.OID, o *engine.Sequence) {
	unsigned(c, 1, database)
	message(c, 2, func() { c.sequence(o) })
}

// positionOf describes the record of a sequence's position.
func (c *coder) positionOf(id *engine.SequenceID, o *engine.Position) {
	unsigned(c, 1, &id.Database)
	unsigned(c, 2, &id.Sequence)
	message(c, 3, func() { c.state(&o.State) })
	unsigned(c, 4, &o.Epoch)
	unsigned(c, 5, &o.Serial)
}

// errNotBare means that the catalog contains an object that snapshot version 2 cannot represent. It indicates a
// bug. That version is written only while the cluster uses log format 1, and format 1 allows no such objects.
var errNotBare = errors.New("the catalog contains objects that snapshot version 2 cannot represent")

// bareCatalog writes the catalog for snapshot version 2. That version holds only the sequences of database
// postgres, plus four built-in objects that the sequences depend on.
func (w *recordWriter) bareCatalog(catalog *engine.Catalog) {
	postgres := engine.DatabaseInfo{OID: engine.PostgresDatabase, Name: "postgres", Owner: engine.BootstrapSuperuser}
	w.record(tagRole, func(c *coder) {
		c.role(&engine.Role{OID: engine.BootstrapSuperuser, Name: "postgres", Superuser: true, CanLogin: true})
	})

	w.record(tagDatabase, func(c *coder) { c.database(&postgres) })
	for _, s := range []engine.Schema{
		{OID: engine.PgCatalogNamespace, Name: "pg_catalog"},
		{OID: engine.PublicNamespace, Name: "public"},
	} {
		s.Owner = engine.BootstrapSuperuser
		w.record(tagSchema, func(c *coder) { c.bareSchema(&postgres.OID, &s) })
	}

	if count(catalog) != count(engine.NewCatalog()) {
		w.fail(errNotBare)
	}

	for db := range catalog.Databases {
		for seq := range db.Sequences {
			if db.OID != engine.PostgresDatabase ||
				formatOfWrite(&engine.PutSequence{Sequence: *seq}) > engine.SequencesFormat {
				w.fail(errNotBare)
			}
			w.record(tagSequence, func(c *coder) { c.bareSequence(&db.OID, seq) })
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

// objects writes the objects of every database, for snapshot version 3.
func (w *recordWriter) objects(catalog *engine.Catalog) {
	for db := range catalog.Databases {
		for o := range db.Objects {
			w.record(tagObject, func(c *coder) { c.inDatabase(&db.OID, &o) })
		}
	}
}

// positions writes the positions of all sequences.
func (w *recordWriter) positions(s *engine.Store) {
	for id, pos := range s.Positions {
		w.record(tagPosition, func(c *coder) { c.positionOf(&id, &pos) })
	}
}

// bareObject decodes an object record from a version 2 snapshot.
func (l *loader) bareObject(tag byte, c *coder) error {
	var database engine.OID
	var o engine.Object
	var err error
	switch tag {
	case tagRole:
		x := &engine.Role{}
		o, err = x, c.decode(func() { c.role(x) })
	case tagDatabase:
		x := &engine.DatabaseInfo{}
		o, err = x, c.decode(func() { c.database(x) })
	case tagSchema:
		x := &engine.Schema{}
		o, err = x, c.decode(func() { c.bareSchema(&database, x) })
	default:
		x := &engine.Sequence{}
		o, err = x, c.decode(func() { c.bareSequence(&database, x) })
	}

	switch {
	case err != nil:
		return err
	case tag == tagRole || tag == tagDatabase:
		return l.restore.Shared(o)
	}

	return l.restore.In(database, o)
}

// object decodes an object record from a version 3 snapshot.
func (l *loader) object(c *coder) error {
	var x decoded
	if err := c.decode(func() { c.inDatabase(&x.database, &x.object) }); err != nil {
		return err
	}
	return l.pipeline.put(l.restore, x)
}

func (l *loader) position(c *coder) error {
	var x decoded
	if err := c.decode(func() { c.positionOf(&x.id, &x.position) }); err != nil {
		return err
	}
	return l.pipeline.put(l.restore, x)
}
