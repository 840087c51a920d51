package registry

import (
	"testing"

	"seqd/engine"
)

// initialCatalog is a Backend that has only the initial databases.
type initialCatalog struct{ Backend }

func (initialCatalog) Catalog() *engine.Catalog { return engine.NewCatalog() }

func TestCountersOfDroppedDatabasesAreRemoved(t *testing.T) {
	r := New()
	visit := func(database engine.OID) {
		var e Entry
		db := &engine.Database{OID: database, ConnectionLimit: -1}
		err := r.Join(&e, Session{Backend: initialCatalog{}, PID: 1, Database: db, Login: &engine.Role{}})
		if err != nil {
			t.Fatal(err)
		}
		e.Leave(Counts{})
	}

	visit(engine.PostgresDatabase)
	for dropped := range engine.OID(1000) {
		visit(20000 + dropped)
	}

	if len(r.databases) > 100 || r.DatabaseStatistics(engine.PostgresDatabase).Sessions != 1 {
		t.Errorf("%d databases, with %+v for an existing one",
			len(r.databases), r.DatabaseStatistics(engine.PostgresDatabase))
	}
}
