package ddl

import (
	"math"
	"slices"

	"seqd/engine"
	"seqd/engine/sequence/idrange"
	"seqd/engine/sql/pgtypes"
	"seqd/protocol/sqlstate"
)

// This file implements --ids (see package idrange). A new sequence gets an offset. When its options or its columns
// change, it gets another offset if necessary, and its position moves by the difference. A position that setval or
// RESTART WITH has put outside the range stays where it is.
//
// Invariant: a sequence that has lost its offset never gets one again.

// addSequence creates a sequence, in a range of its own if the server asks for that.
func (s *executor) addSequence(n engine.NewSequence) error {
	pool := s.IDs().PoolFor(n.Definition.Params, math.MaxInt64)
	if pool == (idrange.Pool{}) || n.Definition.State.LastValue != n.Definition.Params.Start { // The latter is due to RESTART.
		return s.Changes().CreateSequence(n)
	}
	offset := s.chooseOffset(&engine.Sequence{OID: n.OID, Schema: n.Schema, Name: n.Name, Params: n.Definition.Params}, pool)
	n.Definition.State.LastValue += int64(offset)
	if err := s.Changes().CreateSequence(n); err != nil {
		return err
	}
	return s.Changes().SetIDOffset(n.OID, offset)
}

// offsetOf returns the offset of a sequence, which is 0 without --ids.
func (s *executor) offsetOf(seq engine.OID) idrange.Offset {
	if !s.IDs().Enabled() {
		return 0
	}
	return s.Database().IDOffset(seq)
}

// chooseOffset returns the offset of a range that no other sequence of the database starts in.
func (s *executor) chooseOffset(seq *engine.Sequence, pool idrange.Pool) idrange.Offset {
	db, name := s.Database(), seq.Name
	if schema, ok := db.SchemaByOID(seq.Schema); ok && !engine.IsTemporary(seq.OID) { // The name of a temporary schema varies.
		name = schema.Name + "." + name
	}
	used := make([]int64, 0, db.SequenceCount())
	for other := range db.Sequences {
		if other.OID != seq.OID {
			used = append(used, other.Params.Start+int64(db.IDOffset(other.OID)))
		}
	}
	offset, free := pool.Choose(name, seq.Params.Increment, used)
	if !free {
		s.Notice(sqlstate.Warningf(sqlstate.Warning, "sequence \"%s\" shares its range of IDs with another sequence", seq.Name).
			WithDetail("The database has more sequences of this size than --ids has ranges."))
	}
	return offset
}

// resolveAlter applies the options of ALTER SEQUENCE to a locked sequence, and adapts its offset to the result.
func (s *executor) resolveAlter(seq *engine.Sequence, pos engine.Position, options []engine.Option) (engine.Definition, error) {
	d, old := engine.Definition{Params: seq.Params, State: pos.State}, s.offsetOf(seq.OID)
	if old == 0 {
		return engine.AlterOptions(d, options)
	}
	inRange := old.Covers(d.State.LastValue)
	if inRange {
		d.State.LastValue -= int64(old) // New bounds must be checked against the position that PostgreSQL would have.
	}
	d, err := engine.AlterOptions(d, options)
	if err != nil {
		return d, err
	}
	if i := slices.IndexFunc(options, func(o engine.Option) bool { return o.Kind == engine.OptionRestart }); i >= 0 {
		inRange = options[i].Value == ""
	}
	next, offset := *seq, old
	next.Params = d.Params
	if next.Params != seq.Params {
		if pool := s.poolOf(&next); pool != old.Pool() || int64(old)%next.Params.Increment != 0 && !d.State.IsCalled {
			offset = s.chooseOffset(&next, pool)
		}
	}
	if inRange {
		d.State.LastValue += int64(offset)
		s.noteMove(seq, pos, &d)
	}
	return d, s.Changes().SetIDOffset(seq.OID, offset)
}

// noteMove marks a definition as restarted if a new offset has changed its position.
func (s *executor) noteMove(seq *engine.Sequence, from engine.Position, d *engine.Definition) {
	if d.Restarted || d.State.LastValue == from.State.LastValue {
		return
	}
	d.Restarted = true
	if d.State.IsCalled && d.State.LastValue < from.State.LastValue {
		s.Notice(sqlstate.Warningf(sqlstate.Warning, "sequence \"%s\" now returns lower IDs than before", seq.Name).
			WithDetail("The range that --ids had chosen no longer fits. The sequence continues after %d.", d.State.LastValue))
	}
}

// moveToPool gives a sequence with an offset a range in another pool. It returns the sequence's new definition and
// position.
func (s *executor) moveToPool(seq *engine.Sequence, pool idrange.Pool) (*engine.Sequence, engine.Position, error) {
	seq, pos, err := s.lockExclusive(seq)
	if err != nil {
		return nil, pos, err
	}
	d, old, offset := engine.Definition{Params: seq.Params, State: pos.State}, s.offsetOf(seq.OID), s.chooseOffset(seq, pool)
	if old.Covers(d.State.LastValue) {
		d.State.LastValue += int64(offset - old)
		s.noteMove(seq, pos, &d)
	}
	if err := s.redefine(seq, *seq, d, pos); err != nil {
		return nil, pos, err
	}
	seq, _ = s.Database().SequenceByOID(seq.OID)
	pos.State = d.State
	return seq, pos, s.Changes().SetIDOffset(seq.OID, offset)
}

// dropOffset prepares a locked sequence for time-ordered or shuffled values, which need no range.
func (s *executor) dropOffset(seq *engine.Sequence, pos engine.Position) (*engine.Sequence, engine.Position, error) {
	if s.offsetOf(seq.OID) == 0 {
		return seq, pos, nil
	}
	return s.moveToPool(seq, idrange.Pool{})
}

// fitRange moves a sequence to the pool that its columns need.
func (s *executor) fitRange(oid engine.OID) error {
	old := s.offsetOf(oid)
	seq, ok := s.Database().SequenceByOID(oid)
	if old == 0 || !ok {
		return nil
	}
	pool := s.poolOf(seq)
	if pool == old.Pool() {
		return nil
	}
	if narrowest := s.narrowestColumn(seq); pool != s.IDs().PoolFor(seq.Params, math.MaxInt64) {
		s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "column \"%s\" of table \"%s\" limits the IDs that --ids gives to sequence \"%s\"",
			narrowest.column, narrowest.table, seq.Name))
	}
	_, _, err := s.moveToPool(seq, pool)
	return err
}

// fitRanges calls fitRange for each sequence whose values can reach a new or changed table.
func (s *executor) fitRanges(t *engine.Table) error {
	if !s.IDs().Enabled() {
		return nil
	}
	db := s.Database()
	var sequences []engine.OID
	for tables, i := []*engine.Table{t}, 0; i < len(tables); i++ {
		db.OwnedSequences(tables[i].OID, func(seq *engine.Sequence) bool { sequences = append(sequences, seq.OID); return true })
		for j := range tables[i].Columns {
			if c := &tables[i].Columns[j]; c.Default != nil {
				sequences = append(append(sequences, c.Default.Sequences...), s.sequenceNamedByDefault(c))
			}
		}
		for _, c := range tables[i].Constraints {
			// A column of t can reference a key that is itself a foreign key.
			if parent, ok := db.TableByOID(c.References); ok && (i == 0 || isIndexedUniquely(db, tables[i], c.Columns)) && !slices.Contains(tables, parent) {
				tables = append(tables, parent)
			}
		}
	}
	slices.Sort(sequences)
	for _, oid := range slices.Compact(sequences) {
		if err := s.fitRange(oid); err != nil {
			return err
		}
	}
	return nil
}

// isIndexedUniquely reports whether one of the columns is part of a unique index, so that a foreign key can reference it.
func isIndexedUniquely(db *engine.Database, t *engine.Table, columns []int16) (found bool) {
	db.IndexesOf(t.OID, func(i *engine.Index) bool {
		found = i.Unique && slices.ContainsFunc(i.Columns, func(c engine.IndexColumn) bool { return slices.Contains(columns, c.Number) })
		return !found
	})
	return found
}

func (s *executor) poolOf(seq *engine.Sequence) idrange.Pool {
	return s.IDs().PoolFor(seq.Params, s.narrowestColumn(seq).limit)
}

// columnLimit is the largest ID that a column can hold.
type columnLimit struct {
	table, column string
	limit         int64
}

// narrowestColumn examines the columns that a sequence fills, and the foreign keys that reference them directly or
// indirectly. A default that computes something from the ID, such as lpad(nextval('s')::text, 6, '0'), has the limit 0.
func (s *executor) narrowestColumn(seq *engine.Sequence) columnLimit {
	type place struct {
		t *engine.Table
		n int16
	}
	var places []place
	for _, t := range s.tablesUsing(seq) {
		for i := range t.Columns {
			switch c := &t.Columns[i]; {
			case !c.Dropped && c.Default != nil && slices.Contains(c.Default.Sequences, seq.OID) && s.defaultSequence(c) != seq.OID:
				return columnLimit{t.Name, c.Name, 0}
			case s.fillsColumn(seq, t, i):
				places = append(places, place{t, int16(i + 1)})
			}
		}
	}
	narrowest := columnLimit{limit: math.MaxInt64}
	for i := 0; i < len(places); i++ {
		at := places[i]
		if c := at.t.ColumnAt(at.n); largestID(c) < narrowest.limit {
			narrowest = columnLimit{at.t.Name, c.Name, largestID(c)}
		}
		s.Database().Referencing(at.t.OID, func(child *engine.Table) bool {
			for _, key := range child.Constraints {
				j := slices.Index(key.ReferencedColumns, at.n)
				if key.References == at.t.OID && j >= 0 && !slices.Contains(places, place{child, key.Columns[j]}) {
					places = append(places, place{child, key.Columns[j]})
				}
			}
			return true
		})
	}
	return narrowest
}

// largestID returns the number up to which a column holds all integers exactly.
func largestID(c *engine.Column) int64 {
	if _, most, narrow := c.IntegerRange(); narrow {
		return most
	}
	switch typ, length := pgtypes.OID(c.Type), int(c.Typmod)-4; {
	case typ == pgtypes.Float4:
		return 1 << 24
	case typ == pgtypes.Float8:
		return 1 << 53
	case typ == pgtypes.Oid:
		return math.MaxUint32
	case (typ == pgtypes.Varchar || typ == pgtypes.BPChar) && length > 0 && length <= 18:
		return int64(math.Pow10(length)) - 1
	}
	return math.MaxInt64
}
