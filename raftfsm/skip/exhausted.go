package skip

import "seqd/engine"

// exhaustedNamesMax is the maximum number of sequence names that AtLimit returns.
const exhaustedNamesMax = 20

// AtLimit returns the total number of sequences, the number of exhausted sequences, and the names of up to
// exhaustedNamesMax exhausted sequences.
func AtLimit(s *engine.Store) (sequences, atLimit int, names []string) {
	for id, pos := range s.Positions {
		db, ok := s.Catalog().DatabaseByOID(id.Database)
		if !ok {
			continue
		}

		seq, ok := db.SequenceByOID(id.Sequence)
		if !ok {
			continue
		}

		sequences++
		if p := seq.Params; p.Cycle || !pos.State.IsCalled || p.StepsLeft(pos.State.LastValue) > 0 {
			continue
		}

		atLimit++
		if atLimit <= exhaustedNamesMax {
			names = append(names, Name(db, seq.Schema, seq.Name))
		}
	}

	return sequences, atLimit, names
}
