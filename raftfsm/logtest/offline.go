package logtest

import (
	"fmt"

	"seqd/engine"
)

// offlineCommand returns a setval, or a commit that renames a sequence or changes its option "offline". It returns nil
// if there are no sequences.
func (g *Generator) offlineCommand() engine.Command {
	known := g.sequences()
	if len(known) == 0 {
		return nil
	}

	old := known[g.rng.IntN(min(3, len(known)))] // Few sequences, so that the commands interact.
	put := &engine.PutSequence{Sequence: *old, Expect: old.Version}
	switch g.rng.IntN(4) {
	case 0, 1:
		c := &engine.SetVal{ID: engine.SequenceID{Database: engine.PostgresDatabase, Sequence: old.OID}}
		c.State.LastValue = old.Params.Start
		return c
	case 2:
		put.Sequence.Name = fmt.Sprintf("sequence %d", g.rng.IntN(6)) // Few names, so that they are reused.
	default:
		put.Sequence.Order = engine.OrderNode
		put.Sequence.Options = []*engine.LabelOptions{
			nil, {Offline: engine.MinOffline}, {Offline: 30}, {Offline: engine.MaxOffline},
		}[g.rng.IntN(4)]
		if g.rng.IntN(2) == 0 {
			put.Move = engine.MoveNone
		}
	}

	return &engine.Commit{Database: engine.PostgresDatabase, Writes: []engine.Write{put}}
}
