package allocator

import "seqd/engine"

// needingExact returns the sequences that the commit alters without giving them a new position. These sequences
// must continue from the last value allocated.
func (a *Allocator) needingExact(c *engine.Commit) (list []*Sequence) {
	for _, w := range c.Writes {
		put, ok := w.(*engine.PutSequence)
		continuesPosition := ok && (put.Move == engine.MoveNone || put.Move == engine.MoveOn)
		if !continuesPosition {
			continue
		}
		if s := a.handle(engine.SequenceID{Database: c.Database, Sequence: put.Sequence.OID}); s != nil {
			list = append(list, s)
		}
	}

	return list
}
