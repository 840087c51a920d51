package codec

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
)

var newest = &Cluster{Format: engine.NewestFormat}

// world is a test store whose databases are branched, modified and dropped.
type world struct {
	t     testing.TB
	store *engine.Store
	index uint64
	oid   engine.OID
}

func newWorld(t testing.TB) *world {
	return &world{t: t, store: engine.NewStore(), index: 10, oid: engine.FirstNormalObjectID}
}

func (w *world) next() engine.OID {
	w.oid++
	return w.oid
}

func (w *world) apply(c engine.Command) {
	w.t.Helper()
	w.index++
	if r := w.store.Apply(w.index, c); r.Err != nil {
		w.t.Fatal(r.Err)
	}
}

func (w *world) branch(template engine.OID) engine.OID {
	w.t.Helper()
	oid := w.next()
	w.apply(&engine.CreateDatabase{
		Template: template,
		Database: engine.DatabaseInfo{OID: oid, Name: fmt.Sprint("d", oid), Owner: engine.BootstrapSuperuser},
	})
	return oid
}

func (w *world) drop(oid engine.OID) {
	w.t.Helper()
	d, _ := w.store.Catalog().DatabaseByOID(oid)
	w.apply(&engine.DropDatabase{OID: oid, Expect: d.Version})
}

var plain = sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: 1 << 62, Cache: 1}

func (w *world) sequences(database engine.OID, n int) {
	w.t.Helper()
	c := &engine.Commit{Database: database}
	for range n {
		oid := w.next()
		c.Writes = append(c.Writes, &engine.PutSequence{
			Position: &sequence.State{LastValue: 1},
			Sequence: engine.Sequence{
				OID:         oid,
				Schema:      engine.PublicNamespace,
				Name:        fmt.Sprint("s", oid),
				Owner:       engine.BootstrapSuperuser,
				Persistence: engine.Permanent,
				Params:      plain,
			},
		})
	}

	w.apply(c)
}

// change makes a random change to a database: a new sequence position, DDL or a comment.
func (w *world) change(rng *rand.Rand, database engine.OID) {
	w.t.Helper()
	d, _ := w.store.Catalog().DatabaseByOID(database)
	var list []*engine.Sequence
	for s := range d.Sequences {
		list = append(list, s)
	}

	if len(list) == 0 || rng.IntN(8) == 0 {
		w.sequences(database, 1+rng.IntN(200))
		return
	}

	seq := list[rng.IntN(len(list))]
	tx := engine.Begin(w.store.Catalog(), database, nil)
	var err error
	switch rng.IntN(9) {
	case 0, 1:
		w.apply(&engine.SetVal{
			ID:    engine.SequenceID{Database: database, Sequence: seq.OID},
			State: sequence.State{LastValue: 1 + rng.Int64N(99), IsCalled: true},
		})
		return
	case 2:
		next := *seq
		next.Name = fmt.Sprint("renamed", w.next())
		err = tx.Put(&next)
	case 3:
		err = tx.Drop(seq)
	case 4:
		err = tx.SetComment(&engine.Comment{Class: engine.ClassRelation, OID: seq.OID, Text: fmt.Sprint(rng.IntN(3))})
	case 5:
		err = tx.Put(&engine.Schema{OID: w.next(), Name: fmt.Sprint("schema", w.oid), Owner: engine.BootstrapSuperuser})
	case 6:
		a := &engine.DefaultACL{OID: w.next(), Role: engine.BootstrapSuperuser, Kind: 'S', ACL: acl.ACL{}}
		if old, there := d.DefaultACL(a.Role, 0, a.Kind); there {
			a.OID = old.OID
			a.Version = old.Version
			a.ACL = append(slices.Clone(old.ACL), acl.Item{Granted: acl.Usage})
		}
		err = tx.Put(a)
	case 7:
		t := w.next()
		err = tx.Put(&engine.Table{
			OID:         t,
			Schema:      engine.PublicNamespace,
			Name:        fmt.Sprint("t", t),
			Owner:       engine.BootstrapSuperuser,
			Persistence: engine.Permanent,
			Columns:     []engine.Column{{Name: "id", Type: 20, Typmod: -1}},
		})
		if err == nil {
			err = tx.Put(&engine.Index{
				OID:     w.next(),
				Schema:  engine.PublicNamespace,
				Name:    fmt.Sprint("i", t),
				Table:   t,
				Method:  "btree",
				Columns: []engine.IndexColumn{{Number: 1}},
			})
		}
	case 8:
		for _, s := range list { // change every sequence at once
			next := *s
			next.ACL = acl.ACL{{Grantee: acl.Public, Grantor: engine.BootstrapSuperuser, Granted: acl.Usage}}
			if err == nil {
				err = tx.Put(&next)
			}
		}
	}

	if err != nil {
		w.t.Fatal(err)
	}

	w.apply(tx.Commit())
}

// randomWorld returns a world whose databases were branched from each other and then modified.
func randomWorld(t testing.TB, seed uint64, steps int) *world {
	rng := rand.New(rand.NewPCG(seed, 1))
	w := newWorld(t)
	w.sequences(engine.PostgresDatabase, 300)
	own := []engine.OID{engine.PostgresDatabase}
	for range steps {
		from := own[rng.IntN(len(own))]
		switch n := rng.IntN(10); {
		case n < 3:
			own = append(own, w.branch(from))
		case n == 3 && from != engine.PostgresDatabase:
			w.drop(from)
			own = slices.DeleteFunc(own, func(oid engine.OID) bool { return oid == from })
		default:
			w.change(rng, from)
		}
	}

	return w
}

func restored(t testing.TB, b []byte) *engine.Store {
	t.Helper()
	_, s, _, err := ReadSnapshot(bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// A restored snapshot must equal the original state and behave the same afterward. The snapshot bytes must not
// depend on whether the state was restored before, or from which snapshot version.
func TestBranchesRoundTrip(t *testing.T) {
	testskip.Sequential(t)

	for seed := range testskip.Seeds(t, testskip.Count(t, 1, 15)) {
		w := randomWorld(t, seed, 40)
		b := write(t, Header{}, w.store, newest)
		want := describe(Header{}, w.store)
		old := restored(t, write(t, Header{}, w.store, &Cluster{Format: engine.ChunksFormat - 1}))
		for _, s := range []*engine.Store{restored(t, b), old} {
			if describe(Header{}, s) != want {
				t.Fatalf("seed %d: the restored state differs from the original", seed)
			}
			if !bytes.Equal(write(t, Header{}, s, newest), b) {
				t.Fatalf("seed %d: equal states encode to different bytes", seed)
			}
		}

		// Apply the same changes to both stores, to check that names, references and indexes were restored
		// correctly.
		twin := &world{t: t, store: restored(t, b), index: w.index, oid: w.oid}
		for _, x := range []*world{w, twin} {
			rng := rand.New(rand.NewPCG(seed, 2))
			for d := range x.store.Catalog().Databases {
				for range 5 {
					x.change(rng, d.OID)
				}
			}
		}

		if !bytes.Equal(write(t, Header{}, w.store, newest), write(t, Header{}, twin.store, newest)) {
			t.Fatalf("seed %d: the restored store diverges from the original after further changes", seed)
		}
	}
}

func heap() int {
	runtime.GC()
	runtime.GC() // The contents of a sync.Pool survive one collection.
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// A branch must take space only for its differences, both in a snapshot and in memory after a restore, whatever has
// happened to its template.
func TestBranchesStoreOnlyDifferences(t *testing.T) {
	testskip.Slow(t, testskip.MoreCases)

	const sequences, branches = 5000, 300
	draw := func(w *world, d engine.OID) {
		db, _ := w.store.Catalog().DatabaseByOID(d)
		for s := range db.Sequences {
			w.apply(&engine.SetVal{
				ID:    engine.SequenceID{Database: d, Sequence: s.OID},
				State: sequence.State{LastValue: 7},
			})
			return
		}
	}

	for name, grow := range map[string]func(w *world, template engine.OID){
		"a star": func(w *world, template engine.OID) {
			for range branches {
				draw(w, w.branch(template))
			}
		},
		"a chain": func(w *world, template engine.OID) {
			for range branches {
				template = w.branch(template)
				draw(w, template)
				w.sequences(template, 1)
			}
		},
		"the template dropped": func(w *world, template engine.OID) {
			for range branches {
				draw(w, w.branch(template))
			}
			w.drop(template)
		},
		"the template changed": func(w *world, template engine.OID) {
			for range branches {
				draw(w, w.branch(template))
			}

			d, _ := w.store.Catalog().DatabaseByOID(template)
			c := &engine.Commit{Database: template}
			for s := range d.Sequences {
				next := *s
				next.ACL = acl.ACL{}
				c.Writes = append(c.Writes, &engine.PutSequence{Sequence: next, Expect: s.Version})
			}

			w.apply(c)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			template := w.branch(engine.PostgresDatabase)
			w.sequences(template, sequences)
			alone := len(write(t, Header{}, w.store, newest))
			grow(w, template)

			b := write(t, Header{}, w.store, newest)
			if each := (len(b) - 2*alone) / branches; each > 400 {
				t.Errorf("%d bytes for each branch, %d for the first database", each, alone)
			}

			before := heap()
			s := restored(t, b)
			if each := (heap() - before) / branches; each > 20_000 {
				t.Errorf("%d bytes of memory for each branch", each)
			}

			runtime.KeepAlive(s)
		})
	}
}

func TestInvalidParts(t *testing.T) {
	run := engine.NewPart{
		Kind:      engine.PositionParts,
		First:     64,
		Occupied:  1,
		Fresh:     1,
		Positions: make([]engine.Position, 1),
	}
	other := run
	other.First = 128

	for name, parts := range map[string][]engine.NewPart{
		"nothing there":          {{Kind: engine.PositionParts, First: 64}},
		"an unknown kind":        {{Kind: engine.PartKinds, Occupied: 1, Fresh: 1}},
		"not where a run begins": {{Kind: run.Kind, First: 65, Occupied: 1, Fresh: 1, Positions: run.Positions}},
		"an entry too many": {{Kind: run.Kind, First: 64, Occupied: 1, Fresh: 1,
			Positions: make([]engine.Position, 2)}},
		"an entry too few": {{Kind: run.Kind, First: 64, Occupied: 3, Fresh: 3, Positions: run.Positions}},
		"a level too high": {
			run,
			other,
			{Kind: run.Kind, Level: 6, Occupied: 6, Fresh: 6, Children: []int{1, 2}},
		},
		"itself as a child":  {run, {Kind: run.Kind, Level: 1, Occupied: 6, Fresh: 6, Children: []int{1, 2}}},
		"itself as the base": {{Kind: run.Kind, First: 64, Occupied: 1, Base: 1}},
		"one child twice":    {run, {Kind: run.Kind, Level: 1, Occupied: 6, Fresh: 6, Children: []int{1, 1}}},
		"one child":          {run, {Kind: run.Kind, Level: 1, Occupied: 2, Fresh: 2, Children: []int{1}}},
		"a child of another kind": {
			run,
			{Kind: engine.SequenceParts, Level: 1, Occupied: 6, Fresh: 6, Children: []int{1, 1}},
		},
		"a base of another range": {run, {Kind: run.Kind, First: 128, Occupied: 1, Base: 1}},
		"a base that has less":    {run, {Kind: run.Kind, First: 64, Occupied: 3, Fresh: 0, Base: 1}},
		"an object elsewhere": {{Kind: engine.SchemaParts, First: 64, Occupied: 1, Fresh: 1,
			Objects: []engine.Object{&engine.Schema{OID: 65}}}},
		"an object of another kind": {{Kind: engine.SchemaParts, First: 64, Occupied: 1, Fresh: 1,
			Objects: []engine.Object{&engine.Sequence{OID: 64}}}},
	} {
		r := engine.NewRestore(1 << 20)
		for i := range parts {
			switch err := r.Part(&parts[i]); {
			case i < len(parts)-1 && err != nil:
				t.Errorf("%s: part %d: %v", name, i, err)
			case i == len(parts)-1 && err == nil:
				t.Errorf("%s: taken", name)
			}
		}
	}
}

// BenchmarkBranches writes and reads a snapshot with 1,000 branches of a database that has 10,000 sequences.
func BenchmarkBranches(b *testing.B) {
	w := newWorld(b)
	template := w.branch(engine.PostgresDatabase)
	w.sequences(template, 10_000)

	for range 1000 {
		w.branch(template)
	}

	snapshot := write(b, Header{}, w.store, newest)
	b.Run("write", func(b *testing.B) {
		for b.Loop() {
			if err := WriteSnapshot(io.Discard, Header{}, w.store, newest); err != nil {
				b.Fatal(err)
			}
		}
		b.ReportMetric(float64(len(snapshot)), "bytes")
	})

	b.Run("read", func(b *testing.B) {
		for b.Loop() {
			restored(b, snapshot)
		}
	})
}
