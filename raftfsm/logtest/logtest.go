// Package logtest generates random command logs for tests. Most commands are valid for the state that the preceding
// commands produced, and some are deliberately invalid.
package logtest

import (
	"fmt"
	"math/rand/v2"

	"seqd/engine"
	"seqd/engine/sequence"
)

// Generator produces the commands of one random log.
type Generator struct {
	rng   *rand.Rand
	store *engine.Store
	index uint64
	given engine.OID

	// Objects enables commands on objects other than sequences. These commands require log format 2.
	Objects bool
	// Rows enables commands on table rows. These commands require log format 4.
	Rows bool
	// Keys enables commands on keys, requests and label options. These commands require log format 7.
	Keys bool
	// DeleteRequests adds deletions of requests, and loads that are checked for shared values. They require
	// log format 12.
	DeleteRequests bool
	// Offline enables commands on offline sequences. These commands require log format 9.
	Offline bool
	// Comparisons enables SetVal commands with a Comparison. These commands require log format 14.
	Comparisons bool
}

// New returns a generator. The same seed always produces the same log.
func New(seed uint64) *Generator {
	return &Generator{rng: rand.New(rand.NewPCG(seed, seed)), store: engine.NewStore()}
}

// Store returns the state after all commands generated so far.
func (g *Generator) Store() *engine.Store { return g.store }

// Next generates a random command, applies it to the generator's own Store, and returns it.
func (g *Generator) Next() engine.Command { return g.NextAt(g.index + 1) }

// NextAt is like Next, but applies the command at the given Raft log index, which must be greater than the previous
// index. Use it to produce a log whose indexes have gaps.
func (g *Generator) NextAt(index uint64) engine.Command {
	c := g.command()
	g.index = index
	g.store.Apply(g.index, c)
	return c
}

func (g *Generator) command() engine.Command {
	if g.Offline && g.rng.IntN(3) > 0 {
		if c := g.offlineCommand(); c != nil {
			return c
		}
	}

	if g.Keys && g.rng.IntN(3) > 0 {
		if c := g.keyCommand(); c != nil {
			return c
		}
	}

	if g.Rows && g.rng.IntN(5) == 0 {
		if c := g.rowCommand(); c != nil {
			return c
		}
	}

	if g.Objects && g.rng.IntN(3) == 0 {
		return g.objectCommand()
	}

	known := g.sequences()
	if len(known) == 0 {
		return g.commit(known)
	}
	if g.rng.IntN(40) == 0 {
		return &engine.SkipAll{Steps: g.rng.Uint64N(1 << g.rng.IntN(63))}
	}

	switch g.rng.IntN(10) {
	case 0, 1, 2:
		return g.commit(known)

	case 3:
		c := &engine.SetVal{ID: g.pick(known), State: g.state()}
		if g.Comparisons && g.rng.IntN(3) > 0 {
			c.Compare = g.comparison(c.ID)
		}
		return c

	case 4:
		c := &engine.Release{}
		for range 1 + g.rng.IntN(3) {
			id := g.pick(known)
			c.Items = append(c.Items, engine.ReleaseItem{ID: id, Epoch: g.epoch(id), State: g.state()})
		}
		return c

	default:
		c := &engine.Reserve{}
		for range 1 + g.rng.IntN(4) {
			id := g.pick(known)
			c.Items = append(c.Items, engine.ReserveItem{
				ID:    id,
				Epoch: g.epoch(id),
				Count: g.rng.Uint64N(1 << g.rng.IntN(63)),
			})
		}
		return c
	}
}

// comparison returns a Comparison for a sequence, which usually holds.
func (g *Generator) comparison(id engine.SequenceID) *engine.Comparison {
	pos, _ := g.store.Position(id)
	c := &engine.Comparison{From: pos.State, Forward: g.rng.IntN(2) == 0}
	if g.rng.IntN(2) == 0 {
		c.From = g.state()
		c.Exact = []engine.ReleaseItem{{ID: id, Epoch: g.epoch(id), State: c.From, Seen: pos.Serial}}
	}
	if g.rng.IntN(4) == 0 {
		c.From = g.state()
	}

	return c
}

func (g *Generator) sequences() []*engine.Sequence {
	var list []*engine.Sequence
	db, _ := g.store.Catalog().DatabaseByOID(engine.PostgresDatabase)
	for s := range db.Sequences {
		list = append(list, s)
	}
	return list
}

// pick returns the ID of a random known sequence, or occasionally a nonexistent ID.
func (g *Generator) pick(known []*engine.Sequence) engine.SequenceID {
	id := engine.SequenceID{Database: engine.PostgresDatabase, Sequence: known[g.rng.IntN(len(known))].OID}
	if g.rng.IntN(20) == 0 {
		id.Sequence += engine.OID(g.rng.IntN(100))
	}
	if g.rng.IntN(50) == 0 {
		id.Database++
	}

	return id
}

func (g *Generator) epoch(id engine.SequenceID) uint64 {
	pos, _ := g.store.Position(id)
	if g.rng.IntN(10) == 0 {
		return pos.Epoch + g.rng.Uint64N(3)
	}
	return pos.Epoch
}

func (g *Generator) state() sequence.State {
	return sequence.State{LastValue: g.value(), LogCount: g.rng.Int64N(33), IsCalled: g.rng.IntN(2) == 0}
}

// value returns a small number, an arbitrary int64, or the minimum or maximum int64.
func (g *Generator) value() int64 {
	switch g.rng.IntN(4) {
	case 0:
		return int64(g.rng.Uint64())
	case 1:
		return []int64{-1 << 63, 1<<63 - 1}[g.rng.IntN(2)]
	default:
		return 1 + g.rng.Int64N(1000)
	}
}

func (g *Generator) params() sequence.Params {
	p := sequence.Params{
		Type:      sequence.Type(1 + g.rng.IntN(3)),
		Increment: 1 + g.rng.Int64N(9),
		Cache:     1 + g.rng.Int64N(50),
		Cycle:     g.rng.IntN(3) == 0,
	}
	p.Min = p.Type.Min()
	p.Max = p.Type.Max()
	if g.rng.IntN(2) == 0 {
		p.Min = 1
		p.Max = 30 + g.rng.Int64N(1000)
	}

	p.Start = p.Min
	if g.rng.IntN(2) == 0 {
		p.Increment = -p.Increment
		p.Start = p.Max
	}

	return p
}

func (g *Generator) commit(known []*engine.Sequence) engine.Command {
	c := &engine.Commit{Database: engine.PostgresDatabase}
	used := map[engine.OID]bool{}
	for range 1 + g.rng.IntN(3) {
		w, oid := g.write(known)
		if !used[oid] {
			c.Writes = append(c.Writes, w)
			used[oid] = true
		}
	}

	return c
}

func (g *Generator) write(known []*engine.Sequence) (engine.Write, engine.OID) {
	if len(known) < 3 || g.rng.IntN(4) == 0 {
		p := g.params()
		oid := g.store.Catalog().NextOID() + engine.OID(g.rng.IntN(3))
		return &engine.PutSequence{
			Sequence: engine.Sequence{
				OID:         oid,
				Schema:      engine.PublicNamespace,
				Name:        fmt.Sprintf("sequence %d", g.rng.IntN(200)),
				Owner:       engine.BootstrapSuperuser,
				Persistence: engine.Permanent,
				Params:      p,
			},
			Position: &sequence.State{LastValue: p.Start},
		}, oid
	}

	old := known[g.rng.IntN(len(known))]
	expect := old.Version
	if g.rng.IntN(10) == 0 {
		expect++
	}
	if g.rng.IntN(3) == 0 {
		return &engine.DropSequence{OID: old.OID, Expect: expect}, old.OID
	}

	next := *old
	put := &engine.PutSequence{Sequence: next, Expect: expect}
	if g.rng.IntN(2) == 0 {
		put.Sequence.Name = fmt.Sprintf("sequence %d", g.rng.IntN(200))
		return put, old.OID
	}

	put.Sequence.Params = g.params()
	put.Position = &sequence.State{LastValue: put.Sequence.Params.Start}
	pos, _ := g.store.Position(engine.SequenceID{Database: engine.PostgresDatabase, Sequence: old.OID})
	put.ExpectSerial = pos.Serial

	return put, old.OID
}
