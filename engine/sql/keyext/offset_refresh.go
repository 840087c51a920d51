package keyext

import "seqd/engine"

// RefreshOffset is called when a load has locked a sequence for a row that Insert is loading. It applies an offset that
// the previous holder of the lock has raised, to that row and to the later ones.
func RefreshOffset(s Transaction, seq *engine.Sequence, key string, value int64) error {
	set, err := s.Counters(seq.OID)
	if err != nil {
		return err
	}
	if noted, _ := s.Changes().KeyOffset(seq.OID); set.Offset() <= noted {
		return nil
	}
	s.Changes().NoteKeyOffset(seq.OID, set.Offset())
	return applySkip(s, seq, key, value)
}
