package logtest

import (
	"fmt"

	"seqd/engine"
	"seqd/engine/counters"
)

// KeysExtension returns the object that installs the extension for counters per key.
func KeysExtension() *engine.SecurityLabel {
	return (&engine.Extension{
		OID:     engine.ExtensionOID(engine.KeysExtension),
		Name:    engine.KeysExtension,
		Version: "1.0",
		Schema:  engine.PublicNamespace,
		Owner:   engine.BootstrapSuperuser,
	}).Object()
}

// keyCommand returns a command that concerns keys, requests or label options, or nil if there are no sequences.
func (g *Generator) keyCommand() engine.Command {
	known := g.sequences()
	if len(known) == 0 {
		return nil
	}

	tx := engine.Begin(g.store.Catalog(), engine.PostgresDatabase, nil)
	switch x := g.rng.IntN(100); {
	case !tx.Database().HasKeysExtension():
		_ = tx.Put(KeysExtension())
	case x < 1:
		_ = tx.Drop(tx.Get(KeysExtension().Key()))
		if g.rng.IntN(2) == 0 {
			_ = tx.Put(KeysExtension())
		}
	case x < 8:
		seq := *known[g.rng.IntN(len(known))]
		seq.Options = []*engine.LabelOptions{
			{Retain: 1},
			{Retain: 3},
			{Retain: engine.RetainForever},
			{Values: engine.TimeValues, Shift: 22, TimeEpoch: -5},
			{Values: engine.ShuffledValues, Secret: g.seed()},
		}[g.rng.IntN(5)]
		return &engine.Commit{
			Database: engine.PostgresDatabase,
			Writes:   []engine.Write{&engine.PutSequence{Sequence: seq, Expect: seq.Version}},
		}
	case x < 18:
		return &engine.Tick{}
	case x < 45:
		for range 1 + g.rng.IntN(3) {
			g.changeKeys(tx, known[g.rng.IntN(len(known))])
		}
	default:
		return g.allocate(known)
	}

	c := tx.Commit()
	if c == nil {
		return nil
	}
	if len(c.Keys) > 0 {
		c.KeySeed, c.KeyRoom = g.seed(), g.room()
	}

	return c
}

func (g *Generator) seed() counters.Seed { return counters.Seed{byte(g.rng.Uint32()), 1} }
func (g *Generator) key() string         { return fmt.Sprint("k", g.rng.IntN(1+g.rng.IntN(400))) }
func (g *Generator) room() int64         { return []int64{-1, 500, 1 << 30, 1 << 30, 1 << 30}[g.rng.IntN(5)] }

// changeKeys adds changes to tx. It ignores the errors of sequences that cannot have keys.
func (g *Generator) changeKeys(tx *engine.Tx, seq *engine.Sequence) {
	if g.DeleteRequests && g.rng.IntN(4) == 0 {
		c := g.store.Counters(engine.SequenceID{Database: engine.PostgresDatabase, Sequence: seq.OID}).RequestCursor()
		if q, ok := c.Next(); ok {
			_ = tx.DeleteRequest(seq, q.Key, q.ID, q.Value+int64(g.rng.IntN(10)/9))
			_ = tx.LoadRequest(seq, q.Key, "other", q.Value-int64(g.rng.IntN(2)), true)
		}
	}

	switch g.rng.IntN(6) {
	case 0:
		_ = tx.ResumeKeys(seq, g.rng.Uint64N(5))
	case 1:
		_ = tx.LoadRequest(seq, g.key(), fmt.Sprint(g.rng.IntN(3)), seq.Params.Start, false)
	case 2:
		for key, v := range g.store.Counters(engine.SequenceID{
			Database: engine.PostgresDatabase,
			Sequence: seq.OID,
		}).All {
			if g.rng.IntN(2) == 0 {
				_ = tx.DeleteKey(seq, key, v+int64(g.rng.IntN(200)/199))
			}
		}
	default:
		for range g.rng.IntN(300) {
			_ = tx.LoadKey(seq, g.key(), seq.Params.Start+seq.Params.Increment*g.rng.Int64N(9))
		}
	}
}

func (g *Generator) allocate(known []*engine.Sequence) engine.Command {
	var databases []engine.OID
	for db := range g.store.Catalog().Databases {
		if db.HasKeysExtension() {
			databases = append(databases, db.OID)
		}
	}

	c := &engine.Allocate{Seed: g.seed(), Room: g.room()}
	for range 1 + g.rng.IntN(3) {
		call := engine.KeyCall{ID: g.pick(known), Keys: []string{g.key()}}
		call.ID.Database = databases[g.rng.IntN(len(databases))]

		call.Idempotent = g.rng.IntN(2) == 0
		if call.Idempotent {
			call.Request = fmt.Sprint(g.rng.IntN(3))
		}

		for i := g.rng.IntN(5); i > 0 && !call.Idempotent; i-- {
			call.Keys = append(call.Keys, g.key())
		}

		c.Calls = append(c.Calls, call)
	}

	return c
}
