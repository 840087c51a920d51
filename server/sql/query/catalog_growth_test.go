package query

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

// tableOID returns the OID of table number i in sessionWithTables. The table's parts have the following OIDs.
func tableOID(i int) engine.OID { return engine.OID(20000 + 10*i) }

// sessionWithTables returns a session whose database has the tables t0, t1 and so on. Each table has a serial primary
// key, a check constraint and a foreign key to the previous table.
func sessionWithTables(t *testing.T, count int) *fakeSession {
	f := newFakeSession()
	tx := engine.Begin(f.catalog, engine.PostgresDatabase, nil)

	definition, err := engine.CreateOptions(nil)
	if err != nil {
		t.Fatal(err)
	}

	for i := range count {
		oid := tableOID(i)
		parent := tableOID(max(i-1, 0))
		name := fmt.Sprint("t", i)
		integer := engine.OID(pgtypes.Int4)
		table := &engine.Table{
			OID:         oid,
			Schema:      engine.PublicNamespace,
			Name:        name,
			Owner:       engine.BootstrapSuperuser,
			Persistence: engine.Permanent,
			Columns: []engine.Column{
				{Name: "id", Type: integer, Typmod: -1, NotNull: true, Identity: 'd'},
				{
					Name:    "parent",
					Type:    integer,
					Typmod:  -1,
					Default: &engine.Default{OID: oid + 2, Pieces: []string{"1"}},
				},
			},
			Constraints: []engine.Constraint{
				{OID: oid + 3, Name: name + "_pkey", Kind: engine.ConstraintPrimary,
					Columns: []int16{1}, Index: oid + 6},
				{OID: oid + 4, Name: name + "_check", Kind: engine.ConstraintCheck,
					Columns: []int16{2}, Check: "(parent > 0)"},
				{OID: oid + 5, Name: name + "_fkey", Kind: engine.ConstraintForeign,
					Columns: []int16{2}, Index: parent + 6,
					References: parent, ReferencedColumns: []int16{1}, OnUpdate: 'a', OnDelete: 'a', Match: 's'},
			},
		}

		index := &engine.Index{
			OID:     oid + 6,
			Schema:  engine.PublicNamespace,
			Name:    name + "_pkey",
			Table:   oid,
			Unique:  true,
			Primary: true,
			Method:  "btree",
			Columns: []engine.IndexColumn{{Number: 1}},
		}
		seq := engine.NewSequence{
			OID:         oid + 1,
			Schema:      engine.PublicNamespace,
			Name:        name + "_id_seq",
			Owner:       engine.BootstrapSuperuser,
			Persistence: engine.Permanent,
			Definition:  definition,
		}
		seq.OwnedBy.Table = oid
		seq.OwnedBy.Column = 1

		if err := errors.Join(tx.Put(table), tx.Put(index), tx.CreateSequence(seq)); err != nil {
			t.Fatal(err)
		}
	}

	f.catalog, f.db = tx.Catalog(), tx.Database()
	return f
}

// allocations returns the number of heap objects that run allocates.
func allocations(run func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)
	return int(after.Mallocs - before.Mallocs)
}

// visitedBy runs a plan to its end, and returns the number of rows that its scans and joins have examined.
func visitedBy(t *testing.T, f *fakeSession, p *Plan) int {
	t.Helper()

	result, err := p.Open(f, nil)
	for row := []value{}; err == nil && row != nil; {
		row, err = result.Next()
	}

	if err != nil {
		t.Fatal(err)
	}

	return result.(*rows).execution.joins.visited
}

// TestCatalogQueryGrowth runs the queries of ORMs and migration tools on two schemas. A query about all tables may do
// work in proportion to their number. A query about one table must do about the same work in both schemas.
func TestCatalogQueryGrowth(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	const small, factor = 60, 5
	data, err := os.ReadFile("testdata/catalog_queries.txt")
	if err != nil {
		t.Fatal(err)
	}

	sessions := map[int]*fakeSession{
		small:          sessionWithTables(t, small),
		factor * small: sessionWithTables(t, factor*small),
	}
	work := func(t *testing.T, tables int, sql string) int {
		oids := make([]string, tables)
		for i := range oids {
			oids[i] = fmt.Sprint(tableOID(i))
		}
		f := sessions[tables]
		visited := 0
		p := analyze(t, f, strings.NewReplacer(":table", oids[7], ":oids", strings.Join(oids, ",")).Replace(sql))
		return allocations(func() { visited = visitedBy(t, f, p) }) + visited
	}

	for line := range strings.Lines(string(data)) {
		if strings.HasPrefix(line, "#") {
			continue
		}

		q := strings.SplitN(line, " | ", 4)
		t.Run(q[0]+" "+q[1], func(t *testing.T) {
			work(t, small, q[3]) // The first run loads the built-in rows.
			few := work(t, small, q[3])
			many := work(t, factor*small, q[3])
			limit := few * factor * 3 / 2
			if q[2] == "constant" {
				limit = few + 200
			}
			if many > limit {
				t.Errorf("work is %d with %d tables and %d with %d tables, want %s growth",
					few, small, many, factor*small, q[2])
			}
		})
	}
}

// TestJoinsSurviveWrongEstimates plans each query for an empty database, and runs it on a database with many tables.
func TestJoinsSurviveWrongEstimates(t *testing.T) {
	const small, factor = 100, 4
	empty := newFakeSession()
	few := sessionWithTables(t, small)
	many := sessionWithTables(t, factor*small)
	for name, sql := range map[string]string{
		"index on a column with few values": `SELECT FROM pg_class c JOIN pg_depend d ON d.refobjid = c.relnamespace AND d.objid::int8 = c.oid::int8`,
		"hash join inside a lookup": `SELECT FROM pg_class c LEFT JOIN (pg_attrdef d JOIN pg_constraint k ON k.conindid::int8 = d.oid::int8 + 4)
			ON d.adrelid = c.oid`,
		"lookup in a union": `SELECT FROM pg_class c JOIN (SELECT indexrelid FROM pg_index UNION ALL SELECT conindid FROM pg_constraint) u
			ON u.indexrelid = c.oid`,
		"cross join that looks cheap": `SELECT FROM pg_index a, pg_attrdef b, pg_constraint k
			WHERE k.conindid::int8 = a.indexrelid::int8 AND k.conrelid::int8 = b.adrelid::int8`,
		"join in a correlated subquery": `SELECT (SELECT count(*) FROM pg_attrdef d JOIN pg_constraint k ON k.conindid::int8 = d.oid::int8 + 4
			WHERE d.adrelid = c.oid) FROM pg_class c`,
		"correlated subquery with a poor index": `SELECT (SELECT count(*) FROM pg_depend d WHERE d.refobjid = c.relnamespace AND d.objid = c.oid)
			FROM pg_class c`,
		"correlated search of a WITH item": `WITH k AS (SELECT conrelid FROM pg_constraint)
			SELECT FROM pg_class c WHERE EXISTS (SELECT FROM k WHERE conrelid = c.oid)`,
		"join in a recursion": `WITH RECURSIVE r(id) AS (SELECT 20000::int8 UNION
			SELECT conrelid::int8 FROM r JOIN pg_constraint ON confrelid::int8 = id) SELECT FROM r`,
	} {
		t.Run(name, func(t *testing.T) {
			p := analyze(t, empty, sql)
			if a, b := visitedBy(t, few, p), visitedBy(t, many, p); b > a*factor*3/2 {
				t.Errorf("visited %d rows with %d tables and %d rows with %d tables", a, small, b, factor*small)
			}
		})
	}
}
